package import DataModel
package import Environment
package import Storage

/// A write that has passed the views stage.
package struct ViewWrite {
    package let position: LogPosition
    /// Nil if all its view updates are in its own commit log record.
    package let updates: PendingViewUpdates?

    package init(_ position: LogPosition, _ updates: PendingViewUpdates? = nil) {
        (self.position, self.updates) = (position, updates)
    }
}

/// The view updates of one write that are on their way. Its acknowledgment waits for them, so that clients read their own writes.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class PendingViewUpdates: @unchecked Sendable {
    package private(set) var isEnded: Bool = false
    private var completions: [() -> Void] = []
    private var timer: (any LoopTimer)?

    private static var waitLimit: Duration { .seconds(1) }

    package init() {}

    /// Ends the wait. Later calls do nothing.
    package func end() {
        isEnded = true
        timer.take()?.cancel()
        for completion in exchange(&completions, with: []) { completion() }
    }

    /// Calls `completion` when the updates have arrived or have taken too long, possibly before this returns.
    package func notify(on loop: any Loop, _ completion: @escaping () -> Void) {
        if isEnded { return completion() }
        completions.append(completion)
        timer = timer ?? loop.schedule(after: PendingViewUpdates.waitLimit) { [self] in end() }
    }
}

extension ReplicaShard {
    /// Passes a client's mutation or a Paxos decision through the views stage without a task, after `writeImmediately` has
    /// returned nil for it.
    ///
    /// - Returns: nil, with nothing applied, if it must wait for a block, a lock, space or a feed. It then needs
    ///   `applyWhenAdmitted`.
    package func writeWithViews(_ mutation: RawSpan, to table: TableStore, _ ticket: WriteTicket) throws(ReplicaError)
        -> ViewWrite?
    {
        guard ticket.origin == .client || ticket.origin == .paxos, table.writeStages == .views else { return nil }
        do { return try views?.write(mutation, to: table, ticket) } catch {
            guard error.isTemporary else { throw error }
            return nil
        }
    }

    /// The view updates of a partition's last Paxos decision, while they are on their way. The views stage does not wait for
    /// them, because the acceptor holds the partition's lock.
    package func viewUpdates(ofDecisionIn token: Token) -> PendingViewUpdates? { views?.updates(ofDecisionIn: token) }

    /// Like `whenDurable`, but it first waits for the write's view updates.
    package func whenAcknowledgeable(
        _ write: ViewWrite, timeoutMilliseconds: UInt32, _ completion: @escaping (DurabilityOutcome) -> Void
    ) {
        guard let updates = write.updates else {
            return whenDurable(write.position, timeoutMilliseconds: timeoutMilliseconds, completion)
        }
        updates.notify(on: store.loop) { [self, position = write.position] in
            whenDurable(position, timeoutMilliseconds: timeoutMilliseconds, completion)
        }
    }
}
