import Coordination
import Environment
import Storage

/// Sends the view updates of one durable write: first to the replicas that it waits for, and then to the others.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class BatchDelivery: @unchecked Sendable {
    private let batch: ViewBatch
    /// A `ViewSender` does not keep it alive.
    private let node: NodeCoordination
    private let loop: any Loop
    private let pending: PendingViewUpdates
    private let completion: @Sendable () -> Void
    /// The recipients that have yet to be sent the batch.
    private var others: ViewSender.Recipients?
    private var timer: (any LoopTimer)?
    private var sendingCount: Int = 0

    /// A backup's copy that arrives just before the partner's starts a sync, and the partner waits for the next.
    private static var headStart: Duration { .milliseconds(2) }

    /// - Parameter completion: runs as a job of its own, once all recipients have the updates or a hint.
    init(
        _ batch: ViewBatch, _ node: NodeCoordination, _ replica: ReplicaShard, _ pending: PendingViewUpdates,
        _ completion: @escaping @Sendable () -> Void
    ) {
        (self.batch, self.node, loop) = (batch, node, replica.store.loop)
        (self.pending, self.completion) = (pending, completion)
    }

    func start() {
        let awaited: ViewSender.Recipients = ViewSender(node: node).awaitedRecipients(
            of: batch, on: node.shards[loop.index])
        if awaited != .all {
            // Substitutes come on top of the usual recipients, because health may change between the two sends.
            others = awaited == .partners ? .backups : .all
            timer = loop.schedule(after: BatchDelivery.headStart) { [self] in sendToOthers() }
        }
        send(to: awaited, isAwaited: true)
    }

    private func sendToOthers() {
        timer.take()?.cancel()
        if let recipients = others.take() { send(to: recipients, isAwaited: false) }
    }

    private func send(to recipients: ViewSender.Recipients, isAwaited: Bool) {
        sendingCount += 1
        ViewSender(node: node).send([batch], to: recipients) { [self] _ in
            loop.execute { [self] in
                sendToOthers()
                sendingCount -= 1
                if sendingCount == 0 { completion() }
                if isAwaited { pending.end() }
            }
        }
    }
}
