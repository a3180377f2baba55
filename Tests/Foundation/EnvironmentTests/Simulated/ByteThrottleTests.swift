import Environment
import Synchronization
import Testing

@Suite struct ByteThrottleTests {
    /// A clock that advances only by sleeping.
    private final class SleepClock: TimeSource {
        private let nanoseconds: Mutex<UInt64> = Mutex(10_000_000_000)

        var wallMicroseconds: Int64 { 0 }
        var monotonicNanoseconds: UInt64 { nanoseconds.withLock { $0 } }

        func sleep(for duration: Duration) async throws(CancellationError) {
            nanoseconds.withLock { $0 += UInt64(duration / .nanoseconds(1)) }
        }
    }

    private let time: SleepClock = SleepClock()

    @Test func burstyPacingAllowsABurstAndRefusesALongBacklog() async throws {
        let throttle: ByteThrottle = ByteThrottle(bytesPerSecond: 1_000, pacing: .bursty, time: time)
        #expect(throttle.limit(1 << 20) == 4 << 10)
        #expect(throttle.reserve(100) == .zero)
        #expect(throttle.reserve(1_000) == .seconds(1))
        #expect(throttle.reserve(4_000) == .seconds(5))
        #expect(throttle.reserve(1) == nil)
        #expect(throttle.reserve(0) == .zero)
        try await time.sleep(for: .seconds(10))
        #expect(throttle.reserve(1_000) == .milliseconds(900))
    }

    @Test func aRateOfZeroLimitsNothing() async throws {
        let throttle: ByteThrottle = ByteThrottle(bytesPerSecond: 0, pacing: .bursty, time: time)
        #expect(throttle.limit(1 << 20) == 1 << 20)
        try await throttle.acquire(1 << 30)
        #expect(throttle.acquiredByteCount == 1 << 30)
        #expect(time.monotonicNanoseconds == 10_000_000_000)
    }

    @Test func steadyPacingAccumulatesShortWaits() {
        let throttle: ByteThrottle = ByteThrottle(bytesPerSecond: 256, pacing: .steady, time: time)
        #expect(throttle.reserve(1) == .zero)
        #expect(throttle.reserve(1) == .nanoseconds(7_812_500))
    }

    @Test func sendFirstPacingDelaysOnlyLaterRequests() {
        let throttle: ByteThrottle = ByteThrottle(bytesPerSecond: 1_000, pacing: .sendFirst, time: time)
        #expect(throttle.reserve(1_000, sharedBy: 2) == .zero)
        #expect(throttle.reserve(1_000, sharedBy: 2) == .seconds(2))
    }

    @Test func debtOutlastsADeadline() async throws {
        let throttle: ByteThrottle = ByteThrottle(bytesPerSecond: 4_096, pacing: .bursty, time: time)
        throttle.charge(3 * 4_096)
        let isSettledEarly: Bool = try await throttle.settle(until: .seconds(11))
        #expect(!isSettledEarly)
        try await throttle.settle()
        #expect(time.monotonicNanoseconds > 12_800_000_000)
    }
}
