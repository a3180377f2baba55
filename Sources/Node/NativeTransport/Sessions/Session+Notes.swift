import CQL
import Cluster
import Environment
import NodeRuntime
import Query
import Storage

/// Slow request records and server-pushed events.
extension Session {
    func noteSlow(_ kind: RequestKind, _ tag: RequestTag, _ duration: UInt64) {
        // The tag of a batch has no table, so `SplitRequests` records it.
        if tag.isBatch { return }
        let shape: String? = executor.shape(slot: tag.slot, number: tag.statement)
        statements.slowRequests?.note(
            shape ?? (kind == .read ? "a read of one partition" : "a write of one row"),
            table: executor.requests.table(at: tag.slot).flatMap { executor.store.table($0)?.definition },
            client: connection?.remoteAddress,
            shard: executor.loop.index,
            duration: duration, operations: kind == .read ? [.read] : [.write])
    }

    /// Sends an event to the client if it registered for it.
    func sendEvent(_ event: Event) {
        guard !isClosed, loginState.isReady, events.contains(event.type) else { return }
        frames.writeEvent(event, into: &output)
        scheduleFlush()
    }
}

extension Session: CancellationRecipient {
    package func answerCancelled(_ stream: Int16) {
        finish(stream, .failure(ReadCancellation.error))
    }
}
