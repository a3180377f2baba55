/// Estimates from heartbeat arrivals how likely it is that a node has failed (Hayashibara et al., "The φ accrual
/// failure detector").
///
/// It provides two measures. *Phi* compares the current silence with the mean heartbeat interval; 8 means that such a
/// silence has a probability of 10^-8. *Age* is the time since the newest known heartbeat was created. A heartbeat
/// carries its creation time on the sender's clock, and the fastest heartbeats of the last minute give the offset
/// between the two clocks. A heartbeat relayed over several hops therefore does not make a dead node look recently
/// alive, and the age bounds the detection time at any cluster size.
///
/// A pure value: it reads no clock. Times are nanoseconds of the caller's monotonic clock.
package struct PhiAccrualDetector: Sendable {
    /// The number of intervals in the sample window.
    package static let windowCount = 1_000
    /// The assumed first interval. Longer intervals are not typical of a live node and are not sampled.
    package static let initialIntervalNanoseconds: UInt64 = 2_000_000_000
    /// The floor for the mean interval. Direct and relayed heartbeats together can arrive more often, but that must not
    /// make the detector convict a node sooner.
    private static let shortestMeanNanoseconds: Double = 500_000_000
    /// 1 / ln 10, which converts a natural logarithm to base 10.
    package static let scale: Double = 0.434_294_481_903_251_8
    /// The length of a period over which the clock offset is measured.
    private static let periodNanoseconds: UInt64 = 30_000_000_000

    private var intervals: [UInt64] = [PhiAccrualDetector.initialIntervalNanoseconds]
    private var nextIndex = 0
    private var sum: UInt64 = PhiAccrualDetector.initialIntervalNanoseconds
    package private(set) var lastArrivalNanoseconds: UInt64
    /// The newest heartbeat, in milliseconds of the sender's clock.
    package private(set) var newestHeartbeatMilliseconds: UInt64
    /// The smallest offset between the local clock and the sender's, in the current and in the previous period.
    private var clockOffset: Int64
    private var previousClockOffset: Int64
    private var periodStart: UInt64

    package init(beat: UInt64, at now: UInt64) {
        self.lastArrivalNanoseconds = now
        self.newestHeartbeatMilliseconds = beat
        self.clockOffset = PhiAccrualDetector.clockOffset(beat, now)
        self.previousClockOffset = clockOffset
        self.periodStart = now
    }

    /// Records a heartbeat. One that is not newer than the newest is ignored.
    package mutating func arrived(beat: UInt64, at now: UInt64) {
        guard beat > newestHeartbeatMilliseconds, now >= lastArrivalNanoseconds else { return }
        let interval: UInt64 = now - lastArrivalNanoseconds
        if interval <= PhiAccrualDetector.initialIntervalNanoseconds { addSample(interval) }
        lastArrivalNanoseconds = now
        newestHeartbeatMilliseconds = beat
        if now - periodStart >= PhiAccrualDetector.periodNanoseconds {
            periodStart = now
            previousClockOffset = clockOffset
            clockOffset = PhiAccrualDetector.clockOffset(beat, now)
        } else {
            clockOffset = min(clockOffset, PhiAccrualDetector.clockOffset(beat, now))
        }
    }

    package var meanIntervalNanoseconds: Double {
        Double(sum) / Double(intervals.count)
    }

    /// Returns phi. The probability of the current silence is 10^-phi.
    package func phi(at now: UInt64) -> Double {
        guard now > lastArrivalNanoseconds else { return 0 }
        return Double(now - lastArrivalNanoseconds)
            / max(PhiAccrualDetector.shortestMeanNanoseconds, meanIntervalNanoseconds)
            * PhiAccrualDetector.scale
    }

    /// Returns the time since the newest known heartbeat was created.
    package func ageNanoseconds(at now: UInt64) -> UInt64 {
        let age: Int64 =
            PhiAccrualDetector.clockOffset(newestHeartbeatMilliseconds, now) &- min(clockOffset, previousClockOffset)
        return age > 0 ? UInt64(age) : 0
    }

    private mutating func addSample(_ interval: UInt64) {
        if intervals.count < PhiAccrualDetector.windowCount {
            intervals.append(interval)
            sum += interval
            return
        }
        sum = sum - intervals[nextIndex] + interval
        intervals[nextIndex] = interval
        nextIndex = (nextIndex + 1) % PhiAccrualDetector.windowCount
    }

    private static func clockOffset(_ beat: UInt64, _ now: UInt64) -> Int64 {
        Int64(truncatingIfNeeded: now) &- Int64(truncatingIfNeeded: beat) &* 1_000_000
    }
}
