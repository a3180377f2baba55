import Environment
import Glibc

/// The clocks of the system.
struct SystemTime: TimeSource {
    var wallMicroseconds: Int64 {
        var now = timespec()
        clock_gettime(CLOCK_REALTIME, &now)
        return Int64(now.tv_sec) &* 1_000_000 &+ Int64(now.tv_nsec) / 1_000
    }

    var monotonicNanoseconds: UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_MONOTONIC, &now)
        return UInt64(truncatingIfNeeded: now.tv_sec) &* 1_000_000_000 &+ UInt64(truncatingIfNeeded: now.tv_nsec)
    }

    /// Like `monotonicNanoseconds`, but much cheaper and up to a few milliseconds behind.
    static var coarseNanoseconds: UInt64 {
        var now = timespec()
        clock_gettime(CLOCK_MONOTONIC_COARSE, &now)
        return UInt64(truncatingIfNeeded: now.tv_sec) &* 1_000_000_000 &+ UInt64(truncatingIfNeeded: now.tv_nsec)
    }

    func secondsAheadOfUTC(whenShowing localSeconds: Int64) -> Int {
        var seconds = time_t(localSeconds)
        var parts = tm()
        guard gmtime_r(&seconds, &parts) != nil else { return 0 }
        // Let `mktime` determine daylight saving time. It sets the weekday only on success.
        parts.tm_isdst = -1
        parts.tm_wday = -1
        let utcSeconds: time_t = mktime(&parts)
        return parts.tm_wday < 0 ? 0 : Int(localSeconds) - Int(utcSeconds)
    }

    func sleep(for duration: Duration) async throws(CancellationError) {
        do {
            try await Task.sleep(nanoseconds: UInt64(duration.wholeNanoseconds))
        } catch {
            throw CancellationError()
        }
    }
}
