import CZlib
package import Histogram
import Primitives

/// Writes an HdrHistogram interval log, with one histogram of nanoseconds for each second and operation.
package enum HistogramLog {
    /// One interval of one operation.
    package struct Line: Sendable {
        let tag: String
        /// Since 1970.
        let startSeconds: Double
        /// The fields after the start time.
        let rest: String
    }

    /// Returns a log that starts with its earliest interval.
    package static func text(of lines: [Line]) -> String {
        let sorted: [Line] = lines.sorted { $0.startSeconds < $1.startSeconds }
        let start: Double = sorted.first?.startSeconds ?? 0
        return sorted.reduce(into: header(startSeconds: start)) { text, line in
            if !line.tag.isEmpty { text += "Tag=\(line.tag)," }
            text += "\(DecimalText.of(line.startSeconds - start, places: 3)),\(line.rest)\n"
        }
    }

    private static func header(startSeconds: Double) -> String {
        let seconds: String = DecimalText.of(startSeconds, places: 3)
        return """
            #[Logged with martlet bench]
            #[Histogram log format version 1.3]
            #[StartTime: \(seconds) (seconds since epoch)]
            "StartTimestamp","Interval_Length","Interval_Max","Interval_Compressed_Histogram"

            """
    }

    /// - Parameters:
    ///   - tag: the operation; empty if there is only one.
    ///   - start: seconds since 1970.
    package static func line(_ histogram: Histogram<UInt64>, tag: String, start: Double, length: Double) -> Line {
        let longest: Double = histogram.totalCount == 0 ? 0 : Double(histogram.max) / 1e6
        let numbers: [String] = [length, longest].map { DecimalText.of($0, places: 3) }
        return Line(
            tag: tag, startSeconds: start,
            rest: (numbers + [Base64.encode(compressed(histogram))]).joined(separator: ","))
    }

    /// Returns HdrHistogram's compressed V2 encoding.
    private static func compressed(_ histogram: Histogram<UInt64>) -> [UInt8] {
        let counts: [UInt8] = encodedCounts(histogram)
        var plain = ByteWriter()
        plain.write(UInt32(0x1C84_9313))
        plain.write(UInt32(counts.count))
        plain.write(UInt32(0))
        plain.write(UInt32(3))
        plain.write(UInt64(1))
        plain.write(histogram.highestTrackableValue)
        plain.write(Double(1).bitPattern)
        plain.write(counts)
        let bytes: [UInt8] = plain.array()
        var length: uLong = compressBound(uLong(bytes.count))
        var packed = [UInt8](repeating: 0, count: Int(length))
        let status: Int32 = compress2(&packed, &length, bytes, uLong(bytes.count), Z_BEST_SPEED)
        require(status == Z_OK, "a buffer of the size that zlib names is large enough")
        var whole = ByteWriter()
        whole.write(UInt32(0x1C84_9314))
        whole.write(UInt32(length))
        whole.write([UInt8](packed[..<Int(length)]))
        return whole.array()
    }

    /// Encodes the counts in value order as varints. A run of zeros is encoded as a negative number.
    private static func encodedCounts(_ histogram: Histogram<UInt64>) -> [UInt8] {
        var bytes: [UInt8] = []
        var next = 0
        for entry in histogram.recordedValues() {
            let index: Int = countsIndex(of: entry.value)
            if index > next { append(Int64(next - index), to: &bytes) }
            append(Int64(clamping: entry.count), to: &bytes)
            next = index + 1
        }
        return bytes
    }

    /// Returns the counts index of a value, for three significant digits.
    private static func countsIndex(of value: UInt64) -> Int {
        let bucket: Int = 53 - (value | 2_047).leadingZeroBitCount
        return bucket * 1_024 + Int(value >> UInt64(bucket))
    }

    /// Appends a ZigZag varint: seven bits per byte, least significant first. The ninth byte has eight bits.
    private static func append(_ value: Int64, to bytes: inout [UInt8]) {
        var rest = UInt64(bitPattern: value << 1 ^ value >> 63)
        for _ in 0..<8 where rest > 0x7F {
            bytes.append(UInt8(truncatingIfNeeded: rest) | 0x80)
            rest >>= 7
        }
        bytes.append(UInt8(truncatingIfNeeded: rest))
    }
}
