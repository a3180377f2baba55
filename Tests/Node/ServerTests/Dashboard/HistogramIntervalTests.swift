import NodeMetrics
import Primitives
import Testing

@Suite struct HistogramIntervalTests {
    @Test func anIntervalHoldsOnlyTheValuesRecordedSinceTheEarlierCopy() {
        var before: LogHistogram = LogHistogram()
        before.record(3)
        before.record(1_000)
        var current: LogHistogram = before
        current.record(3, times: 2)
        var interval: LogHistogram = LogHistogram()
        interval.add(current, since: before)
        #expect(interval.count == 2)
        #expect(interval.maximum == 3)
    }
}
