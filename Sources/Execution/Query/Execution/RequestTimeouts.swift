package import Environment

/// The timeout for each kind of request.
package struct RequestTimeouts: Sendable, Equatable {
    /// Reads by partition key (`read_request_timeout`).
    package var read: Duration = .seconds(5)
    /// Range scans (`range_request_timeout`).
    package var range: Duration = .seconds(10)
    /// Writes (`write_request_timeout`).
    package var write: Duration = .seconds(2)
    /// Counter writes (`counter_write_request_timeout`).
    package var counterWrite: Duration = .seconds(5)
    /// How long a lightweight transaction retries under contention (`cas_contention_timeout`).
    package var contention: Duration = .milliseconds(1_800)
    /// TRUNCATE (`truncate_request_timeout`).
    package var truncate: Duration = .seconds(60)
    /// Everything else, such as schema changes (`request_timeout`).
    package var other: Duration = .seconds(10)

    package init() {}
}

/// The node-wide limits on statement execution.
package struct ExecutionLimits: Sendable {
    package var timeouts = RequestTimeouts()
    /// The size of the prepared statement cache (`prepared_statements_cache_size`), which is the same on all shards.
    package var statementCacheByteCount = 10 << 20

    package init() {}
}

/// The time at which a request times out.
package struct Deadline: Sendable {
    /// The deadline on the monotonic clock.
    package let nanoseconds: UInt64
    private let isRequested: Bool

    /// - Parameter requested: the value of USING TIMEOUT, which replaces `limit`.
    package init(_ limit: Duration, requested: Duration? = nil, _ time: any TimeSource) {
        self.nanoseconds = time.monotonicNanoseconds &+ (requested ?? limit).clampedNanoseconds
        self.isRequested = requested != nil
    }

    /// The remaining time if the deadline comes from USING TIMEOUT, otherwise nil.
    func requestedRemaining(_ time: any TimeSource) -> Duration? { isRequested ? remaining(time) : nil }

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
}

extension Duration {
    /// The duration in nanoseconds: 0 if negative, and capped so that adding it to the clock cannot overflow.
    package var clampedNanoseconds: UInt64 {
        let (seconds, attoseconds) = components
        if seconds < 0 || attoseconds < 0 { return 0 }
        let (product, overflows) = UInt64(seconds).multipliedReportingOverflow(by: 1_000_000_000)
        return overflows ? .max / 2 : min(.max / 2, product &+ UInt64(attoseconds) / 1_000_000_000)
    }
}

/// A write was not acknowledged in time; it may still become durable.
struct WriteTimedOut: Error {}
