package import DataModel
package import Environment
import Primitives

/// Per-partition locks for read-modify-write requests. Waiters are admitted oldest first.
///
/// Confined to one shard's loop. Plain writes take no lock, because they do not depend on a read.
package final class PartitionLocks {
    /// A request that waits for the lock or for its timeout.
    ///
    /// `Sendable` is unchecked because it is used only on the loop of its locks.
    private final class LockWaiter: @unchecked Sendable {
        var since: Int64 = .max
        var continuation: UnsafeContinuation<Bool, Never>?
        var timer: (any LoopTimer)?

        func end(_ hasEntered: Bool) {
            timer?.cancel()
            timer = nil
            let waiting = continuation
            continuation = nil
            waiting?.resume(returning: hasEntered)
        }
    }

    private var waiting: [Token: [LockWaiter]] = [:]

    package init() {}

    /// Acquires the lock, waiting at most `limit`. Returns false on timeout.
    ///
    /// - Parameter since: when the request started. It keeps a transaction from going to the back of each of its
    ///   queues.
    package func enter(_ token: Token, since: Int64 = .max, within limit: Duration, on loop: any Loop) async -> Bool {
        loop.mustBeCurrent()
        if enterIfFree(token) { return true }
        let waiter = LockWaiter()
        waiter.since = since
        return await withUnsafeContinuation { continuation in
            waiter.continuation = continuation
            waiter.timer = loop.schedule(after: limit) { waiter.end(false) }
            let earlier: Int? = waiting[token]?.lastIndex { $0.since <= since }
            waiting[token]?.insert(waiter, at: earlier.map { $0 + 1 } ?? 0)
        }
    }

    func enterIfFree(_ token: Token) -> Bool {
        guard waiting[token] == nil else { return false }
        waiting[token] = []
        return true
    }

    func isHeld(_ token: Token) -> Bool { waiting[token] != nil }

    /// Releases the lock and passes it to the next waiter that has not timed out.
    package func leave(_ token: Token) {
        invariant(isHeld(token), "a partition lock is released by its holder")
        guard var queue = waiting.removeValue(forKey: token) else { return }
        while !queue.isEmpty {
            let next: LockWaiter = queue.removeFirst()
            guard next.continuation != nil else { continue }
            waiting[token] = queue
            next.end(true)
            return
        }
    }
}
