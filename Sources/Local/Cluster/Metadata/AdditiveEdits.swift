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
        /// The edits in `epochs` that requests wait for, with the tables that they change.
        var changes: [(epoch: UInt64, tables: Set<UUID>)] = []
        /// The metadata at the end of `epochs`, until it is stored.
        var unstored: ClusterMetadata?
        var hasStoreFailed: Bool = false
    }

    private static let kinds: Set<Substring> = [
        "schema", "lineage", "keyspace", "table", "type", "grant", "role", "backup",
    ]
    private static let changeLimit: Int = 256

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    /// Returns the latest known epoch in which every request of `epoch` is still valid.
    package func lastCompatibleEpoch(with epoch: UInt64) -> UInt64 {
        state.withLock { state in
            guard let epochs = state.epochs, epochs.contains(epoch &+ 1) else { return epoch }
            return state.changes.first { $0.epoch > epoch }.map { $0.epoch - 1 } ?? epochs.upperBound
        }
    }

    /// Returns the only tables whose requests may differ between two epochs, or nil if that is not known.
    package func changedTables(after epoch: UInt64, through last: UInt64) -> Set<UUID>? {
        state.withLock { state in
            guard let epochs = state.epochs, epochs.contains(epoch &+ 1), last <= epochs.upperBound else { return nil }
            return state.changes.reduce(into: []) { if $1.epoch > epoch { $0.formUnion($1.tables) } }
        }
    }

    /// Records a decided edit before it is stored. Calls of this and the next two methods must not overlap.
    func note(_ edit: MetadataEdit, stored: ClusterMetadata) {
        var known: State = state.withLock { $0 }
        let before: ClusterMetadata = known.unstored ?? stored
        // An edit that cannot be applied is reported when it is stored.
        guard !known.hasStoreFailed, edit.epoch == before.epoch &+ 1,
            edit.changes.allSatisfy({ AdditiveEdits.kinds.contains(MetadataEntries.path(of: $0.key)[0]) }),
            let after = try? before.applying(edit), AdditiveEdits.keepsAllButTables(edit, from: before, to: after)
        else { return }
        if known.epochs?.upperBound != before.epoch { known = State() }
        var first: UInt64 = known.epochs?.lowerBound ?? edit.epoch
        let tables: Set<UUID> = AdditiveEdits.changedTables(edit, from: before)
        // A node that lacks a new role must not tell its clients that their password is wrong.
        if !tables.isEmpty || after.access.roles.count != before.access.roles.count {
            known.changes.append((edit.epoch, tables))
        }
        if known.changes.count > AdditiveEdits.changeLimit { first = known.changes.removeFirst().epoch + 1 }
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
            case "grant": return keepsGrants(from: before.access, to: after.access)
            case "role": return before.access.roles.allSatisfy { after.access.roles[$0.key] == $0.value }
            case "keyspace": return path.count == 2 && before.schema.keyspaces[String(path[1])] == nil
            case "type":
                return path.count == 3 && before.schema.keyspaces[String(path[1])]?.types[String(path[2])] == nil
            default: return true
            }
        }
    }

    private static func keepsGrants(from old: AccessRules, to new: AccessRules) -> Bool {
        old.grants.allSatisfy { resource, grants in
            grants.allSatisfy { new.grants[resource]?[$0.key]?.isSuperset(of: $0.value) == true }
        }
    }
}
