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
        var guest: AnyObject?
        /// Nil once it has ended.
        var completion: ((Bool) -> Void)?
        var timer: (any LoopTimer)?

        func end(_ hasEntered: Bool) {
            timer?.cancel()
            (timer, guest) = (nil, nil)
            completion.take()?(hasEntered)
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
        return await withUnsafeContinuation { continuation in
            addWaiter(token, since: since, nil, within: limit, on: loop) { continuation.resume(returning: $0) }
        }
    }

    /// Waits for a lock that is held. The completion runs as a job of its own, and not inside the holder's `leave`.
    ///
    /// - Parameter completion: receives false on timeout, or if the holder takes `guest` out of the queue.
    package func queue(
        for token: Token, since: Int64 = .max, as guest: AnyObject? = nil, within limit: Duration, on loop: any Loop,
        _ completion: @escaping @Sendable (Bool) -> Void
    ) {
        addWaiter(token, since: since, guest, within: limit, on: loop) { hasEntered in
            loop.execute { completion(hasEntered) }
        }
    }

    private func addWaiter(
        _ token: Token, since: Int64, _ guest: AnyObject?, within limit: Duration, on loop: any Loop,
        _ completion: @escaping (Bool) -> Void
    ) {
        invariant(isHeld(token), "a request waits only for a lock that is held")
        let waiter = LockWaiter()
        (waiter.since, waiter.guest, waiter.completion) = (since, guest, completion)
        waiter.timer = loop.schedule(after: limit) { waiter.end(false) }
        let earlier: Int? = waiting[token]?.lastIndex { $0.since <= since }
        waiting[token]?.insert(waiter, at: earlier.map { $0 + 1 } ?? 0)
    }

    package func enterIfFree(_ token: Token) -> Bool {
        guard let queue = waiting.updateValue([], forKey: token) else { return true }
        waiting[token] = queue
        return false
    }

    package func isHeld(_ token: Token) -> Bool { !waiting.isEmpty && waiting[token] != nil }

    /// Removes the oldest waiters that the holder can serve along with its own request.
    package func takeGuests<Guest: AnyObject>(of token: Token, limit: Int, where canShare: (Guest) -> Bool) -> [Guest] {
        guard let queue = waiting[token], !queue.isEmpty else { return [] }
        var guests: [Guest] = []
        for waiter in queue where guests.count < limit {
            guard let guest = waiter.guest as? Guest, canShare(guest) else { continue }
            guests.append(guest)
            waiter.end(false)
        }
        waiting[token] = queue.filter { $0.completion != nil }
        return guests
    }

    /// Releases the lock and passes it to the next waiter that has not timed out.
    package func leave(_ token: Token) {
        invariant(isHeld(token), "a partition lock is released by its holder")
        guard var queue = waiting.removeValue(forKey: token) else { return }
        while !queue.isEmpty {
            let next: LockWaiter = queue.removeFirst()
            guard next.completion != nil else { continue }
            waiting[token] = queue
            next.end(true)
            return
        }
    }
}
