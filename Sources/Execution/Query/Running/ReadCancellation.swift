package import CQL
import Synchronization

/// What a running read shares with those who watch it. All shards that work on it check for a cancellation between steps.
package final class ReadCancellation: Sendable {
    /// INVALID, because drivers retry OVERLOADED, SERVER_ERROR and some timeouts.
    package static let error: CQLError = .invalid(
        message: "The statement was cancelled through system_views.running_statements")

    private let cancelledFlag: Atomic<Bool> = Atomic(false)
    private let waitEndedFlag: Atomic<Bool> = Atomic(false)

    private let unattendedFlag: Atomic<Bool> = Atomic(false)
    private let storedPercent: Atomic<Int> = Atomic(-1)

    package init() {}

    /// How much of its token range an aggregate has read; nil for other reads.
    var percent: Int? {
        get { if case let value = storedPercent.load(ordering: .relaxed), value >= 0 { value } else { nil } }
        set { storedPercent.store(newValue ?? -1, ordering: .relaxed) }
    }

    /// Whether the client has closed its connection, or the node is waiting for the read in order to stop.
    var isUnattended: Bool { unattendedFlag.load(ordering: .relaxed) || hasWaitEnded }

    package func leaveUnattended() { unattendedFlag.store(true, ordering: .relaxed) }

    package var isCancelled: Bool { cancelledFlag.load(ordering: .relaxed) }

    package func cancel() { cancelledFlag.store(true, ordering: .relaxed) }

    var hasWaitEnded: Bool { waitEndedFlag.load(ordering: .relaxed) }

    /// Makes a read that is waiting for changes respond with its position.
    package func endWait() { waitEndedFlag.store(true, ordering: .relaxed) }

    package func check() throws(CQLError) {
        if isCancelled { throw ReadCancellation.error }
    }
}
