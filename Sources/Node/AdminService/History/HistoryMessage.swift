import Cluster
import NodeMetrics
import Primitives

/// The body of the verb `metricHistory` (docs/formats/history.md). Bytes after the known fields are ignored.
enum HistoryMessage: Sendable {
    /// The sender's newest sample, for a node that mirrors its history.
    case sample(MetricSample)
    case query(HistoryQuery)

    init(bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        switch try reader.readUInt8() {
        case 1: self = .sample(try MetricSample(from: &reader))
        case 2:
            let node: NodeID = NodeID(UUID(high: try reader.readUInt64(), low: try reader.readUInt64()))
            self = .query(
                HistoryQuery(
                    node: node, stepSeconds: try reader.readUnsignedVint(), sinceSeconds: try reader.readUnsignedVint())
            )
        default: throw .invalid(offset: 0, what: "an unknown kind of metric history message")
        }
    }

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        switch self {
        case .sample(let sample):
            writer.write(UInt8(1))
            sample.write(to: &writer)
        case .query(let query):
            writer.write(UInt8(2))
            writer.write(query.node.uuid.bytes)
            writer.writeUnsignedVint(query.stepSeconds)
            writer.writeUnsignedVint(query.sinceSeconds)
        }
        return writer.array()
    }
}

/// Asks for part of a node's history, from the node itself or from a mirror.
struct HistoryQuery: Sendable {
    let node: NodeID
    let stepSeconds: UInt64
    let sinceSeconds: UInt64
}

/// The response to a `HistoryQuery`.
struct HistoryExcerpt: Sendable {
    /// The current time on the clock that stamped the samples.
    let nowSeconds: UInt64
    /// The uptime of the responding node.
    let uptimeSeconds: UInt64
    /// The newest sample of the finest tier, however old.
    let latest: MetricSample?
    let samples: [MetricSample]
    let events: [HistoryEvent]

    var bytes: [UInt8] {
        var writer: ByteWriter = ByteWriter()
        writer.writeUnsignedVint(nowSeconds)
        writer.writeUnsignedVint(uptimeSeconds)
        MetricSample.write(latest.map { [$0] } ?? [], to: &writer)
        MetricSample.write(samples, to: &writer)
        HistoryEvent.write(events, to: &writer)
        return writer.array()
    }

    /// The time since the end of the latest sample.
    var ageSeconds: UInt64? {
        latest.map { nowSeconds - min(nowSeconds, $0.seconds &+ MetricHistory.sampleSeconds) }
    }

    /// Translates the excerpt to another clock. Each sample moves to the nearest interval, and the age is preserved.
    func shifted(bySeconds offset: Int64, stepSeconds: UInt64) -> HistoryExcerpt {
        func moved(_ seconds: UInt64, step: UInt64) -> UInt64 {
            (UInt64(clamping: Int64(clamping: seconds) &+ offset) + step / 2) / step * step
        }
        var (latest, samples, events): (MetricSample?, [MetricSample], [HistoryEvent]) = (
            self.latest, self.samples, self.events
        )
        if let seconds: UInt64 = latest?.seconds { latest?.seconds = moved(seconds, step: 1) }
        for index in samples.indices {
            samples[index].seconds = moved(samples[index].seconds, step: max(1, stepSeconds))
        }
        for index in events.indices { events[index].seconds = moved(events[index].seconds, step: 1) }
        return HistoryExcerpt(
            nowSeconds: moved(nowSeconds, step: 1), uptimeSeconds: uptimeSeconds, latest: latest, samples: samples,
            events: events)
    }
}

extension HistoryExcerpt {
    init(bytes: [UInt8]) throws(DecodingError) {
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        nowSeconds = try reader.readUnsignedVint()
        uptimeSeconds = try reader.readUnsignedVint()
        latest = try MetricSample.readList(from: &reader).last
        samples = try MetricSample.readList(from: &reader)
        events = try HistoryEvent.readList(from: &reader)
    }
}
