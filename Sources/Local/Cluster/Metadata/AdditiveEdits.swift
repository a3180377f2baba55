import DataModel
import Synchronization

/// The latest consecutive decided edits that only add keyspaces, tables, views, types or grants.
///
/// A request that was valid before such an edit means the same after it. A node whose disk is too slow to store or apply
/// them can therefore go on coordinating (docs/decisions/peer-health.md). New columns, indexes and function overloads are not
/// such edits, because they change what a statement means.
package final class AdditiveEdits: Sendable {
    private struct State {
        var epochs: ClosedRange<UInt64>?
        /// The metadata at the end of `epochs`, until it is stored.
        var unstored: ClusterMetadata?
        var hasStoreFailed: Bool = false
    }

    private static let kinds: Set<Substring> = ["schema", "lineage", "keyspace", "table", "type", "grant"]

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    /// Returns the latest known epoch in which every request of `epoch` is still valid.
    package func lastCompatibleEpoch(with epoch: UInt64) -> UInt64 {
        state.withLock { state in
            guard let epochs = state.epochs, epochs.contains(epoch &+ 1) else { return epoch }
            return epochs.upperBound
        }
    }

    /// Records a decided edit before it is stored. Calls of this and the next two methods must not overlap.
    func note(_ edit: MetadataEdit, stored: ClusterMetadata) {
        let known: State = state.withLock { $0 }
        let before: ClusterMetadata = known.unstored ?? stored
        // An edit that cannot be applied is reported when it is stored.
        guard !known.hasStoreFailed, edit.epoch == before.epoch &+ 1, AdditiveEdits.hasOnlyAdditiveKeys(edit),
            let after = try? before.applying(edit), AdditiveEdits.keepsEverything(edit, from: before, to: after)
        else { return }
        let first: UInt64? = known.epochs?.upperBound == before.epoch ? known.epochs?.lowerBound : nil
        state.withLock { ($0.epochs, $0.unstored) = ((first ?? edit.epoch)...edit.epoch, after) }
    }

    func noteStored(_ epoch: UInt64) {
        state.withLock { state in
            state.hasStoreFailed = false
            if state.unstored?.epoch ?? 0 <= epoch { state.unstored = nil }
        }
    }

    /// A disk that fails will not catch up by itself, so the node must report that it is behind.
    func noteStoreFailure() { state.withLock { $0 = State(hasStoreFailed: true) } }

    private static func hasOnlyAdditiveKeys(_ edit: MetadataEdit) -> Bool {
        edit.changes.allSatisfy { $0.value != nil && kinds.contains(MetadataEntries.path(of: $0.key)[0]) }
    }

    private static func keepsEverything(_ edit: MetadataEdit, from before: ClusterMetadata, to after: ClusterMetadata)
        -> Bool
    {
        edit.changes.allSatisfy { change in
            let path: [Substring] = MetadataEntries.path(of: change.key)
            if path[0] == "grant" { return keepsGrants(from: before.access, to: after.access) }
            guard path.count > 1, let old = before.schema.keyspaces[String(path[1])] else { return true }
            guard path.count == 3 else { return false }
            return path[0] == "table" ? old.tables[String(path[2])] == nil : old.types[String(path[2])] == nil
        }
    }

    private static func keepsGrants(from old: AccessRules, to new: AccessRules) -> Bool {
        old.grants.allSatisfy { resource, grants in
            grants.allSatisfy { new.grants[resource]?[$0.key]?.isSuperset(of: $0.value) == true }
        }
    }
}
