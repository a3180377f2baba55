import DataModel
package import Primitives
import Synchronization

/// The latest consecutive decided edits whose effect on requests is limited.
///
/// Most only add keyspaces, tables, views, types or grants, or concern backups or repair. A request that was valid before such an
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
        "schema", "lineage", "keyspace", "table", "type", "grant", "role", "backup", "repair",
    ]
    private static let changeLimit: Int = 256

    private let state: Mutex<State> = Mutex(State())
    /// The last known epoch that changes the reads of each table, whatever else its edit does.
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

    /// Returns the tables whose reads are known to change after the epoch that the node has applied.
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
        noteEdited(AdditiveEdits.changedTables(edit, from: stored), in: edit.epoch)
        var known: State = state.withLock { $0 }
        let before: ClusterMetadata = known.unstored ?? stored
        // An edit that cannot be applied is reported when it is stored.
        guard !known.hasStoreFailed, edit.epoch == before.epoch &+ 1,
            edit.changes.allSatisfy({ AdditiveEdits.kinds.contains(MetadataEntries.path(of: $0.key)[0]) }),
            let after = try? before.applying(edit), AdditiveEdits.keepsAllButTables(edit, from: before, to: after)
        else { return }
        if known.epochs?.upperBound != before.epoch { known = State() }
        var first: UInt64 = known.epochs?.lowerBound ?? edit.epoch
        let changed: Set<UUID> = AdditiveEdits.changedTables(edit, from: before)
            .union(AdditiveEdits.unmaskedTables(from: before, to: after))
        noteEdited(changed, in: edit.epoch)
        // A login waits for a new role.
        if !changed.isEmpty || after.access.roles.count != before.access.roles.count {
            known.changes.append(edit.epoch)
        }
        if known.changes.count > AdditiveEdits.changeLimit { first = known.changes.removeFirst() + 1 }
        (known.epochs, known.unstored) = (min(first, edit.epoch)...edit.epoch, after)
        state.withLock { [known] in $0 = known }
    }

    private func noteEdited(_ tables: Set<UUID>, in epoch: UInt64) {
        editEpochs.withLock { epochs in
            for table in tables { epochs[table] = max(epochs[table] ?? 0, epoch) }
        }
    }

    func noteStored(_ epoch: UInt64) {
        state.withLock { state in
            state.hasStoreFailed = false
            if state.unstored?.epoch ?? 0 <= epoch { state.unstored = nil }
        }
    }

    /// A disk that fails will not catch up by itself, so the node must report that it is behind.
    func noteStoreFailure() { state.withLock { $0 = State(hasStoreFailed: true) } }

    /// Returns the tables whose reads give other results after an edit of the schema.
    private static func changedTables(_ edit: MetadataEdit, from before: ClusterMetadata) -> Set<UUID> {
        var tables: [TableDefinition] = []
        for change in edit.changes {
            let path: [String] = MetadataEntries.path(of: change.key).map(String.init)
            guard path.count == 3, let keyspace = before.schema.keyspaces[path[1]] else { continue }
            switch path[0] {
            case "table": tables += before.schema.table(path[1], path[2]).map { [$0] } ?? []
            case "type":
                tables += keyspace.sortedTables.filter { $0.columns.contains { $0.type.refersToUserType(path[2]) } }
            case "function" where keyspace.functions.values.contains { MetadataEntries.id(of: $0) == path[2] }:
                // A read of any table can call it.
                tables += userTables(of: before)
            default: break
            }
        }
        return Set(tables.map(\.id))
    }

    /// Returns the tables with masks that some role need not see any more.
    private static func unmaskedTables(from old: ClusterMetadata, to new: ClusterMetadata) -> Set<UUID> {
        let opened: [AccessResource: [String: PermissionSet]] = new.access.grants.filter { resource, grants in
            grants.contains { $1.contains(.unmask) && old.access.grants[resource]?[$0]?.contains(.unmask) != true }
        }
        if opened.isEmpty { return [] }
        // A view has the permissions of its base table, so the whole keyspace counts.
        let masked: [TableDefinition] = userTables(of: old).filter { table in
            table.columns.contains { $0.mask != nil }
                && opened.keys.contains { resource in
                    guard case .table(let keyspace, let name) = resource else {
                        return resource.keyspace ?? table.keyspace == table.keyspace
                    }
                    return keyspace == table.keyspace && old.schema.table(keyspace, name) != nil
                }
        }
        return Set(masked.map(\.id))
    }

    private static func userTables(of metadata: ClusterMetadata) -> [TableDefinition] {
        metadata.schema.sortedKeyspaces.filter { !$0.isLocal && !ClusterMetadata.builtInKeyspaces.contains($0.name) }
            .flatMap(\.sortedTables)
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
