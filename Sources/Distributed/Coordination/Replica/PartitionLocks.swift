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
        var guest: RoundGuest?
        var continuation: UnsafeContinuation<Bool, Never>?
        var timer: (any LoopTimer)?

        func end(_ hasEntered: Bool) {
            timer?.cancel()
            (timer, guest) = (nil, nil)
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
        await enter(token, since: since, guest: nil, within: limit, on: loop)
    }

    /// Also returns false if the holder takes `guest` out of the queue.
    func enter(_ token: Token, since: Int64, guest: RoundGuest?, within limit: Duration, on loop: any Loop) async
        -> Bool
    {
        loop.mustBeCurrent()
        if enterIfFree(token) { return true }
        let waiter = LockWaiter()
        (waiter.since, waiter.guest) = (since, guest)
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

    /// Removes the oldest waiters that can share the holder's round.
    func takeGuests(of token: Token, limit: Int, where canShare: (RoundGuest) -> Bool) -> [RoundGuest] {
        guard let queue = waiting[token], !queue.isEmpty else { return [] }
        var guests: [RoundGuest] = []
        for waiter in queue where guests.count < limit {
            guard let guest = waiter.guest, canShare(guest) else { continue }
            guest.isTaken = true
            guests.append(guest)
            waiter.end(false)
        }
        waiting[token] = queue.filter { $0.continuation != nil }
        return guests
    }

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
