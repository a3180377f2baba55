package import Primitives

/// A day of one node's samples and events, in bounded space. A pure value.
///
/// Every sample is added to each tier. An interval in which the node did not run has no sample, which distinguishes an
/// outage from idleness. Tiers are bounded by count and not by age, so a clock jump deletes nothing.
package struct MetricHistory: Sendable, Equatable {
    package struct Tier: Sendable {
        package let stepSeconds: UInt64
        package let spanSeconds: UInt64

        /// Includes the interval that is still being filled.
        var capacity: Int { Int(spanSeconds / stepSeconds) + 1 }
    }

    package static let sampleSeconds: UInt64 = 5
    package static let spanSeconds: UInt64 = 86_400
    package static let tiers: [Tier] = [
        Tier(stepSeconds: sampleSeconds, spanSeconds: 900), Tier(stepSeconds: 30, spanSeconds: 7_200),
        Tier(stepSeconds: 300, spanSeconds: spanSeconds),
    ]
    /// The limit applies per kind, so that a schema migration does not displace node failures.
    static let eventLimit: Int = 100
    private static let version: UInt8 = 1

    /// By tier, in the order of recording.
    private var series: [[MetricSample]] = MetricHistory.tiers.map { _ in [] }
    package private(set) var events: [HistoryEvent] = []
    /// The newest sample, not merged with one recorded for the same interval before the clock was set back.
    package private(set) var latest: MetricSample?

    package init() {}

    /// Decodes the body of the history file (docs/formats/history.md).
    package init(bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        guard try reader.readUInt8() == Self.version else {
            throw .invalid(offset: 0, what: "an unknown version of the metric history")
        }
        for (index, tier) in Self.tiers.enumerated() {
            series[index] = Array(try MetricSample.readList(from: &reader).suffix(tier.capacity))
        }
        latest = series[0].last
        for event in try HistoryEvent.readList(from: &reader) { add(event) }
    }

    package var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.write(Self.version)
        for samples in series { MetricSample.write(samples, to: &writer) }
        HistoryEvent.write(events, to: &writer)
        return writer.array()
    }

    package mutating func add(_ sample: MetricSample) {
        for (index, tier) in Self.tiers.enumerated() {
            var aligned: MetricSample = sample
            aligned.seconds -= sample.seconds % tier.stepSeconds
            if index == 0 { latest = aligned }
            // Usually the newest interval, but a clock that was set back passes through earlier ones again.
            if let sampleIndex: Int = series[index].lastIndex(where: { $0.seconds == aligned.seconds }) {
                aligned.add(series[index].remove(at: sampleIndex))
            }
            if series[index].count == tier.capacity { series[index].removeFirst() }
            series[index].append(aligned)
        }
    }

    package mutating func add(_ event: HistoryEvent) {
        if events.count(where: { $0.kind == event.kind }) == Self.eventLimit,
            let oldest: Int = events.firstIndex(where: { $0.kind == event.kind })
        {
            events.remove(at: oldest)
        }
        events.append(event)
    }

    /// Returns the samples of the tier with this step, from the one that contains `since`; none for an unknown step.
    package func samples(stepSeconds: UInt64, since: UInt64) -> [MetricSample] {
        guard let index: Int = Self.tiers.firstIndex(where: { $0.stepSeconds == stepSeconds }) else { return [] }
        // After the clock is set back, earlier samples are in the future. They reappear if it is corrected.
        let end: UInt64 = series[index].last?.seconds ?? 0
        return series[index].filter { $0.seconds >= since - since % stepSeconds && $0.seconds <= end }
            .sorted { $0.seconds < $1.seconds }
    }
}
