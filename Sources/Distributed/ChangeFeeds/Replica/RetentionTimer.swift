/// Measures the retention period in elapsed time. The `ChangeClock` never goes back, so after following a wrong clock
/// it can be years ahead, and its times say nothing about the age of changes. A pure value.
///
///     a time is seen ─ retention ─▶ it is closed ─ retention ─▶ it has expired
struct RetentionTimer {
    /// The caller must close this time, so that no further change is stored at or before it.
    private(set) var closed: Int64 = 0
    private(set) var expired: Int64 = 0
    private var seen: Int64 = 0
    private var retention: Duration = .zero
    private var nextStep: Duration = .zero

    /// - Parameter uptime: the monotonic clock.
    mutating func observe(_ time: Int64, uptime: Duration, retention: Duration) {
        if retention != self.retention { self = RetentionTimer() }
        guard uptime >= nextStep else { return }
        (expired, closed, seen) = (closed, seen, time)
        (self.retention, nextStep) = (retention, uptime + retention)
    }
}
