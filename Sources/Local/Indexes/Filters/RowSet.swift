package import Primitives

/// The numbers of the rows that may meet a condition. It never lacks one that does.
///
/// A set that would be too large lists its first numbers, and includes every row from `end` on.
public struct RowSet: Hashable, Sendable {
    /// The largest set that a shard computes or a node sends, which takes 5 MiB.
    package static let maximumCount: Int = 1 << 19
    package static let all: RowSet = RowSet([], end: 0)

    /// Ascending and below `end`. No row follows the number of its partition.
    let numbers: [UInt64]
    /// The number of a partition, or nil if the list is complete.
    package let end: UInt64?
    /// A bit for a hash of each listed partition, which spares most other rows the binary search.
    private let partitions: [UInt64]

    init(_ unsorted: consuming [UInt64], end: UInt64? = nil, limit: Int = .max) {
        var (numbers, end): ([UInt64], UInt64?) = (unsorted, end)
        RowSet.normalize(&numbers, &end, limit: limit)
        var bits: [UInt64] = [UInt64](
            repeating: 0, count: 1 << (Int.bitWidth - (numbers.count / 8).leadingZeroBitCount))
        for number in numbers { bits[Int(number >> 30) & (bits.count &- 1)] |= 1 &<< (number >> 24) }
        (self.numbers, self.end, self.partitions) = (numbers, end, bits)
    }

    package init(uniting sets: [RowSet], limit: Int = RowSet.maximumCount) {
        self =
            sets.count == 1 && sets[0].count <= limit
            ? sets[0] : RowSet(sets.flatMap(\.numbers), end: sets.compactMap(\.end).min(), limit: limit)
    }

    /// Sorts numbers, removes those that others include, and lowers `end` until at most `limit` remain.
    static func normalize(_ numbers: inout [UInt64], _ end: inout UInt64?, limit: Int) {
        numbers.sortByBuckets()
        var count: Int = 0
        for index in numbers.indices where count == 0 || numbers[index] > RowNumber.last(numbers[count &- 1]) {
            numbers[count] = numbers[index]
            count &+= 1
        }
        if count > limit { end = min(end ?? .max, numbers[limit] & ~RowNumber.rowMask) }
        if let end { count = (0..<count).boundary { numbers[$0] < end } }
        numbers.removeLast(numbers.count - count)
    }

    package var count: Int { numbers.count }
    package var isComplete: Bool { end == nil }
    package var isEmpty: Bool { numbers.isEmpty && isComplete }

    /// Whether the set has a row, or any row of a partition.
    @inline(__always)
    func admits(_ rowKey: UnsafeRawBufferPointer) -> Bool {
        let number: UInt64 = RowNumber.of(rowKey)
        if let end, number >= end { return true }
        guard partitions[Int(number >> 30) & (partitions.count &- 1)] &>> (number >> 24) & 1 != 0 else { return false }
        let index: Int = firstIndex(reaching: number)
        return index < numbers.count && numbers[index] <= RowNumber.last(number)
    }

    func firstIndex(reaching number: UInt64) -> Int {
        numbers.indices.boundary { RowNumber.last(numbers[$0]) < number }
    }

    func intersection(_ other: RowSet) -> RowSet {
        if end == 0 { return other }
        var common: [UInt64] = []
        var (left, right): (Int, Int) = (0, 0)
        while left < count, right < other.count {
            let (one, another): (UInt64, UInt64) = (RowNumber.last(numbers[left]), RowNumber.last(other.numbers[right]))
            let first: UInt64 = max(numbers[left], other.numbers[right])
            if first <= min(one, another) { common.append(first) }
            left &+= one <= another ? 1 : 0
            right &+= another <= one ? 1 : 0
        }
        if let end { common += other.numbers[other.firstIndex(reaching: end)...] }
        if let end = other.end { common += numbers[firstIndex(reaching: end)...] }
        return RowSet(common, end: end.flatMap { own in other.end.map { max(own, $0) } })
    }

    ///     set := end u64, with all bits set if the list is complete · count u32 · number u64 *
    package func write(to writer: inout ByteWriter) {
        writer.write(end ?? .max)
        writer.write(UInt32(count))
        for number in numbers { writer.write(number) }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let end: UInt64 = try reader.readUInt64()
        var numbers: [UInt64] = []
        for _ in 0..<(try reader.readUInt32()) { numbers.append(try reader.readUInt64()) }
        self.init(numbers, end: end == .max ? nil : end & ~RowNumber.rowMask)
    }
}
