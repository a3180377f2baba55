package import Driver
import Synchronization

/// The destination of exported changes.
package protocol ChangeSink: Sendable {
    /// Returns when the destination has acknowledged all changes. After an error, any of them may have arrived.
    func deliver(_ changes: [FeedRow]) async throws
}

/// Copies a change feed to a sink, at least once. A crash repeats at most one page.
///
///     read a page ─▶ the sink acknowledges it ─▶ store the consumer's position
package final class ChangeExporter: Sendable {
    private struct State {
        var isDelivering: Bool = false
        var isStopping: Bool = false
    }

    private let source: FeedSource
    private let sink: any ChangeSink
    private let consumer: String?
    private let state: Mutex<State> = Mutex(State())

    /// - Parameter consumer: the name under which the cluster stores the position; nil to store none.
    package init(_ source: FeedSource, to sink: any ChangeSink, consumer: String?) {
        (self.source, self.sink, self.consumer) = (source, sink, consumer)
    }

    /// - Parameter start: applies only if the consumer has no position, or if `resets`.
    package func run(from start: ChangePosition, resets: Bool = false, warn: (String) -> Void = { _ in }) async throws {
        var named: ConsumerPosition?
        if let consumer { named = try await ConsumerPosition(of: consumer, source, warn: warn) }
        var cursor: FeedCursor = FeedCursor(source, from: resets ? start : named?.stored?.position ?? start)
        while let page = try await cursor.next(), shouldContinue(delivering: true) {
            if !page.changes.isEmpty { try await sink.deliver(page.changes) }
            // Empty pages count too, or an idle consumer would seem to lag.
            try await named?.store(page.progress.position)
            guard shouldContinue(delivering: false) else { return }
        }
    }

    /// Makes `run` return before it delivers another page.
    ///
    /// - Returns: whether a page is in flight, which would be repeated if the process ended now.
    package func stop() -> Bool {
        state.withLock { state in
            state.isStopping = true
            return state.isDelivering
        }
    }

    private func shouldContinue(delivering: Bool) -> Bool {
        state.withLock { state in
            state.isDelivering = delivering && !state.isStopping
            return !state.isStopping
        }
    }
}
