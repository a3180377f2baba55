internal import Primitives

/// The directory of a partitioned Bloom filter. Each part is a separate filter for a range of the SSTable's tokens.
///
///     first tokens  1…  7…  9…   ─▶ the part with a token ─▶ block cache ─▶ its bits
///
/// Only this directory, 0.3% of the filter, stays in memory. The parts are read through the block cache.
package struct FilterParts: Sendable {
    /// The maximum size of a part. A lookup reads an entire part, which occupies one cache entry.
    package static let partByteCount: Int = 8 * 1_024

    /// The ordinal of the first token of each part, ascending.
    private var ordinals: [UInt64] = []
    private var locations: [BlockLocation] = []

    init() {}

    var count: Int { ordinals.count }
    var byteCount: Int { count &* (8 &+ MemoryLayout<BlockLocation>.stride) }

    mutating func append(_ ordinal: UInt64, _ location: BlockLocation) {
        ordinals.append(ordinal)
        locations.append(location)
    }

    package subscript(index: Int) -> BlockLocation { locations[index] }

    /// The ordinals for which a part answers.
    package func span(_ index: Int) -> ClosedRange<UInt64> {
        (index == 0 ? 0 : ordinals[index])...(index + 1 < count ? ordinals[index + 1] - 1 : .max)
    }

    /// Returns the index of the only part that can contain a token.
    ///
    /// Hot: once per large SSTable and point read. Tokens are uniformly distributed, so interpolation is nearly exact.
    package func index(of ordinal: UInt64) -> Int {
        ordinals.withUnsafeBufferPointer { ordinals in
            let last: Int = ordinals.count &- 1
            guard last > 0, ordinal > ordinals[0] else { return 0 }
            // The end of the last part is unknown, so assume that it is as dense as the others.
            let width: UInt64 = (ordinals[last] &- ordinals[0]) / UInt64(last) | 1
            var index: Int = min(last, Int(truncatingIfNeeded: min((ordinal &- ordinals[0]) / width, UInt64(last))))
            var stepCount = 0
            while index < last, ordinals[index &+ 1] <= ordinal {
                index &+= 1
                stepCount &+= 1
                if stepCount > 8 { return FilterParts.search(ordinals, ordinal) }
            }
            while ordinals[index] > ordinal {
                index &-= 1
                stepCount &+= 1
                if stepCount > 8 { return FilterParts.search(ordinals, ordinal) }
            }
            return index
        }
    }

    /// Binary search for the last part that starts at or before a token. The token must not precede the first part.
    @inline(never)
    private static func search(_ ordinals: UnsafeBufferPointer<UInt64>, _ ordinal: UInt64) -> Int {
        var low = 0
        var high: Int = ordinals.count - 1
        while low < high {
            let middle: Int = (low + high + 1) / 2
            if ordinals[middle] <= ordinal { low = middle } else { high = middle - 1 }
        }
        return low
    }

    // MARK: Encoding

    /// The encoding starts with a zero, where an unpartitioned filter stores its probe count.
    func write(to writer: inout ByteWriter) {
        writer.write(UInt8(0))
        writer.writeLength(count)
        for index in ordinals.indices {
            writer.write(ordinals[index])
            locations[index].write(to: &writer)
        }
    }

    /// Decodes the output of `write`. Returns nil if it is malformed or points outside a file of `fileByteCount` bytes.
    init?(_ stored: RawSpan, fileByteCount: Int) {
        do throws(DecodingError) {
            var reader = ByteReader(stored)
            let mark: UInt8 = try reader.readUInt8()
            let count: Int = try reader.readLength()
            // Each entry is at least ten bytes.
            guard mark == 0, count > 0, count <= reader.remaining / 10 else { return nil }
            ordinals.reserveCapacity(count)
            locations.reserveCapacity(count)
            for _ in 0..<count {
                let ordinal: UInt64 = try reader.readUInt64()
                let offset: UInt64 = try reader.readUnsignedVint()
                let byteCount: Int = try reader.readLength()
                guard ordinals.last.map({ $0 < ordinal }) ?? true, byteCount <= 2 * FilterParts.partByteCount,
                    byteCount <= fileByteCount, offset <= UInt64(fileByteCount - byteCount)
                else { return nil }
                append(ordinal, BlockLocation(offset: Int(offset), storedByteCount: byteCount))
            }
        } catch { return nil }
    }
}

/// Builds an SSTable's Bloom filter during the write, keeping only one part in memory.
package final class FilterWriter {
    private let chance: Double
    /// The maximum number of partitions per part.
    private let limit: Int
    /// Tokens since the last part, ascending.
    private var ordinals: [UInt64] = []
    private var parts = FilterParts()
    /// The last ordinal for which the written parts answer.
    private var covered: UInt64?
    private var section = ByteWriter(capacity: 1_024)

    /// Returns nil if `chance` disables the filter.
    package init?(falsePositiveChance chance: Double) {
        guard chance > 0, chance < 1 else { return nil }
        self.chance = chance
        self.limit = Int(Double(FilterParts.partByteCount * 8) / FilterSize(chance: chance).bitsPerKey)
    }

    /// Hot: once per flushed or compacted partition.
    package func insert(_ ordinal: UInt64, _ output: BlockOutput) {
        if ordinals.last == ordinal { return }
        if let covered, ordinal <= covered { return }
        if ordinals.count >= limit { writePart(output) }
        ordinals.append(ordinal)
    }

    /// Takes over a part of another SSTable's filter, for copied blocks whose tokens are not known.
    package func adopt(_ part: PartitionFilter, for span: ClosedRange<UInt64>, _ output: BlockOutput) {
        if let covered, span.upperBound <= covered { return }
        ordinals.removeAll { $0 >= span.lowerBound }
        writePart(output)
        part.write(to: &section)
        parts.append(
            max(span.lowerBound, covered.map { $0 + 1 } ?? 0), section.withUnsafeBytes { output.appendPlain($0) })
        section.removeAll()
        covered = span.upperBound
    }

    /// Writes the last part and the directory. A filter with a single part has no directory.
    package func finish(into output: BlockOutput) -> BlockLocation? {
        if parts.count == 0 { return writeOrdinals(output) }
        writePart(output)
        parts.write(to: &section)
        defer { section.removeAll() }
        return section.withUnsafeBytes { output.appendPlain($0) }
    }

    private func writePart(_ output: BlockOutput) {
        guard let first = ordinals.first, let location = writeOrdinals(output) else { return }
        parts.append(first, location)
        covered = ordinals.last
        ordinals.removeAll(keepingCapacity: true)
    }

    private func writeOrdinals(_ output: BlockOutput) -> BlockLocation? {
        guard let filter = PartitionFilter(partitionCount: ordinals.count, falsePositiveChance: chance) else {
            return nil
        }
        for ordinal in ordinals { filter.insert(ordinal) }
        filter.write(to: &section)
        defer { section.removeAll() }
        return section.withUnsafeBytes { output.appendPlain($0) }
    }
}
