/// A FIFO queue of throttled writes, with a token bucket that limits the admitted bytes.
///
/// A pure value: the time and the rate are arguments. New writes never overtake queued ones.
package struct ThrottledWriteQueue<Waiter> {
    private struct Entry {
        let waiter: Waiter
        let byteCount: Int
        let deadlineNanoseconds: UInt64
    }

    private var entries: [Entry] = []
    /// The bytes that may be admitted now. Negative after a write that exceeded the remainder.
    private var allowance: Double = 0
    private var refilledNanoseconds: UInt64 = 0

    /// The burst size, as seconds of unused rate.
    private static var burstSeconds: Double { 0.01 }

    package init() {}

    package var count: Int { entries.count }

    /// Returns whether a new write is admitted, and charges it if so.
    package mutating func admits(_ byteCount: Int, bytesPerSecond: Double, now: UInt64) -> Bool {
        guard entries.isEmpty else { return false }
        refill(bytesPerSecond, now)
        guard allowance > 0 else { return false }
        allowance -= Double(byteCount)
        return true
    }

    package mutating func add(_ waiter: Waiter, byteCount: Int, deadlineNanoseconds: UInt64) {
        entries.append(Entry(waiter: waiter, byteCount: byteCount, deadlineNanoseconds: deadlineNanoseconds))
    }

    /// Dequeues the writes that are admitted, followed by those whose deadline has passed.
    ///
    /// - Parameter bytesPerSecond: nil to admit all.
    package mutating func dequeueReady(bytesPerSecond: Double?, now: UInt64) -> [(waiter: Waiter, hasTurn: Bool)] {
        if let bytesPerSecond { refill(bytesPerSecond, now) } else { allowance = 0 }
        var ready: [(waiter: Waiter, hasTurn: Bool)] = []
        for entry in entries {
            let hasTurn: Bool = bytesPerSecond == nil || allowance > 0
            guard hasTurn || entry.deadlineNanoseconds <= now else { break }
            if allowance > 0 { allowance -= Double(entry.byteCount) }
            ready.append((entry.waiter, hasTurn))
        }
        entries.removeFirst(ready.count)
        return ready
    }

    private mutating func refill(_ bytesPerSecond: Double, _ now: UInt64) {
        let earned: Double = bytesPerSecond * Double(now &- refilledNanoseconds) / 1e9
        allowance = min(allowance + earned, bytesPerSecond * ThrottledWriteQueue.burstSeconds)
        refilledNanoseconds = now
    }
}
