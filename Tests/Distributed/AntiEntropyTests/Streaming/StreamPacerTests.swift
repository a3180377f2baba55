import Primitives
import Testing

@testable import AntiEntropy

@Suite struct StreamPacerTests {
    /// Returns the rates of half a minute, for a least rate of 100.
    private func rates(requestCount: UInt64 = 100, milliseconds: (_ rate: Int) -> UInt64) -> [Int] {
        var (latencies, rate) = (LogHistogram(), 100)
        var pacer = StreamPacer(leastRate: 100, latencies: latencies)
        return (1...120).map { tick in
            latencies.record(milliseconds(rate) * 1_000_000, times: requestCount)
            rate = pacer.nextRate(
                latencies: latencies, sentByteCount: min(rate, 50_000) / 4, wallMilliseconds: Int64(tick * 250))
            return rate
        }
    }

    @Test func anIdleNodeHasNoLimit() { #expect(rates(requestCount: 1) { _ in 1 }.allSatisfy { $0 == 0 }) }

    @Test func theRateStaysNearWhatTheClientsTolerate() {
        #expect(rates { $0 > 2_000 ? 20 : 2 }[90..<115].allSatisfy { (1_400...2_600).contains($0) })
    }

    @Test func latencyThatStreamsDoNotCauseDoesNotSlowThem() { #expect(rates { _ in 50 }[100] >= 50_000) }

    @Test func theRateNeverFallsBelowTheLeast() { #expect(rates { $0 > 100 ? 90 : 1 }.min() == 100) }
}
