import DataModel
package import Primitives
import Synchronization

/// The latest consecutive decided edits whose effect on requests is limited.
///
/// Most only add keyspaces, tables, views, types or grants, or concern backups. A request that was valid before such an
/// edit means the same after it. Others add a role, or change some tables and leave the rest alone. A node whose disk is
/// too slow to store or apply them can therefore go on coordinating (docs/decisions/peer-health.md).
package final class AdditiveEdits: Sendable {
    private struct State {
        var epochs: ClosedRange<UInt64>?
        /// The edits in `epochs` that requests wait for, because they change tables or add roles.
        var changes: [UInt64] = []
        /// The metadata at the end of `epochs`, until it is stored.
        var unstored: ClusterMetadata?
        var hasStoreFailed: Bool = false
    }

    private static let kinds: Set<Substring> = [
        "schema", "lineage", "keyspace", "table", "type", "grant", "role", "backup",
    ]
    private static let changeLimit: Int = 256

    private let state: Mutex<State> = Mutex(State())
    /// The last known epoch that alters or drops each table, whatever else its edit does.
    private let editEpochs: Mutex<[UUID: UInt64]> = Mutex([:])

    package init() {}

    /// Returns the latest known epoch in which every request of `epoch` is still valid.
    package func lastCompatibleEpoch(with epoch: UInt64) -> UInt64 {
        state.withLock { state in
            guard let epochs = state.epochs, epochs.contains(epoch &+ 1) else { return epoch }
            return state.changes.first { $0 > epoch }.map { $0 - 1 } ?? epochs.upperBound
        }
    }

    /// Whether all edits between two epochs are known, and affect no requests but those of `editedTables`.
    package func areLimited(after epoch: UInt64, through last: UInt64) -> Bool {
        state.withLock { $0.epochs.map { $0.contains(epoch &+ 1) && last <= $0.upperBound } ?? false }
    }

    /// Returns the tables that are known to be altered or dropped after the epoch that the node has applied.
    package func editedTables(afterApplied epoch: UInt64) -> Set<UUID> {
        editEpochs.withLock { epochs in
            if epochs.isEmpty { return [] }
            epochs = epochs.filter { $0.value > epoch }
            return Set(epochs.keys)
        }
    }

    /// Records a decided edit before it is stored. Calls of this and the next two methods must not overlap.
    func note(_ edit: MetadataEdit, stored: ClusterMetadata) {
        guard edit.epoch > stored.epoch else { return }
        for table in AdditiveEdits.changedTables(edit, from: stored) {
            editEpochs.withLock { $0[table] = max($0[table] ?? 0, edit.epoch) }
        }
        var known: State = state.withLock { $0 }
        let before: ClusterMetadata = known.unstored ?? stored
        // An edit that cannot be applied is reported when it is stored.
        guard !known.hasStoreFailed, edit.epoch == before.epoch &+ 1,
            edit.changes.allSatisfy({ AdditiveEdits.kinds.contains(MetadataEntries.path(of: $0.key)[0]) }),
            let after = try? before.applying(edit), AdditiveEdits.keepsAllButTables(edit, from: before, to: after)
        else { return }
        if known.epochs?.upperBound != before.epoch { known = State() }
        var first: UInt64 = known.epochs?.lowerBound ?? edit.epoch
        // A login waits for a new role.
        if !AdditiveEdits.changedTables(edit, from: before).isEmpty
            || after.access.roles.count != before.access.roles.count
        {
            known.changes.append(edit.epoch)
        }
        if known.changes.count > AdditiveEdits.changeLimit { first = known.changes.removeFirst() + 1 }
        (known.epochs, known.unstored) = (min(first, edit.epoch)...edit.epoch, after)
        state.withLock { [known] in $0 = known }
    }

    func noteStored(_ epoch: UInt64) {
        state.withLock { state in
            state.hasStoreFailed = false
            if state.unstored?.epoch ?? 0 <= epoch { state.unstored = nil }
        }
    }

    /// A disk that fails will not catch up by itself, so the node must report that it is behind.
    func noteStoreFailure() { state.withLock { $0 = State(hasStoreFailed: true) } }

    private static func changedTables(_ edit: MetadataEdit, from before: ClusterMetadata) -> Set<UUID> {
        Set(
            edit.changes.compactMap { change in
                let path: [Substring] = MetadataEntries.path(of: change.key)
                return path.count == 3 && path[0] == "table"
                    ? before.schema.table(String(path[1]), String(path[2]))?.id : nil
            })
    }

    private static func keepsAllButTables(_ edit: MetadataEdit, from before: ClusterMetadata, to after: ClusterMetadata)
        -> Bool
    {
        edit.changes.allSatisfy { change in
            let path: [Substring] = MetadataEntries.path(of: change.key)
            switch path[0] {
            case "grant": return keepsGrants(from: before, to: after)
            case "role": return before.access.roles.allSatisfy { after.access.roles[$0.key] == $0.value }
            case "keyspace": return path.count == 2 && before.schema.keyspaces[String(path[1])] == nil
            case "type":
                return path.count == 3 && before.schema.keyspaces[String(path[1])]?.types[String(path[2])] == nil
            default: return true
            }
        }
    }

    /// The grants on a dropped table do not count, because all requests for that table are refused.
    private static func keepsGrants(from old: ClusterMetadata, to new: ClusterMetadata) -> Bool {
        old.access.grants.allSatisfy { resource, grants in
            if case .table(let keyspace, let name) = resource, old.schema.table(keyspace, name) != nil,
                new.schema.table(keyspace, name) == nil
            {
                return true
            }
            return grants.allSatisfy { new.access.grants[resource]?[$0.key]?.isSuperset(of: $0.value) == true }
        }
    }
}
