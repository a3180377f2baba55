/// A histogram with logarithmic buckets. The width of a bucket is at most one eighth of its lower bound.
///
///     0 1 2 3 4 5 6 7 │ 8 9 … 15 │ 16 18 … 30 │ 32 36 … 60 │ …        eight buckets for each power of two
///
/// Recording costs a few instructions, and memory grows only up to the largest recorded value. Merging is exact.
/// Recording and reading happen on one loop; other loops get a copy.
public struct LogHistogram: Sendable, Hashable {
    /// Larger values are counted in this value's bucket.
    public static let largestValue: UInt64 = (1 << 48) - 1
    public static let bucketCount = (48 - 2) * 8

    /// The count of each bucket, up to the highest one used.
    private var counts: [UInt64] = []
    /// The number of recorded values.
    public private(set) var count: UInt64 = 0
    public private(set) var sum: UInt64 = 0
    /// The smallest and largest recorded values, or 0 if there are none.
    public private(set) var minimum: UInt64 = 0
    public private(set) var maximum: UInt64 = 0

    public init() {}

    public var isEmpty: Bool { count == 0 }

    public static func bucket(of value: UInt64) -> Int {
        let value: UInt64 = Swift.min(value, largestValue)
        if value < 8 { return Int(truncatingIfNeeded: value) }
        let exponent: Int = 63 &- value.leadingZeroBitCount
        return (exponent &- 2) &* 8
            &+ Int(truncatingIfNeeded: (value &>> UInt64(truncatingIfNeeded: exponent &- 3)) & 7)
    }

    /// The smallest value in a bucket.
    public static func lowerBound(of bucket: Int) -> UInt64 {
        if bucket < 8 { return UInt64(bucket) }
        let exponent: Int = bucket / 8 + 2
        return UInt64(8 + bucket % 8) << UInt64(exponent - 3)
    }

    /// The largest value in a bucket.
    public static func upperBound(of bucket: Int) -> UInt64 { lowerBound(of: bucket + 1) - 1 }

    /// Records a value. Hot: once per request or per sample.
    public mutating func record(_ value: UInt64, times: UInt64 = 1) {
        record(value, in: LogHistogram.bucket(of: value), times: times)
    }

    /// Records a value in two histograms, computing the bucket only once.
    package mutating func record(_ value: UInt64, alsoIn other: inout LogHistogram) {
        let bucket: Int = LogHistogram.bucket(of: value)
        record(value, in: bucket, times: 1)
        other.record(value, in: bucket, times: 1)
    }

    @inline(__always)
    private mutating func record(_ value: UInt64, in bucket: Int, times: UInt64) {
        if bucket >= counts.count { grow(to: bucket) }
        counts[bucket] &+= times
        if count == 0 || value < minimum { minimum = value }
        if value > maximum { maximum = value }
        count &+= times
        sum &+= value &* times
    }

    @inline(never)
    private mutating func grow(to bucket: Int) {
        counts += [UInt64](repeating: 0, count: bucket + 1 - counts.count)
    }

    /// Merges another histogram into this one.
    public mutating func add(_ other: LogHistogram) {
        guard other.count > 0 else { return }
        if count == 0 {
            self = other
            return
        }
        if other.counts.count > counts.count { grow(to: other.counts.count - 1) }
        for bucket in other.counts.indices { counts[bucket] &+= other.counts[bucket] }
        minimum = Swift.min(minimum, other.minimum)
        maximum = Swift.max(maximum, other.maximum)
        count &+= other.count
        sum &+= other.sum
    }

    /// The non-empty buckets, in ascending order.
    public var filledBuckets: [(bucket: Int, count: UInt64)] {
        counts.indices.filter { counts[$0] > 0 }.map { ($0, counts[$0]) }
    }

    public var mean: Double { count == 0 ? 0 : Double(sum) / Double(count) }

    /// Returns an upper bound for the given fraction of the values, or 0 if there are none.
    ///
    /// - Parameter share: 0 to 1.
    public func percentile(_ share: Double) -> UInt64 {
        guard count > 0 else { return 0 }
        let targetRank = UInt64((Double(count) * Swift.min(Swift.max(share, 0), 1)).rounded(.up))
        var seen: UInt64 = 0
        for bucket in counts.indices {
            seen &+= counts[bucket]
            if seen >= Swift.max(1, targetRank) { return Swift.min(LogHistogram.upperBound(of: bucket), maximum) }
        }
        return maximum
    }

    /// Returns the number of values in a range of buckets.
    public func count(inBuckets range: Range<Int>) -> UInt64 {
        var seen: UInt64 = 0
        for bucket in range.clamped(to: 0..<counts.count) { seen &+= counts[bucket] }
        return seen
    }

    /// Writes the number of non-empty buckets (u16), then u16 bucket · u64 count for each, then the sum, minimum and
    /// maximum (u64 each).
    public func write(to writer: inout ByteWriter) {
        let filled: [(bucket: Int, count: UInt64)] = filledBuckets
        writer.write(UInt16(truncatingIfNeeded: filled.count))
        for (bucket, count) in filled {
            writer.write(UInt16(truncatingIfNeeded: bucket))
            writer.write(count)
        }
        writer.write(sum)
        writer.write(minimum)
        writer.write(maximum)
    }

    public init(from reader: inout ByteReader) throws(DecodingError) {
        let filled: Int = Int(try reader.readUInt16())
        for _ in 0..<filled {
            let bucket: Int = Int(try reader.readUInt16())
            let number: UInt64 = try reader.readUInt64()
            guard bucket < LogHistogram.bucketCount, number <= 1 << 56 else {
                throw .invalid(offset: reader.offset, what: "an impossible bucket of a histogram")
            }
            if bucket >= counts.count { grow(to: bucket) }
            counts[bucket] &+= number
            count &+= number
        }
        sum = try reader.readUInt64()
        minimum = try reader.readUInt64()
        maximum = try reader.readUInt64()
    }
}
