import Environment
package import Primitives

/// A batch of requests and responses that one loop passes to another loop of the same node.
///
/// `Sendable` is unchecked because one loop owns it at a time.
final class CrossShardBatch: @unchecked Sendable {
    struct Entry {
        /// Nil for a response.
        let verb: Verb?
        let sender: NodeID
        let replyAddress: ReplyAddress
        /// The range in `bodies`.
        let body: Range<Int>
    }

    var entries: [Entry] = []
    var bodies = ByteWriter(capacity: 1_024)
    var target: ShardMessages?

    /// How many spare batches a loop keeps, and the capacity that each keeps.
    static let kept: (count: Int, byteCount: Int) = (32, 64 << 10)
}

/// Forwarding between loops. A connection lives on one loop, but a request's data may belong to another. All requests
/// and responses that one loop iteration produces for another loop are passed together and in order.
///
/// Hot: on a node with several shards, most replica requests take this path. It does not allocate once warm.
extension ShardMessages {
    /// Passes a request to the verb's handler on another loop, which responds with `reply` or `fail`.
    public func pass(
        _ verb: Verb, from sender: NodeID, body: RawSpan, reply replyAddress: ReplyAddress, to loopIndex: Int
    ) {
        post(verb, sender, replyAddress, body, to: loopIndex)
    }

    /// Responds to a request that arrived on any loop.
    public func reply(_ replyAddress: ReplyAddress, _ body: RawSpan) {
        guard ownsConnection(replyAddress) else {
            return post(nil, .none, replyAddress, body, to: Int(replyAddress.loopIndex))
        }
        guard let link = beginReply(replyAddress) else { return }
        if !body.isEmpty { link.output.write(body) }
        link.end()
    }

    /// Like `reply`, but a large response waits up to a second while the send queue is more than half full.
    package func reply(
        _ replyAddress: ReplyAddress, byteCount: Int, _ write: @escaping @Sendable (inout ByteWriter) -> Void
    ) async {
        guard
            let owner = ownsConnection(replyAddress) ? self : siblings.first(where: { $0.ownsConnection(replyAddress) })
        else { return }
        await withUnsafeContinuation { (waiter: UnsafeContinuation<Void, Never>) in
            let start: @Sendable () -> Void = {
                let room: QueueRoom = byteCount > MessageSettings.largeByteCount ? .half : .unchecked
                owner.reply(replyAddress, byteCount: byteCount, waitingFor: room, write) { waiter.resume() }
            }
            if owner === self { start() } else { owner.loop.execute(start) }
        }
    }

    /// How much of a send queue must be free before a response is written.
    package enum QueueRoom: Sendable {
        case unchecked
        case any
        /// Leaves space for the responses that are more urgent.
        case half
    }

    /// Responds on the connection's loop as soon as there is room, or else after a second.
    package func reply(
        _ replyAddress: ReplyAddress, byteCount: Int, waitingFor room: QueueRoom, attemptCount: Int = 250,
        _ write: @escaping @Sendable (inout ByteWriter) -> Void, completion: @escaping @Sendable () -> Void = {}
    ) {
        if attemptCount > 0, lacks(room, for: replyAddress, byteCount: byteCount) {
            _ = loop.schedule(after: .milliseconds(4)) { [self] in
                reply(
                    replyAddress, byteCount: byteCount, waitingFor: room, attemptCount: attemptCount - 1, write,
                    completion: completion)
            }
            return
        }
        if !isStopped, let link = beginReply(replyAddress) {
            write(&link.output)
            link.end()
        }
        completion()
    }

    private func lacks(_ room: QueueRoom, for replyAddress: ReplyAddress, byteCount: Int) -> Bool {
        guard room != .unchecked, !isStopped, let own = links[replyAddress.link], own.serial == replyAddress.serial,
            now < replyAddress.deadlineNanoseconds
        else { return false }
        let used: PeerLink = byteCount > own.limits.messageByteCount ? link(to: own.peer, lane: .bulk) : own
        return room == .any ? used.isFull : used.output.count > used.limits.waitingByteCount / 2
    }

    /// Whether this loop owns the connection of a request.
    func ownsConnection(_ replyAddress: ReplyAddress) -> Bool { Int(replyAddress.loopIndex) == loopIndex }

    private func post(_ verb: Verb?, _ sender: NodeID, _ replyAddress: ReplyAddress, _ body: RawSpan, to index: Int) {
        // `siblings` is empty once the node stops.
        guard index < siblings.count else { return }
        let batch: CrossShardBatch = outbox[index] ?? openBatch(for: index)
        let start: Int = batch.bodies.count
        batch.bodies.write(body)
        batch.entries.append(
            CrossShardBatch.Entry(
                verb: verb, sender: sender, replyAddress: replyAddress, body: start..<batch.bodies.count))
    }

    @inline(never)
    private func openBatch(for index: Int) -> CrossShardBatch {
        let batch: CrossShardBatch = outbox.openBatch(for: index)
        batch.target = siblings[index]
        scheduleFlush()
        return batch
    }

    func sendBatches() {
        for index in outbox.beginSending() {
            guard let batch = outbox.dequeue(for: index) else { continue }
            batch.target?.loop.execute { batch.target.take()?.unpack(batch) }
        }
    }

    private func unpack(_ batch: CrossShardBatch) {
        guard !isStopped else { return }
        let (bytes, count): (UnsafeRawBufferPointer, Int) = (batch.bodies.unsafeBytes, batch.entries.count)
        let bodies = unsafe RawSpan(_unsafeBytes: bytes)
        for index in -ShardMessages.prefetchDistance..<count {
            let ahead: Int = index &+ ShardMessages.prefetchDistance
            if ahead < count, let verb = batch.entries[ahead].verb {
                handler(of: verb.rawValue)?.expect(verb, body: bodies.extracting(batch.entries[ahead].body))
            }
            if index >= 0 { deliver(batch.entries[index], bodies.extracting(batch.entries[index].body)) }
        }
        outbox.recycle(batch)
    }

    private func deliver(_ entry: CrossShardBatch.Entry, _ body: RawSpan) {
        guard let verb = entry.verb else { return reply(entry.replyAddress, body) }
        guard let handler = handler(of: verb.rawValue) else { return failUnhandled(entry.replyAddress) }
        handler.received(verb, from: entry.sender, body: body, reply: entry.replyAddress)
    }
}
