import CQL
import Cluster
import Coordination
import DataModel
import Storage

/// One part of a read, with its replica plan.
///
/// `Sendable` is unchecked because it stays on the event loop of its plan.
struct PlacedRead: @unchecked Sendable {
    let command: ReadCommand
    let plan: ReplicaPlan
    /// Whether later reads may continue its last partition.
    var endsInside = false
    /// The ranges that were joined to form it, if any.
    var separate: ArraySlice<PlacedRead> = []
}

extension PlacedRead {
    /// Returns parts that each cover at most a fraction of the ring, so that several shards of a replica can work on them.
    func divided(byShare share: Double) -> [PlacedRead] {
        command.divided(byShare: share).map { PlacedRead(command: $0, plan: plan, separate: separate) }
    }

    /// Splits a scan into parts that each have one replica set, in token order.
    static func parts(
        of command: ReadCommand, over ranges: [PlacedRange], _ plan: (ReplicaSet) -> ReplicaPlan
    ) -> [PlacedRead] {
        var parts: [PlacedRead] = []
        let whole: PartitionRange = command.partitions
        for placed in ranges {
            let range: RingRange = placed.range
            let start: PartitionPosition = max(whole.start, .after(range.start))
            let end: PartitionPosition = min(
                whole.end, range.end == .minimum ? .afterEverything : .after(range.end))
            guard start < end else { continue }
            var part: ReadCommand = command
            part.partitions = .range(start: start, end: end)
            if start != whole.start { part.firstPartitionSlices = nil }
            parts.append(PlacedRead(command: part, plan: plan(placed.replicas)))
        }
        return parts
    }
}

extension ReadProxy {
    /// Returns the parts of a SELECT with their replicas, or nil if this node's shards serve all of it.
    ///
    /// Never returns nil for a serial read, which may first have to complete a Paxos proposal.
    ///
    /// - Throws: UNAVAILABLE, before anything is read, if any part has too few live replicas.
    func placedParts(
        _ commands: [ReadCommand], _ plan: SelectPlan, _ level: Consistency
    ) throws -> [PlacedRead]? {
        let table: CompiledTable = plan.table
        if table.isNodeLocal || level == .nodeLocal { return nil }
        if level.isSerial, commands.count > 1, table.transactionalMode != .full {
            throw CQLError.invalid(
                message: "SERIAL/LOCAL_SERIAL consistency may only be requested for one partition at a time")
        }
        if !level.isSerial, !commands.isEmpty, let set = try placements.entry(of: table).soleReplica {
            try checkLiveReplicas(of: coordination.view.plan(for: set, table.replicas), level)
            return nil
        }
        let parts: [PlacedRead] = try placed(commands, of: table, level)
        if !level.isSerial, parts.indices.allSatisfy({ parts[$0].plan.isLocalOnly }) { return nil }
        return parts
    }

    /// Assigns reads to replicas under the current placement.
    ///
    /// - Throws: UNAVAILABLE if any part has too few live replicas.
    func placed(
        _ commands: [ReadCommand], of table: CompiledTable, _ level: Consistency
    ) throws -> [PlacedRead] {
        let parts: [PlacedRead] = try placed(commands, of: table)
        for index in parts.indices where index == 0 || parts[index].plan !== parts[index - 1].plan {
            try checkLiveReplicas(of: parts[index].plan, level)
        }
        return parts
    }

    /// Assigns reads to replicas under the current placement, whether or not they are up.
    func placed(_ commands: [ReadCommand], of table: CompiledTable) throws -> [PlacedRead] {
        let view: ClusterView = coordination.view
        let entry: PlacementCache.Entry = try placements.entry(of: table)
        var parts: [PlacedRead] = []
        parts.reserveCapacity(commands.count)
        for command in commands {
            if case .one(let token, _) = command.partitions {
                let replicas: ReplicaSet = entry.placement.replicas(of: token)
                parts.append(PlacedRead(command: command, plan: view.plan(for: replicas, table.replicas)))
            } else {
                parts += PlacedRead.parts(of: command, over: entry.scanRanges) { view.plan(for: $0, table.replicas) }
            }
        }
        return parts
    }

    private func checkLiveReplicas(of plan: ReplicaPlan, _ level: Consistency) throws {
        guard let shortage = plan.readRule(level).shortage(alive: coordination.view.alive(of: plan)) else { return }
        throw CQLError.unavailable(level, required: shortage.required, alive: shortage.alive)
    }
}
