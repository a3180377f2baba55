import Histogram
import Primitives
import Testing

@testable import LoadGeneration

@Suite struct HistogramSummaryTests {
    @Test(arguments: [0, 1, 2, 1_000]) func itSaysWhatTheHistogramSaysOneByOne(count: Int) {
        var random = SeededGenerator(seed: UInt64(count))
        var histogram = Histogram<UInt64>(highestTrackableValue: LoadCounts.longestNanoseconds)
        for _ in 0..<count { histogram.record(1 + random.next() >> UInt64(30 + random.below(30))) }
        let percentiles: [Double] = [50, 90, 99, 99.9, 100]
        let summary = histogram.summary(at: percentiles)
        #expect(summary.values == percentiles.map(histogram.valueAtPercentile))
        #expect(summary.mean == histogram.mean)
    }
}
