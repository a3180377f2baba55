import Environment
import Primitives

/// A waiting change that an earlier one may take into its edit. Confined to the `MetadataLog` actor.
final class JoinableChange {
    let deadline: Deadline
    let body: @Sendable (ClusterMetadata) throws -> ClusterMetadata?
    /// The edits that have included it.
    fileprivate(set) var editIDs: Set<UUID> = []
    /// Nil unless another change has decided its outcome.
    fileprivate(set) var result: Result<ClusterMetadata, any Error>?

    init(by deadline: Deadline, _ body: @escaping @Sendable (ClusterMetadata) throws -> ClusterMetadata?) {
        (self.deadline, self.body) = (deadline, body)
    }
}

/// The waiting changes that share the edit of the change which has the proposal lock.
///
/// One that would fail or change nothing is left out, because that outcome must be confirmed by itself.
struct ChangeBatch {
    private static let limit: Int = 64

    /// Whether an edit may still be decided, or has been without this node seeing it.
    var isUncertain: Bool = false
    private let deadline: Deadline?
    private var changes: [JoinableChange] = []
    private var included: [JoinableChange] = []

    /// - Parameter deadline: the last moment at which the edit may be proposed, or nil if no change may join it.
    init(by deadline: Deadline?) { self.deadline = deadline }

    /// Applies waiting changes after the first one. Returns nil if none has an effect.
    mutating func extending(_ desired: ClusterMetadata, with waiting: [JoinableChange]) -> ClusterMetadata? {
        guard let deadline else { return nil }
        // The order stays, so that each change has the same effect in all edits for one epoch.
        for change in waiting where change.result == nil && change.deadline.nanoseconds >= deadline.nanoseconds {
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
            if decided.contains(where: { change.editIDs.contains($0.id) }) {
                change.result = result
            } else if case .notPersisted(let reason, _)? = failure {
                // The decided edit may be one without this change.
                change.result = .failure(MetadataFailure.notPersisted(reason: reason, isDecided: false))
            } else if isUncertain {
                change.result = .failure(failure ?? .contended(isUncertain: true))
            } else {
                change.editIDs = []
            }
        }
    }
}
