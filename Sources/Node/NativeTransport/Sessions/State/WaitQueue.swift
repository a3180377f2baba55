/// A FIFO queue of requests that absorbs bursts, and stays short under sustained overload (docs/decisions/admission.md).
///
/// A pure value. All times are monotonic nanoseconds, and its thresholds are fractions of the requests' timeout.
package struct WaitQueue<Entry> {
    private var entries: ContiguousArray<(arrived: UInt64, entry: Entry)?> = []
    private var head: Int = 0
    /// The number of entries that have started in the current window and in the one before. A timeout has 20 windows.
    private var started: (windowStart: UInt64, current: Int, previous: Int) = (0, 0, 0)
    private var overloadedUntil: UInt64 = 0
    /// Whether overload begins only when a request has timed out, instead of when one is expected to.
    private let isPatient: Bool

    package init(isPatient: Bool) {
        self.isPatient = isPatient
    }

    package var count: Int { entries.count - head }

    package var isEmpty: Bool { head == entries.count }

    var first: Entry? { isEmpty ? nil : entries[head]?.entry }

    /// Whether the last request would time out at the current rate. Without progress, the cause may be a short stall.
    private var wouldTimeOut: Bool { started.previous >= 4 && count > 16 * started.previous }

    /// Returns whether another request may wait.
    package mutating func accepts(at now: UInt64, timeout: UInt64) -> Bool {
        if isEmpty { return true }
        advance(to: now, timeout: timeout)
        if now < overloadedUntil {
            if count < started.previous { return true }
        } else {
            let wait: UInt64 = longestWait(at: now)
            if isPatient || wait <= (wouldTimeOut ? timeout / 10 : timeout / 5 * 2) { return true }
        }
        overloadedUntil = now + timeout / 5
        return false
    }

    package mutating func append(_ entry: Entry, at now: UInt64) { entries.append((now, entry)) }

    /// Removes the oldest request in order to run it.
    package mutating func start(at now: UInt64, timeout: UInt64) -> Entry? {
        advance(to: now, timeout: timeout)
        started.current += 1
        return popFirst()
    }

    /// Removes the oldest request if it has waited too long to be worth running.
    package mutating func popExpired(at now: UInt64, timeout: UInt64) -> Entry? {
        guard longestWait(at: now) > (now < overloadedUntil && wouldTimeOut ? timeout / 5 : timeout) else { return nil }
        if isPatient { overloadedUntil = now + timeout / 5 }
        return popFirst()
    }

    private func longestWait(at now: UInt64) -> UInt64 { isEmpty ? 0 : now - min(now, entries[head]?.arrived ?? now) }

    private mutating func advance(to now: UInt64, timeout: UInt64) {
        let elapsed: UInt64 = now - min(now, started.windowStart)
        if elapsed >= timeout / 20 { started = (now, 0, elapsed < timeout / 10 ? started.current : 0) }
    }

    private mutating func popFirst() -> Entry? {
        if isEmpty { return nil }
        let first: Entry? = entries[head].take()?.entry
        head += 1
        if isEmpty {
            entries.removeAll(keepingCapacity: entries.capacity <= 64)
            head = 0
        } else if head > max(64, count) {
            entries.removeFirst(head)
            head = 0
        }
        return first
    }
}
