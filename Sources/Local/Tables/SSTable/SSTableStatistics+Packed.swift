internal import DataModel
package import Primitives

/// The encoding of the statistics of packed SSTables (docs/formats/sstable.md, Statistics).
extension SSTableStatistics {
    package func writePacked(to writer: inout ByteWriter) {
        writer.write(SSTableStatistics.packedVersion)
        writer.write(tableID.high)
        writer.write(tableID.low)
        writer.writeUnsignedVint(generation)
        writer.writeUnsignedVint(logPosition)
        writer.writeUnsignedVint(UInt64(level))
        for time in [createdSeconds, repairedAtSeconds, minTimestamp, maxTimestamp] { writer.writeVint(time) }
        for time in [minLocalDeletionSeconds, maxLocalDeletionSeconds] { writer.writeVint(time) }
        writer.write(UInt8(isAllDeletedOrExpiring ? 1 : 0))
        writeBounds(to: &writer)
        for count in counts { writer.writeUnsignedVint(UInt64(count)) }
        writer.writeLength(tombstoneDropTimes.points.count)
        var seconds: Int64 = 0
        for point in tombstoneDropTimes.points {
            writer.writeVint(point.seconds &- seconds)
            writer.writeUnsignedVint(UInt64(point.count))
            seconds = point.seconds
        }
        for histogram in [partitionByteCounts, partitionCellCounts] {
            SSTableStatistics.write(histogram, to: &writer)
        }
        if stripe == .all, extractedBlockCount == nil, largestPartitions.isEmpty { return }
        writer.writeLength(extractedBlockCount ?? 0)
        stripe.write(to: &writer)
        if !largestPartitions.isEmpty { LargePartition.write(largestPartitions, to: &writer) }
    }

    init(packed reader: inout ByteReader) throws(DecodingError) {
        let high: UInt64 = try reader.readUInt64()
        let low: UInt64 = try reader.readUInt64()
        self.init(tableID: UUID(high: high, low: low), generation: try reader.readUnsignedVint())
        encodingVersion = SSTableStatistics.packedVersion
        logPosition = try reader.readUnsignedVint()
        level = UInt32(truncatingIfNeeded: try reader.readUnsignedVint())
        createdSeconds = try reader.readVint()
        repairedAtSeconds = try reader.readVint()
        minTimestamp = try reader.readVint()
        maxTimestamp = try reader.readVint()
        minLocalDeletionSeconds = try reader.readVint()
        maxLocalDeletionSeconds = try reader.readVint()
        isAllDeletedOrExpiring = try reader.readUInt8() != 0
        try readBounds(&reader)
        try readCounts(&reader, isPacked: true)
        tombstoneDropTimes = try SSTableStatistics.readTimes(&reader)
        partitionByteCounts = try SSTableStatistics.readHistogram(&reader)
        partitionCellCounts = try SSTableStatistics.readHistogram(&reader)
        if reader.isAtEnd { return }
        let blockCount: Int = try reader.readLength()
        extractedBlockCount = blockCount == 0 ? nil : blockCount
        stripe = try TokenStripe(from: &reader)
        if !reader.isAtEnd { largestPartitions = try LargePartition.readList(from: &reader) }
    }

    private static func readTimes(_ reader: inout ByteReader) throws(DecodingError) -> TombstoneHistogram {
        // Convert to the histogram's own wider encoding, whose decoder validates it.
        var writer = ByteWriter()
        let count: Int = try reader.readLength()
        guard count <= TombstoneHistogram.pointLimit else {
            throw .invalid(offset: reader.offset, what: "a histogram with too many points")
        }
        writer.writeLength(count)
        var seconds: Int64 = 0
        for _ in 0..<count {
            seconds &+= try reader.readVint()
            writer.write(seconds)
            writer.write(try reader.readUnsignedVint())
        }
        var unpacked = ByteReader(writer.span)
        return try TombstoneHistogram(from: &unpacked)
    }

    /// Writes the number of non-empty buckets, each one's index delta and count, and then the sum, minimum and maximum.
    private static func write(_ histogram: LogHistogram, to writer: inout ByteWriter) {
        let filled: [(bucket: Int, count: UInt64)] = histogram.filledBuckets
        writer.writeLength(filled.count)
        var last = 0
        for (bucket, count) in filled {
            writer.writeLength(bucket - last)
            writer.writeUnsignedVint(count)
            last = bucket
        }
        for value in [histogram.sum, histogram.minimum, histogram.maximum] { writer.writeUnsignedVint(value) }
    }

    private static func readHistogram(_ reader: inout ByteReader) throws(DecodingError) -> LogHistogram {
        var writer = ByteWriter()
        let count: Int = try reader.readLength()
        guard count <= LogHistogram.bucketCount else {
            throw .invalid(offset: reader.offset, what: "a histogram with too many buckets")
        }
        writer.write(UInt16(truncatingIfNeeded: count))
        var bucket = 0
        for _ in 0..<count {
            bucket = min(bucket + (try reader.readLength()), Int(UInt16.max))
            writer.write(UInt16(truncatingIfNeeded: bucket))
            writer.write(try reader.readUnsignedVint())
        }
        for _ in 0..<3 { writer.write(try reader.readUnsignedVint()) }
        var unpacked = ByteReader(writer.span)
        return try LogHistogram(from: &unpacked)
    }
}
