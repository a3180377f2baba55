import Primitives
import RingChanges
import Testing

@testable import AdminService
@testable import NodeMetrics

@Suite struct MetricHistoryTests {
    private func sample(_ seconds: UInt64, _ value: UInt64 = 1) -> MetricSample {
        var sample = MetricSample(seconds: seconds)
        for metric in [HistoryMetric.reads, .readLatency, .freeDisk] { sample[metric] = value }
        return sample
    }

    private func event(_ seconds: UInt64, _ kind: HistoryEvent.Kind) -> HistoryEvent {
        HistoryEvent(seconds: seconds, kind: kind, subject: "n", text: "é")
    }

    @Test func coarseSamplesAddCountsAndKeepTheWorstGauge() throws {
        var history = MetricHistory()
        for each in [sample(302, 5), sample(307, 9), sample(312, 2), sample(317, 4)] { history.add(each) }
        let coarse = try #require(history.samples(stepSeconds: 300, since: 310).first)
        #expect([coarse[.reads], coarse[.readLatency], coarse[.freeDisk], coarse[.memory]] == [20, 9, 2, nil])
        #expect(history.samples(stepSeconds: 5, since: 310).map(\.seconds) == [310, 315])
    }

    @Test func keepsADayAndNoMore() {
        var history = MetricHistory()
        for index in UInt64(0)...576 { history.add(sample(index * 300)) }
        #expect(history.samples(stepSeconds: 300, since: 0).first?.seconds == 86_400)
        #expect(history.samples(stepSeconds: 5, since: 0).count == 181)
    }

    @Test func staysOrderedWhenTheClockIsSetBack() {
        var history = MetricHistory()
        for each in [sample(100), sample(9_000_000), sample(110)] { history.add(each) }
        #expect(history.samples(stepSeconds: 5, since: 0).map(\.seconds) == [100, 110])
    }

    @Test func survivesAClockThatIsBrieflyBehind() throws {
        var history = MetricHistory()
        for each in [sample(90_000), sample(90_300), sample(90_600), sample(0)] { history.add(each) }
        history = try MetricHistory(bytes: history.bytes)
        history.add(sample(90_600))
        for tier in MetricHistory.tiers {
            let samples: [MetricSample] = history.samples(stepSeconds: tier.stepSeconds, since: 0)
            #expect(samples.map(\.seconds) == [0, 90_000, 90_300, 90_600])
        }
    }

    @Test func anIntervalThatTheClockRepeatsKeepsItsCounts() {
        var history = MetricHistory()
        for each in [sample(10, 500), sample(300, 20), sample(295), sample(300)] { history.add(each) }
        #expect(history.samples(stepSeconds: 300, since: 0).map { $0[.reads] } == [501, 21])
        #expect(history.latest == sample(300))
    }

    @Test func schemaChangesDoNotDisplaceFailures() {
        var history = MetricHistory()
        history.add(event(0, .down))
        for seconds in UInt64(1)...101 { history.add(event(seconds, .schema)) }
        #expect(history.events.count == 101)
        #expect(history.events.prefix(2) == [event(0, .down), event(2, .schema)])
    }

    @Test func decodesWhatItEncodesAndRefusesTruncationsAndOtherVersions() throws {
        var history = MetricHistory()
        for each in [sample(5, 0), sample(10, 1 << 50)] { history.add(each) }
        history.add(event(7, .ring))
        let bytes: [UInt8] = history.bytes
        #expect(try MetricHistory(bytes: bytes) == history)
        for count in bytes.indices {
            #expect(throws: DecodingError.self) { try MetricHistory(bytes: Array(bytes.prefix(count))) }
        }
        #expect(throws: DecodingError.self) { try MetricHistory(bytes: [2] + bytes.dropFirst()) }
    }

    @Test func readsTheDocumentedFormatAndSkipsLaterAdditions() throws {
        let values: [UInt8] = Array(1...40)
        let events: [UInt8] = [0, 2, 9, 200, 0, 0, 9, 3, 1, 0x6E, 2, 0xC3, 0xA9]
        let parts: [[UInt8]] = [[1, 0, 1, 5, 40], values, [0, 0, 0, 0], events]
        let history = try MetricHistory(bytes: Array(parts.joined()))
        #expect(history.latest?[.reads] == 1)
        #expect(history.latest?[.repairCoverage] == 17)
        #expect(history.events == [event(9, .down)])
    }

    @Test(arguments: [UInt64(10), 900]) func aBurstOfChangesIsListedOnce(secondObservation: UInt64) {
        let records = [("a", event(10, .schema)), ("b", event(secondObservation, .schema))]
        let merged = ObservedEvent.merge(records.flatMap { [$0, $0, $0] })
        #expect(merged.map(\.observers) == [["a", "b"], ["a", "b"], ["a", "b"]])
    }

    @Test func mergesObservationsOfOneEventButNotRepetitions() {
        let merged = ObservedEvent.merge([
            ("a", event(10, .down)), ("b", event(8, .down)), ("a", event(20, .down)), ("b", event(90, .down)),
            ("a", event(100, .schema)), ("b", event(900, .schema)),
        ])
        #expect(merged.map(\.event.seconds) == [8, 20, 90, 100])
        #expect(merged.map(\.observers) == [["b", "a"], ["a"], ["b"], ["a", "b"]])
    }
}
