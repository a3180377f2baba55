import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Writes that bring no timestamp, on a node whose clock is or was wrong (docs/decisions/clocks.md).
extension ShardWriter {
    /// Refuses to give a time that most other nodes know to be wrong. Counters count in any case.
    func checkClock(_ table: CompiledTable) throws(CQLError) {
        let clock: DataClock = coordination.view.clock.data
        guard clock.needsCare, !table.isCounter, let fault = clock.standing.fault else { return }
        throw .overloaded(
            message: "This node cannot assign timestamps, because its \(fault) of most other nodes. Use another node, "
                + "or send a timestamp with the write, until the clock is corrected")
    }

    /// Has writes win over what this node wrote before its clock was put back: it looks at what they write over, and
    /// gives them a later time where there is one from the future. Other rows get the right time.
    func writtenOver(_ works: [PartitionWork], _ context: RequestContext) async throws -> [PartitionWork] {
        guard coordination.view.clock.data.givenAhead != nil else { return works }
        var written: [PartitionWork] = []
        for work in works {
            // Counts add up whatever their times are; a deletion has to be later than they.
            let isTimed: Bool = !work.table.isCounter || work.steps.allSatisfy { $0.plan.kind == .delete }
            guard isTimed, let time = work.steps.first?.times, work.steps.allSatisfy(\.times.isStandard) else {
                written.append(work)
                continue
            }
            let next: Int64 = try await group.run(on: group.slices.shard(of: work.token)) { executor in
                try await executor.writer.timeAfter(work, context.consistency, context.timeout, context.trace)
            }
            written.append(
                next <= time.timestamp ? work : work.written(at: next, tie: host.entropy.next(), host.entropy))
        }
        return written
    }

    /// The first time after the rows that a lightweight transaction deletes without reading them; `.min` while no clock is
    /// known to be or to have been wrong. On the partition's shard.
    func timeAfterRanges(_ work: PartitionWork, _ levels: DecisionLevels, _ trace: RequestTrace?) async throws -> Int64
    {
        guard work.deletesRanges else { return .min }
        // The clock notices that it was set back only when it is read.
        _ = dataClock.current
        guard dataClock.givenAhead != nil || !dataClock.standing.others.isEmpty else { return .min }
        return try await timeAfter(work, levels.serial == .localSerial ? .localQuorum : .quorum, levels.timeout, trace)
    }

    /// The first time after all that a request writes over, read at the level of the write. On the partition's shard.
    private func timeAfter(
        _ work: PartitionWork, _ level: Consistency, _ timeout: Duration?, _ trace: RequestTrace?
    ) async throws -> Int64 {
        let plan: ReplicaPlan = try placements.replicaPlan(of: work.table, work.token)
        let readLevel: Consistency = level == .any ? .one : level == .eachQuorum ? .quorum : level
        let deadline = Deadline(configuration.timeouts.write, requested: timeout, host.time)
        let now: Int64 = host.time.wallSeconds
        var times = StoredTimes()
        var command: ReadCommand? = try work.writtenOver()
        while let wanted = command {
            let request = PageRequest(
                table: work.table.definition.id, command: wanted, nowSeconds: now,
                graceStart: now - Int64(work.table.definition.options.gcGraceSeconds),
                rowLimit: StoredPartition.rowLimit)
            let page: MergedPage = try await proxy.page(request, plan, readLevel, work.table, deadline, trace)
            try times.add(page)
            command = page.covered.map { wanted.after($0) }
            if command?.slices.isEmpty == true { break }
        }
        return times.next(static: work.changesStatics, rows: work.changesRows)
    }
}
