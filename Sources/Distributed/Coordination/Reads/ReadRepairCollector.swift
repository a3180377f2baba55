import Cluster
import Environment

/// Waits for all mutations of a read repair. Confined to its loop; `Sendable` is unchecked for that reason.
final class ReadRepairCollector: Awaited<Bool>, ReplyReceiver, @unchecked Sendable {
    /// The number of outstanding mutations, plus one until all have been sent.
    private var pendingCount = 1
    /// The positions of the replicas that failed other than by a timeout, or that are no longer waited for.
    private(set) var refusing: UInt64 = 0

    /// The number of outstanding mutations for each position.
    private var pendingCounts: [Int: Int] = [:]

    var awaited: UInt64 { pendingCounts.reduce(0) { $1.value > 0 ? $0 | 1 << UInt64($1.key) : $0 } }

    func begin(_ position: Int) {
        pendingCount += 1
        pendingCounts[position, default: 0] += 1
    }

    func confirm(_ position: Int) {
        pendingCounts[position]? -= 1
        end(isDone: true)
    }

    func end(isDone: Bool) {
        pendingCount -= 1
        if pendingCount == 0 || !isDone { finish(isDone) }
    }

    func waitingOperation(_ tag: UInt64) -> WaitingOperation? { end == nil ? .read : nil }

    func replied(_ tag: UInt64, from node: NodeID, body: RawSpan) { confirm(Int(truncatingIfNeeded: tag)) }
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
