import CQL
import Coordination
import Environment
import NodeCore
import Query

/// What is said of a session's requests, and to its client without having been asked.
extension Session {
    /// Takes note of a request of the hot path that took long.
    func noteSlow(_ kind: RequestKind, _ tag: WriteTag, _ duration: UInt64) {
        let shape: String? = executor.shape(slot: tag.slot, number: tag.statement)
        statements.slowRequests?.note(
            shape ?? (kind == .read ? "a read of one partition" : "a write of one row"),
            table: shape == nil ? executor.requests.table(at: tag.slot) : nil, client: connection?.remoteAddress,
            shard: executor.loop.index,
            duration: duration)
    }

    /// Tells the client of an event that it registered for.
    func tell(_ event: Event) {
        guard !isClosed, isReady, events.contains(event.type) else { return }
        frames.writeEvent(event, into: &output)
        scheduleFlush()
    }
}

extension Session: CancellationRecipient {
    package func answerCancelled(_ stream: Int16) {
        finish(stream, .failure(ReadCancellation.error))
    }
}
