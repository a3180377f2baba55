package import Primitives

/// A column of the metric history. The order is stored (docs/formats/history.md): add new cases at the end.
package enum HistoryMetric: Int, CaseIterable, Sendable {
    case duration, reads, writes, scans, serialReads, conditionalWrites, timeouts, unavailables, failures, cpuTime
    case readLatency, writeLatency, connections, memory, freeDisk, pendingCompactions, hints, repairCoverage
    case refusesClients

    /// The name in JSON, with the unit.
    package var name: String {
        switch self {
        case .duration: "duration_ms"
        case .reads: "reads"
        case .writes: "writes"
        case .scans: "scans"
        case .serialReads: "serial_reads"
        case .conditionalWrites: "conditional_writes"
        case .timeouts: "timeouts"
        case .unavailables: "unavailables"
        case .failures: "failures"
        case .cpuTime: "cpu_us"
        case .readLatency: "read_p99_us"
        case .writeLatency: "write_p99_us"
        case .connections: "connections"
        case .memory: "memory_bytes"
        case .freeDisk: "free_disk_bytes"
        case .pendingCompactions: "pending_compactions"
        case .hints: "hint_bytes"
        case .repairCoverage: "repaired_permille"
        case .refusesClients: "refuses_clients"
        }
    }

    /// Combines the values of two intervals. Counts add up; a gauge keeps its worst value, so that spikes stay visible.
    package func combine(_ first: UInt64, _ second: UInt64) -> UInt64 {
        switch self {
        case .duration, .reads, .writes, .scans, .serialReads, .conditionalWrites, .timeouts, .unavailables, .failures,
            .cpuTime:
            first &+ second
        case .readLatency, .writeLatency, .connections, .memory, .pendingCompactions, .hints, .refusesClients:
            max(first, second)
        case .freeDisk, .repairCoverage: min(first, second)
        }
    }
}

/// What one node measured in one interval.
package struct MetricSample: Sendable, Equatable {
    /// The start of the interval, since the Unix epoch.
    package var seconds: UInt64
    /// The values, indexed by metric; nil where nothing was measured.
    package private(set) var values: [UInt64?] = Array(repeating: nil, count: HistoryMetric.allCases.count)

    package init(seconds: UInt64) {
        self.seconds = seconds
    }

    /// Skips metrics from later releases.
    package init(from reader: inout ByteReader) throws(DecodingError) {
        seconds = try reader.readUnsignedVint()
        for index in 0..<Int(try reader.readUInt8()) {
            let stored: UInt64 = try reader.readUnsignedVint()
            if index < values.count, stored > 0 { values[index] = stored - 1 }
        }
    }

    package subscript(metric: HistoryMetric) -> UInt64? {
        get { values[metric.rawValue] }
        set { values[metric.rawValue] = newValue }
    }

    package mutating func add(_ other: MetricSample) {
        for metric in HistoryMetric.allCases {
            guard let value: UInt64 = other[metric] else { continue }
            self[metric] = self[metric].map { metric.combine($0, value) } ?? value
        }
    }

    package func write(to writer: inout ByteWriter) {
        writer.writeUnsignedVint(seconds)
        writer.write(UInt8(values.count))
        for value in values { writer.writeUnsignedVint(value.map { $0 &+ 1 } ?? 0) }
    }

    package static func write(_ samples: [MetricSample], to writer: inout ByteWriter) {
        writer.write(UInt16(samples.count))
        for sample in samples { sample.write(to: &writer) }
    }

    package static func readList(from reader: inout ByteReader) throws(DecodingError) -> [MetricSample] {
        var samples: [MetricSample] = []
        for _ in 0..<(try reader.readUInt16()) { samples.append(try MetricSample(from: &reader)) }
        return samples
    }
}
