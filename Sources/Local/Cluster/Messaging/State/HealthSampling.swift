import Environment

/// When one loop reports to `PeerHealth` and reads from it.
struct HealthSampling {
    /// Runs while the loop has timed requests, so that an idle loop sleeps.
    var timer: (any LoopTimer)?
    /// When the loop last resumed after a pause. No wait counts from earlier, because responses may have been ready.
    var resumedNanoseconds: UInt64 = 0
    /// When the conditions on the links are next refreshed.
    var refreshNanoseconds: UInt64 = 0
    /// Whether a timed request other than a probe has begun since the last report.
    var hasTraffic = false

    static var intervalNanoseconds: UInt64 { 50_000_000 }
}
