package import Primitives

/// Writes metrics in the Prometheus text format (version 0.0.4), directly as bytes.
///
///     # HELP martlet_table_reads_total Reads of single partitions.
///     # TYPE martlet_table_reads_total counter
///     martlet_table_reads_total{keyspace="k",table="t"} 5
///
/// A thousand tables produce about forty thousand lines per scrape. So no line allocates a string or array, and the
/// output is built in chunks that fit in the CPU cache.
package struct MetricsWriter: ~Copyable {
    package enum Kind {
        case counter, gauge, histogram

        fileprivate var name: StaticString {
            switch self {
            case .counter: "counter"
            case .gauge: "gauge"
            case .histogram: "histogram"
            }
        }
    }

    /// Pre-encoded labels, such as `keyspace="k",table="t"`.
    package struct Labels: Sendable {
        /// The bytes that follow a metric name, including the trailing space.
        fileprivate let plain: [UInt8]
        /// The bytes that follow a bucket name, up to the value of `le`.
        fileprivate let bucket: [UInt8]

        package init(_ pairs: KeyValuePairs<StaticString, String>) {
            var writer = MetricsWriter()
            for (position, (name, value)) in pairs.enumerated() {
                if position > 0 { writer.append(",") }
                writer.append(name)
                writer.append("=")
                writer.appendQuoted(value)
            }
            let encoded: [UInt8] = writer.finish()
            plain = encoded.isEmpty ? Array(" ".utf8) : Array("{".utf8) + encoded + Array("} ".utf8)
            bucket = Array("{".utf8) + encoded + Array((encoded.isEmpty ? "le=\"" : ",le=\"").utf8)
        }

        package static let none = Labels([:])
    }

    private static let chunkByteCount = 32 << 10

    /// The completed chunks.
    private var output: [UInt8] = []
    private var chunk = ByteWriter(capacity: 1_024)
    /// The name of the current family, and the name of its buckets.
    private var name: [UInt8] = []
    private var bucketName: [UInt8] = []

    package init(capacity: Int = 0) {
        output.reserveCapacity(capacity)
    }

    package consuming func finish() -> [UInt8] {
        flushChunk()
        return output
    }

    package mutating func family(_ name: StaticString, _ kind: Kind, _ help: StaticString) {
        self.name = name.withUTF8Buffer { Array($0) }
        bucketName = self.name + Array("_bucket".utf8)
        append("# HELP ")
        append(name)
        append(" ")
        append(help)
        append("\n# TYPE ")
        append(name)
        append(" ")
        append(kind.name)
        append("\n")
    }

    /// Writes one sample of the current family.
    package mutating func sample(_ labels: Labels = .none, _ value: Int) {
        chunk.write(name)
        chunk.write(labels.plain)
        append(value)
        endLine()
    }

    package mutating func sample(_ labels: Labels = .none, _ value: UInt64) {
        chunk.write(name)
        chunk.write(labels.plain)
        append(value)
        endLine()
    }

    /// Writes one sample for each label set.
    package mutating func samples(_ labels: [Labels], _ values: ArraySlice<Int>) {
        let name: [UInt8] = name
        let (labels, values) = (labels.span, values.span)
        for position in labels.indices {
            chunk.write(name.span.bytes)
            chunk.write(labels[position].plain.span.bytes)
            append(values[position])
            endLine()
        }
    }

    package mutating func sample(_ labels: Labels = .none, seconds nanoseconds: UInt64) {
        chunk.write(name)
        chunk.write(labels.plain)
        append(seconds: nanoseconds)
        endLine()
    }

    /// Writes a cumulative histogram: a value counts in every bucket whose bound it does not exceed.
    ///
    /// - Parameters:
    ///   - bounds: the upper bounds of the buckets, ascending.
    ///   - isTime: whether the values are nanoseconds, to be written as seconds.
    package mutating func histogram(
        _ labels: Labels, _ histogram: LogHistogram, bounds: MetricsBounds, isTime: Bool
    ) {
        histograms([labels], [histogram], bounds: bounds, isTime: isTime, includesEmpty: true)
    }

    /// Writes one histogram for each label set. Elements are accessed in place, because copying one out costs reference
    /// counting.
    ///
    /// - Parameter includesEmpty: whether to write empty histograms too.
    package mutating func histograms(
        _ labels: [Labels], _ histograms: [LogHistogram], bounds: MetricsBounds, isTime: Bool,
        includesEmpty: Bool = false
    ) {
        let (name, bucketName) = (name, bucketName)
        let (labels, all) = (labels.span, histograms.span)
        let (buckets, texts) = (bounds.buckets.span, bounds.texts.span)
        for entry in labels.indices where includesEmpty || !all[entry].isEmpty {
            var cumulativeCount: UInt64 = 0
            var next = 0
            for position in buckets.indices {
                cumulativeCount &+= all[entry].count(inBuckets: next..<buckets[position])
                next = buckets[position]
                chunk.write(bucketName.span.bytes)
                chunk.write(labels[entry].bucket.span.bytes)
                chunk.write(texts[position].span.bytes)
                append(cumulativeCount)
                endLine()
            }
            chunk.write(bucketName.span.bytes)
            chunk.write(labels[entry].bucket.span.bytes)
            chunk.write(MetricsBounds.infinite)
            append(all[entry].count)
            endLine()
            chunk.write(name.span.bytes)
            append("_sum")
            chunk.write(labels[entry].plain.span.bytes)
            if isTime { append(seconds: all[entry].sum) } else { append(all[entry].sum) }
            endLine()
            chunk.write(name.span.bytes)
            append("_count")
            chunk.write(labels[entry].plain.span.bytes)
            append(all[entry].count)
            endLine()
        }
    }

    private mutating func endLine() {
        chunk.write(UInt8(ascii: "\n"))
        if chunk.count >= MetricsWriter.chunkByteCount { flushChunk() }
    }

    private mutating func flushChunk() {
        chunk.withUnsafeBytes { output.append(contentsOf: $0) }
        chunk.removeAll()
    }

    private mutating func append(_ text: StaticString) {
        unsafe chunk.write(UnsafeRawBufferPointer(start: text.utf8Start, count: text.utf8CodeUnitCount))
    }

    fileprivate mutating func appendQuoted(_ value: String) {
        append("\"")
        for byte in value.utf8 {
            switch byte {
            case UInt8(ascii: "\""): append("\\\"")
            case UInt8(ascii: "\\"): append("\\\\")
            case 0x0A: append("\\n")
            default: chunk.write(byte)
            }
        }
        append("\"")
    }

    private mutating func append(_ value: Int) {
        if value < 0 { append("-") }
        append(UInt64(value.magnitude))
    }

    private mutating func append(_ value: UInt64, places: Int = 0) {
        if value < 10, places < 2 { return chunk.write(UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: value)) }
        var digits = InlineArray<20, UInt8>(repeating: 0)
        var start = 20
        var rest: UInt64 = value
        repeat {
            start -= 1
            digits[start] = UInt8(ascii: "0") &+ UInt8(truncatingIfNeeded: rest % 10)
            rest /= 10
        } while rest > 0 || 20 - start < places
        chunk.write(digits.span.bytes.extracting(start..<20))
    }

    private mutating func append(seconds nanoseconds: UInt64) {
        append(nanoseconds / 1_000_000_000)
        append(".")
        append(nanoseconds % 1_000_000_000, places: 9)
    }
}

/// The bucket bounds of a histogram, and their encoded text.
package struct MetricsBounds: Sendable {
    let values: [UInt64]
    /// For each bound, the index after the last `LogHistogram` bucket that it includes.
    let buckets: [Int]
    /// The encoded bounds, each followed by the closing quote and brace.
    let texts: [[UInt8]]

    static let infinite: [UInt8] = Array("+Inf\"} ".utf8)

    private init(_ values: [UInt64], _ text: (UInt64) -> String) {
        self.values = values
        self.buckets = values.map { LogHistogram.bucket(of: $0) + 1 }
        self.texts = values.map { Array((text($0) + "\"} ").utf8) }
    }

    /// Returns bounds at powers of two minus one, which coincide with bucket bounds of `LogHistogram`.
    ///
    /// - Parameter exponents: the powers of two, in nanoseconds.
    private static func times(_ exponents: some Sequence<Int>) -> MetricsBounds {
        MetricsBounds(exponents.map { (UInt64(1) << UInt64($0)) - 1 }) { nanoseconds in
            let digits = String(nanoseconds % 1_000_000_000)
            return "\(nanoseconds / 1_000_000_000)." + String(repeating: "0", count: 9 - digits.count) + digits
        }
    }

    /// From 1 microsecond to 34 seconds, in steps of a factor of two.
    package static let fineTimes: MetricsBounds = .times(10...35)
    /// From 65 microseconds to 4 seconds, in steps of a factor of four.
    package static let coarseTimes: MetricsBounds = .times(stride(from: 16, through: 32, by: 2))
    package static let counts = MetricsBounds([0, 1, 2, 4, 8]) { String($0) }
}
