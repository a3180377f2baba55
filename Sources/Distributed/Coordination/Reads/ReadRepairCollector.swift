import Cluster
import Environment

/// Waits for all mutations of a read repair. Confined to its loop; `Sendable` is unchecked for that reason.
final class ReadRepairCollector: Awaited<Bool>, ReplyReceiver, @unchecked Sendable {
    /// The number of outstanding mutations, plus one until all have been sent.
    private var pendingCount = 1
    /// The positions of the replicas that failed other than by a timeout.
    private(set) var refusing: UInt64 = 0

    func begin() { pendingCount += 1 }

    func end(isDone: Bool) {
        pendingCount -= 1
        if pendingCount == 0 || !isDone { finish(isDone) }
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .read : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) { end(isDone: true) }
    func failed(_ tag: UInt64, from node: NodeID, _ failure: MessageFailure) {
        if case .timedOut = failure { end(isDone: false) } else { refuse(Int(truncatingIfNeeded: tag)) }
    }

    func refuse(_ position: Int) {
        refusing |= 1 << UInt64(position & 63)
        end(isDone: false)
    }

    /// Waits for all mutations, and returns whether all were applied.
    func allEnded() async -> Bool {
        end(isDone: true)
        return await wait()
    }
}
