import Cluster
import Coordination
import Storage

/// Single-row reads in several partitions with the same replicas, as an index or an IN produces them. They are sent as
/// one request.
///
/// `Sendable` is unchecked because it stays on the event loop of its plan.
struct RowLookups: @unchecked Sendable {
    let plan: ReplicaPlan
    /// The reads in token order, each with its index among the parts.
    private(set) var members: [(index: Int, command: ReadCommand)]

    /// Groups reads by replica set. A partition that shares its replicas with no other is in no group.
    static func groups(of parts: ArraySlice<PlacedRead>, in table: CompiledTable) -> [RowLookups] {
        var groups: [RowLookups] = []
        for (index, part) in zip(parts.indices, parts) where part.plan.set.isSettled && namesRows(part.command, table) {
            let command: ReadCommand = ReadCommand(partitions: part.command.partitions, slices: part.command.slices)
            guard let group = groups.firstIndex(where: { $0.plan.set.fingerprint == part.plan.set.fingerprint }) else {
                groups.append(RowLookups(plan: part.plan, members: [(index, command)]))
                continue
            }
            if !groups[group].members.contains(where: { $0.command.partitions == command.partitions }) {
                groups[group].members.append((index, command))
            }
        }
        for index in groups.indices {
            groups[index].members.sort { $0.command.partitions.start < $1.command.partitions.start }
        }
        return groups.filter { $0.members.count > 1 }
    }

    /// Excludes row ranges, which could fill the page alone and are better read without their dead rows.
    private static func namesRows(_ command: ReadCommand, _ table: CompiledTable) -> Bool {
        guard case .one = command.partitions, !command.isReversed, command.firstPartitionSlices == nil else {
            return false
        }
        return table.clustering.isEmpty || command.slices.allSatisfy { $0 == .row($0.start) }
    }
}
