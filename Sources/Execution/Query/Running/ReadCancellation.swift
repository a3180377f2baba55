package import CQL
import Synchronization

/// Signals to all shards that work on a read that it has been canceled. They check it between steps.
package final class ReadCancellation: Sendable {
    /// INVALID, because drivers retry OVERLOADED, SERVER_ERROR and some timeouts.
    package static let error: CQLError = .invalid(
        message: "The statement was cancelled through system_views.running_statements")

    private let cancelledFlag: Atomic<Bool> = Atomic(false)
    private let waitEndedFlag: Atomic<Bool> = Atomic(false)

    package init() {}

    package var isCancelled: Bool { cancelledFlag.load(ordering: .relaxed) }

    package func cancel() { cancelledFlag.store(true, ordering: .relaxed) }

    var hasWaitEnded: Bool { waitEndedFlag.load(ordering: .relaxed) }

    /// Makes a read that is waiting for changes respond with its position.
    package func endWait() { waitEndedFlag.store(true, ordering: .relaxed) }

    package func check() throws(CQLError) {
        if isCancelled { throw ReadCancellation.error }
    }
}
