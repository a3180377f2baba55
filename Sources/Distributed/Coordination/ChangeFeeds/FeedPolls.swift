package import Cluster
package import Primitives
import Synchronization

/// Lets the waiting readers of a node share their status requests, by the ID of the change log. Times are on the monotonic clock.
package final class FeedPolls: Sendable {
    package typealias Poll = (start: Duration, responses: [NodeID: [UInt8]])

    private let logs: Mutex<[UUID: (claimed: Duration, last: Poll?)]> = Mutex([:])

    package init() {}

    package func latest(of log: UUID) -> Poll? { logs.withLock { $0[log]?.last } }

    /// Returns whether the caller should poll, because no reader has begun to within the interval.
    package func claim(_ log: UUID, at now: Duration, interval: Duration) -> Bool {
        logs.withLock { logs in
            if let claimed = logs[log]?.claimed, now - claimed < interval { return false }
            logs[log] = (now, logs[log]?.last)
            return true
        }
    }

    package func share(_ poll: Poll, of log: UUID) {
        logs.withLock { if $0[log]?.last?.start ?? .zero <= poll.start { $0[log]?.last = poll } }
    }

    package func keep(only kept: Set<UUID>) { logs.withLock { $0 = $0.filter { kept.contains($0.key) } } }
}
