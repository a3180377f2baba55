import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Server-side timestamps on a node whose clock is or was wrong (docs/decisions/clocks.md).
extension ShardWriter {
    /// Refuses to assign a timestamp if most other nodes disagree with this node's clock. Counter updates are exempt.
    func checkClock(_ table: CompiledTable) throws(CQLError) {
        let clock: DataClock = coordination.view.clock.data
        guard clock.needsSlowPath, !table.isCounter, let fault = clock.skew.fault else { return }
        throw .overloaded(
            message: "This node cannot assign timestamps, because its \(fault) of most other nodes. Use another node, "
                + "or send a timestamp with the write, until the clock is corrected")
    }

    /// Makes writes supersede those that this node wrote before its clock was set back. It reads the data to be
    /// overwritten and raises the timestamp if that data is from the future. Other rows get the correct time.
    func supersedingFutureWrites(_ workItems: [PartitionWork], _ context: RequestContext) async throws
        -> [PartitionWork]
    {
        guard coordination.view.clock.data.latestFutureTimestamp != nil else { return workItems }
        var written: [PartitionWork] = []
        for work in workItems {
            // Counter deltas add up regardless of their timestamps, but a deletion must be later than they are.
            let timestampMatters: Bool = !work.table.isCounter || work.steps.allSatisfy { $0.plan.kind == .delete }
            guard timestampMatters, let time = work.steps.first?.times,
                work.steps.allSatisfy(\.times.usesDefaultTimestamp)
            else {
                written.append(work)
                continue
            }
            let next: Int64 = try await group.run(on: group.slices.shard(of: work.token)) { executor in
                try await executor.writer.timestampAfter(work, context.consistency, context.timeout, context.trace)
            }
            written.append(
                next <= time.timestamp ? work : work.written(at: next, tie: host.entropy.next(), host.entropy))
        }
        return written
    }

    /// Returns the first timestamp after the rows that a lightweight transaction deletes without reading them, or
    /// `.min` if no clock is known to be or have been wrong. Runs on the partition's shard.
    func timestampAfterDeletedRows(_ work: PartitionWork, _ options: PaxosOptions, _ trace: RequestTrace?) async throws
        -> Int64
    {
        guard work.deletesRanges else { return .min }
        // The clock notices that it was set back only when it is read.
        _ = dataClock.current
        guard dataClock.latestFutureTimestamp != nil || !dataClock.skew.skewedPeers.isEmpty else { return .min }
        return try await timestampAfter(
            work, options.serial == .localSerial ? .localQuorum : .quorum, options.timeout, trace)
    }

    /// Returns the first timestamp after all data that a request overwrites, read at the write's consistency level.
    /// Runs on the partition's shard.
    private func timestampAfter(
        _ work: PartitionWork, _ level: Consistency, _ timeout: Duration?, _ trace: RequestTrace?
    ) async throws -> Int64 {
        let plan: ReplicaPlan = try placements.replicaPlan(of: work.table, work.token)
        let readLevel: Consistency = level == .any ? .one : level == .eachQuorum ? .quorum : level
        let deadline = Deadline(configuration.timeouts.write, requested: timeout, host.time)
        let now: Int64 = host.time.wallSeconds
        var times = StoredTimes()
        var command: ReadCommand? = try work.overwrittenDataRead()
        while let remaining = command {
            let request: PageRequest = work.table.pageRequest(
                remaining, nowSeconds: now, rowLimit: StoredPartition.rowLimit)
            let page: MergedPage = try await proxy.page(request, plan, readLevel, work.table, deadline, trace)
            try times.add(page)
            command = page.covered.map { remaining.after($0) }
            if command?.slices.isEmpty == true { break }
        }
        return times.next(static: work.changesStatics, rows: work.changesRows)
    }
}
