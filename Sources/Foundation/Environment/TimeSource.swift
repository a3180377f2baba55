/// Provides clocks and sleeping.
public protocol TimeSource: Sendable {
    /// Microseconds since 1970-01-01 UTC. May jump in either direction.
    var wallMicroseconds: Int64 { get }

    /// Nanoseconds since an arbitrary origin. Never decreases.
    var monotonicNanoseconds: UInt64 { get }

    /// Returns the local time zone's UTC offset in seconds at a local time.
    ///
    /// - Parameter shown: the local time, as seconds since 1970.
    func secondsAheadOfUTC(whenShowing shown: Int64) -> Int

    /// Returns after `duration`. Throws if the task is canceled.
    func sleep(for duration: Duration) async throws(CancellationError)
}

/// A source of random bits.
public protocol Entropy: Sendable {
    /// Returns 64 unpredictable bits. In a simulation, they are derived from the seed.
    func next() -> UInt64
}

extension TimeSource {
    /// Defaults to UTC.
    public func secondsAheadOfUTC(whenShowing shown: Int64) -> Int { 0 }

    /// Seconds since 1970-01-01 UTC, the unit of expiry and deletion times.
    @inlinable public var wallSeconds: Int64 { wallMicroseconds / 1_000_000 }
}
