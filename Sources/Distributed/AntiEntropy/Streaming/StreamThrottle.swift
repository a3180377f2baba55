/// Limits the send rate with a token bucket that may be overdrawn briefly.
///
/// Confined to one loop. A sender calls `pay` first, and then waits for the returned duration.
package struct StreamThrottle: Sendable {
    /// 0 for no limit.
    package var bytesPerSecond: Int
    /// When the bytes reserved so far will have been sent at the rate.
    private var paidUntilNanoseconds: UInt64 = 0

    /// The burst that is allowed after an idle period, as time at the full rate.
    private static let burstNanoseconds: UInt64 = 100_000_000
    /// The maximum wait. A request that would wait longer is rejected and retried.
    private static let longestWaitNanoseconds: UInt64 = 4_000_000_000

    package init(bytesPerSecond: Int) {
        self.bytesPerSecond = max(0, bytesPerSecond)
    }

    /// Caps a response size at a quarter second of throughput, so that its wait is short.
    package func limit(_ byteCount: Int) -> Int {
        bytesPerSecond == 0 ? byteCount : min(byteCount, max(4 << 10, bytesPerSecond / 4))
    }

    /// Reserves bytes and returns how long to wait. Returns nil, and reserves nothing, if the wait would be too long.
    package mutating func pay(_ byteCount: Int, now: UInt64) -> Duration? {
        guard bytesPerSecond > 0, byteCount > 0 else { return .zero }
        let earliest: UInt64 = now > StreamThrottle.burstNanoseconds ? now - StreamThrottle.burstNanoseconds : 0
        let start: UInt64 = max(paidUntilNanoseconds, earliest)
        guard start <= now || start - now <= StreamThrottle.longestWaitNanoseconds else { return nil }
        let cost: Double = Double(byteCount) / Double(bytesPerSecond) * 1e9
        paidUntilNanoseconds = start &+ UInt64(min(cost, 3.6e12))
        return paidUntilNanoseconds > now ? .nanoseconds(Int64(clamping: paidUntilNanoseconds - now)) : .zero
    }
}
