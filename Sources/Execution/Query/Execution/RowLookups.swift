import Cluster
import Coordination
import DataModel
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
        var tokens: Set<Token> = []
        for (index, part) in zip(parts.indices, parts)
        where canJoin(part, table) && tokens.insert(part.command.partitions.start.token).inserted {
            let command: ReadCommand = ReadCommand(partitions: part.command.partitions, slices: part.command.slices)
            guard let group = groups.firstIndex(where: { $0.plan.set.fingerprint == part.plan.set.fingerprint }) else {
                groups.append(RowLookups(plan: part.plan, members: [(index, command)]))
                continue
            }
            groups[group].members.append((index, command))
        }
        for index in groups.indices {
            groups[index].members.sort { $0.command.partitions.start < $1.command.partitions.start }
        }
        return groups.filter { $0.members.count > 1 }
    }

    /// Returns how many of the leading parts can be read with the requests of one `ReadWindow`.
    static func countInWindow(of parts: ArraySlice<PlacedRead>, in table: CompiledTable, rowLimit: Int) -> Int {
        var replicaSets: Set<UInt64> = []
        var (freeRowCount, freeKeyByteCount): (Int, Int) = (min(rowLimit, ReadWindow.maximumLookupCount), 256 << 10)
        return parts.prefix { part in
            let slices: [ClusteringSlice] = part.command.slices
            replicaSets.insert(part.plan.set.fingerprint)
            freeRowCount -= max(1, slices.count)
            freeKeyByteCount -= slices.reduce(part.command.partitions.start.key?.count ?? 0) { $0 + 2 * $1.start.count }
            return canJoin(part, table) && replicaSets.count <= ReadWindow.maximumCount
                && min(freeRowCount, freeKeyByteCount) >= 0
        }.count
    }

    /// Excludes row ranges, which could fill the page alone and are better read without their dead rows.
    private static func canJoin(_ part: PlacedRead, _ table: CompiledTable) -> Bool {
        let command: ReadCommand = part.command
        guard part.plan.set.isSettled, case .one = command.partitions, !command.isReversed,
            command.firstPartitionSlices == nil
        else {
            return false
        }
        return table.clustering.isEmpty || command.slices.allSatisfy { $0 == .row($0.start) }
    }
}
