/// The time at which a request times out.
///
/// A request takes it on arrival and carries it through every queue. Work that can outlive the error to its client
/// asks `forbidsStart` after its last wait, just before the step that cannot be undone.
package struct Deadline: Sendable {
    /// The deadline on the monotonic clock.
    package let nanoseconds: UInt64
    private let isRequested: Bool

    /// - Parameter requested: the value of USING TIMEOUT, which replaces `limit`.
    package init(_ limit: Duration, requested: Duration? = nil, _ time: any TimeSource) {
        self.nanoseconds = time.monotonicNanoseconds &+ (requested ?? limit).clampedNanoseconds
        self.isRequested = requested != nil
    }

    /// - Parameter startNanoseconds: the monotonic time from which `limit` counts.
    package init(_ limit: Duration, after startNanoseconds: UInt64) {
        self.nanoseconds = startNanoseconds &+ limit.clampedNanoseconds
        self.isRequested = false
    }

    /// The remaining time if the deadline comes from USING TIMEOUT, otherwise nil.
    package func requestedRemaining(_ time: any TimeSource) -> Duration? { isRequested ? remaining(time) : nil }

    /// The remaining time, or zero if the deadline has passed.
    package func remaining(_ time: any TimeSource) -> Duration {
        let now: UInt64 = time.monotonicNanoseconds
        return now >= nanoseconds ? .zero : .nanoseconds(Int64(clamping: nanoseconds - now))
    }

    /// The remaining milliseconds, for internode messages. Rounded up, so zero means that the deadline has passed.
    package func remainingMilliseconds(_ time: any TimeSource) -> UInt32 {
        let now: UInt64 = time.monotonicNanoseconds
        guard now < nanoseconds else { return 0 }
        return UInt32(clamping: (nanoseconds - now - 1) / 1_000_000 + 1)
    }

    package func hasPassed(_ time: any TimeSource) -> Bool { time.monotonicNanoseconds >= nanoseconds }

    /// Whether it is too late to change anything. The client may have got an error, and acted on it.
    package func forbidsStart(_ time: any TimeSource) -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.startAfterDeadline) { return false }
        #endif
        return hasPassed(time)
    }

    /// Returns the earlier of two deadlines.
    package func limited(by other: Deadline?) -> Deadline {
        guard let other, other.nanoseconds < nanoseconds else { return self }
        return other
    }
}

extension Duration {
    /// The duration in nanoseconds: 0 if negative, and capped so that adding it to the clock cannot overflow.
    package var clampedNanoseconds: UInt64 {
        // Up to 18 seconds, this needs no division of 128 bits.
        if let short = UInt64(exactly: self.attoseconds) { return short / 1_000_000_000 }
        let (seconds, attoseconds) = components
        if seconds < 0 || attoseconds < 0 { return 0 }
        let (product, overflows) = UInt64(seconds).multipliedReportingOverflow(by: 1_000_000_000)
        return overflows ? .max / 2 : min(.max / 2, product &+ UInt64(attoseconds) / 1_000_000_000)
    }
}
