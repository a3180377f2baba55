import Environment
import Primitives

/// The changes with which a change may share its epoch.
package enum EpochSharing: Sendable {
    /// Those that wait on this node. Its body then gets their result.
    case local
    /// Also the tables that other nodes create. It must create a table, and its checks must not depend on other tables.
    case cluster
    /// For the draft of another node: only other drafts, whose short deadlines would fail the statements of this node.
    case drafts
}

/// A waiting change that an earlier one may take into its edit. Confined to the `MetadataLog` actor.
final class JoinableChange {
    let deadline: Deadline
    let sharing: EpochSharing
    let body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    /// The edits that have included it.
    fileprivate(set) var editIDs: Set<UUID> = []
    /// Nil unless another change has decided its outcome.
    fileprivate(set) var result: Result<ClusterMetadata, any Error>?

    init(
        by deadline: Deadline, _ sharing: EpochSharing,
        _ body: @escaping @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    ) {
        (self.deadline, self.sharing, self.body) = (deadline, sharing, body)
    }
}

/// The waiting changes that share the edit of the change which has the proposal lock.
///
/// One that would fail or change nothing is left out, because that outcome must be confirmed by itself.
struct ChangeBatch {
    private static let limit: Int = 64

    /// Whether an edit may still be decided, or has been without this node seeing it.
    var isUncertain: Bool = false
    /// The epochs for which a voter may have accepted an edit.
    var openEpochs: Set<UInt64> = []
    /// The edit that a voter was asked to propose. It may be decided until its first table exists or another edit voids it.
    var draft: TableDraft?
    private let deadline: Deadline?
    let isOfDrafts: Bool
    private var isForwardable: Bool
    private var changes: [JoinableChange] = []
    private var included: [JoinableChange] = []

    /// - Parameter first: nil if no change may join the one that has the lock.
    init(_ first: JoinableChange?) {
        (deadline, isOfDrafts, isForwardable) = (first?.deadline, first?.sharing == .drafts, first?.sharing == .cluster)
    }

    /// Whether the edit may become a draft. Only the first call can return true.
    mutating func takeForwarding() -> Bool {
        exchange(&isForwardable, with: false) && included.allSatisfy { $0.sharing == .cluster }
    }

    /// Whether a decided edit is one of those that were proposed, or has the tables of the draft.
    func isAmong(_ decided: [MetadataEdit], _ editIDs: Set<UUID>) -> Bool {
        decided.contains { edit in
            editIDs.contains(edit.id) || draft.map { editIDs.contains($0.edit.id) && $0.isPart(of: edit) } ?? false
        }
    }

    /// Applies waiting changes after the first one. Returns nil if none has an effect.
    mutating func extending(_ desired: ClusterMetadata, with waiting: [JoinableChange]) -> ClusterMetadata? {
        guard let deadline else { return nil }
        // The order stays, so that each change has the same effect in all edits for one epoch.
        for change in waiting where change.result == nil && change.deadline.nanoseconds >= deadline.nanoseconds {
            guard (change.sharing == .drafts) == isOfDrafts else { continue }
            if changes.count < ChangeBatch.limit, !changes.contains(where: { $0 === change }) { changes.append(change) }
        }
        var after: ClusterMetadata = desired
        included = changes.filter { change in
            guard let next = try? change.body(after) else { return false }
            after = next
            return true
        }
        return included.isEmpty ? nil : after
    }

    /// Records the edit that was made from the last result of `extending`.
    func noteProposal(_ edit: MetadataEdit) {
        for change in included { change.editIDs.insert(edit.id) }
    }

    /// Gives their results to the changes that were decided, or may have been. The others propose by themselves.
    func finish(_ result: Result<ClusterMetadata, any Error>?, decided: [MetadataEdit]) {
        var failure: MetadataFailure?
        if case .failure(let error)? = result { failure = error as? MetadataFailure }
        for change in changes where !change.editIDs.isEmpty {
            if isAmong(decided, change.editIDs) {
                change.result = result
            } else if case .notPersisted(let reason, _)? = failure {
                // The decided edit may be one without this change.
                change.result = .failure(MetadataFailure.notPersisted(reason: reason, isDecided: false))
            } else if isUncertain || draft != nil && failure != nil {
                change.result = .failure(failure ?? .contended(isUncertain: true))
            } else {
                change.editIDs = []
            }
        }
    }
}
