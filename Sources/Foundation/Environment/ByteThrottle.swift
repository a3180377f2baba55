import Synchronization

/// Limits the bytes per second of all its callers together, on any loop. A single caller gets the full rate.
///
/// Each reservation occupies the time that its bytes take at the rate, after the reservations before it.
package final class ByteThrottle: Sendable {
    package enum Pacing: Sendable {
        /// Waits until a reservation ends. Very short waits accumulate until they are worth a timer.
        case steady
        /// Waits until a reservation ends, but allows a burst after an idle period. Waits stay short: large requests are
        /// split, and a reservation that would start too late is refused.
        case bursty
        /// Waits only until a reservation starts, so the first request is not delayed.
        case sendFirst
    }

    private struct State {
        var bytesPerSecond: Int
        var reservedUntilNanoseconds: UInt64 = 0
        var acquiredByteCount: Int = 0
        /// The bytes that have been charged but not yet reserved.
        var debt: Int = 0
    }

    /// With `steady` pacing, waits up to this long are skipped.
    private static let skippedWaitNanoseconds: UInt64 = 5_000_000
    /// With `bursty` pacing, the size of a burst, as time at the full rate.
    private static let burstNanoseconds: UInt64 = 100_000_000
    /// With `bursty` pacing, how far in the future a reservation may start.
    private static let longestBacklogNanoseconds: UInt64 = 4_000_000_000
    /// The pause before a refused reservation is tried again.
    private static let retryDelay: Duration = .seconds(1)

    private let state: Mutex<State>
    private let pacing: Pacing
    private let time: any TimeSource

    /// - Parameter bytesPerSecond: 0 for no limit.
    package init(bytesPerSecond: Int, pacing: Pacing, time: any TimeSource) {
        self.state = Mutex(State(bytesPerSecond: max(0, bytesPerSecond)))
        self.pacing = pacing
        self.time = time
    }

    /// 0 for no limit. A change does not affect existing reservations.
    package var bytesPerSecond: Int {
        get { state.withLock { $0.bytesPerSecond } }
        set { state.withLock { $0.bytesPerSecond = max(0, newValue) } }
    }

    /// The number of bytes that `acquire` has allowed so far.
    package var acquiredByteCount: Int { state.withLock { $0.acquiredByteCount } }

    /// Changes the rate and discards the existing reservations.
    package func restart(bytesPerSecond: Int) {
        state.withLock { state in
            state.bytesPerSecond = max(0, bytesPerSecond)
            state.reservedUntilNanoseconds = 0
        }
    }

    /// Returns how many of the bytes to reserve at once. With `bursty` pacing, that is a quarter second of throughput.
    package func limit(_ byteCount: Int) -> Int {
        guard pacing == .bursty, case let rate = bytesPerSecond, rate > 0 else { return byteCount }
        return min(byteCount, max(4 << 10, rate / 4))
    }

    /// Reserves bytes and returns how long to wait, or nil if the reservation is refused.
    ///
    /// - Parameter shareCount: the number of nodes among which the rate is divided.
    package func reserve(_ byteCount: Int, sharedBy shareCount: Int = 1) -> Duration? {
        let now: UInt64 = time.monotonicNanoseconds
        let earliest: UInt64 = pacing == .bursty ? now - min(now, ByteThrottle.burstNanoseconds) : now
        let due: UInt64? = state.withLock { (state: inout State) -> UInt64? in
            guard state.bytesPerSecond > 0, byteCount > 0 else { return now }
            let start: UInt64 = max(state.reservedUntilNanoseconds, earliest)
            if pacing == .bursty, start > now &+ ByteThrottle.longestBacklogNanoseconds { return nil }
            let rate: Double = max(1, Double(state.bytesPerSecond) / Double(shareCount))
            state.reservedUntilNanoseconds = start &+ UInt64(min(Double(byteCount) / rate * 1e9, 3.6e12))
            return pacing == .sendFirst ? start : state.reservedUntilNanoseconds
        }
        guard let due else { return nil }
        let skipped: UInt64 = pacing == .steady ? ByteThrottle.skippedWaitNanoseconds : 0
        return due > now &+ skipped ? Duration.nanoseconds(Int64(clamping: due - now)) : Duration.zero
    }

    /// Returns when the rate allows the bytes.
    ///
    /// - Parameter shareCount: the number of nodes among which the rate is divided.
    package func acquire(_ byteCount: Int, sharedBy shareCount: Int = 1) async throws(CancellationError) {
        var remaining: Int = byteCount
        while remaining > 0 {
            if pacing == .bursty, Task.isCancelled { throw CancellationError() }
            let part: Int = limit(remaining)
            let wait: Duration? = reserve(part, sharedBy: shareCount)
            if wait != .zero { try await time.sleep(for: wait ?? ByteThrottle.retryDelay) }
            guard wait != nil else { continue }
            remaining -= part
            state.withLock { $0.acquiredByteCount &+= part }
        }
    }

    /// Records bytes that have already been processed. The next `settle` waits for them.
    ///
    /// All callers of `charge` and `settle` must run on one loop.
    package func charge(_ byteCount: Int) { state.withLock { $0.debt += byteCount } }

    /// Yields, then waits until the rate allows what has been charged. Returns false if the deadline comes first.
    ///
    /// - Parameter deadline: a time on the monotonic clock.
    @discardableResult
    package func settle(until deadline: Duration? = nil) async throws(CancellationError) -> Bool {
        await Task.yield()
        while deadline.map({ .nanoseconds(time.monotonicNanoseconds) < $0 }) ?? true {
            let debt: Int = state.withLock { $0.debt }
            if debt == 0 { return true }
            let part: Int = limit(debt)
            let wait: Duration? = reserve(part)
            if wait != nil { state.withLock { $0.debt -= part } }
            if wait != .zero { try await time.sleep(for: wait ?? ByteThrottle.retryDelay) }
            if wait != nil, part == debt { return true }
        }
        return false
    }
}
