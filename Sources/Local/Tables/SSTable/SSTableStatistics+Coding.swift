internal import DataModel
package import Primitives

/// The encoding of the statistics (docs/formats/sstable.md, Statistics).
extension SSTableStatistics {
    /// Version 2 adds the partition histograms.
    package static let currentVersion: UInt8 = 2
    private static let firstVersion: UInt8 = 1
    /// The version for packed SSTables. It uses variable-length integers and has no key sketch.
    static let packedVersion: UInt8 = 3

    package func write(to writer: inout ByteWriter) {
        writer.write(SSTableStatistics.currentVersion)
        writer.write(tableID.high)
        writer.write(tableID.low)
        writer.write(generation)
        writer.write(logPosition)
        writer.write(createdSeconds)
        writer.write(level)
        writer.write(repairedAtSeconds)
        writer.write(minTimestamp)
        writer.write(maxTimestamp)
        writer.write(minLocalDeletionSeconds)
        writer.write(maxLocalDeletionSeconds)
        writer.write(UInt8(isAllDeletedOrExpiring ? 1 : 0))
        writeBounds(to: &writer)
        for count in counts { writer.write(UInt64(count)) }
        tombstoneDropTimes.write(to: &writer)
        keySketch.write(to: &writer)
        partitionByteCounts.write(to: &writer)
        partitionCellCounts.write(to: &writer)
    }

    /// Writes the lowest and highest token, partition key and clustering key. All versions encode them alike.
    func writeBounds(to writer: inout ByteWriter) {
        writer.write(firstToken.value)
        writer.write(lastToken.value)
        for bytes in [firstKey, lastKey, minClustering, maxClustering] {
            writer.writeLength(bytes.count)
            writer.write(bytes)
        }
    }

    var counts: [Int] {
        [
            partitionCount, rowCount, cellCount, tombstoneCount, partitionDeletionCount, rangeDeletionCount,
            staticRowCount, rawByteCount, largestPartitionByteCount,
        ]
    }

    init(_ bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let version: UInt8 = try reader.readUInt8()
        if version == SSTableStatistics.packedVersion {
            self = try SSTableStatistics(packed: &reader)
            return
        }
        guard version == SSTableStatistics.firstVersion || version == SSTableStatistics.currentVersion else {
            throw .invalid(offset: 0, what: "statistics of an unknown version")
        }
        let high: UInt64 = try reader.readUInt64()
        let low: UInt64 = try reader.readUInt64()
        self.init(tableID: UUID(high: high, low: low), generation: try reader.readUInt64())
        logPosition = try reader.readUInt64()
        createdSeconds = try reader.readInt64()
        level = try reader.readUInt32()
        repairedAtSeconds = try reader.readInt64()
        minTimestamp = try reader.readInt64()
        maxTimestamp = try reader.readInt64()
        minLocalDeletionSeconds = try reader.readInt64()
        maxLocalDeletionSeconds = try reader.readInt64()
        isAllDeletedOrExpiring = try reader.readUInt8() != 0
        try readBounds(&reader)
        try readCounts(&reader, isPacked: false)
        tombstoneDropTimes = try TombstoneHistogram(from: &reader)
        keySketch = try KeySketch(from: &reader)
        encodingVersion = version
        guard version == SSTableStatistics.currentVersion else { return }
        partitionByteCounts = try LogHistogram(from: &reader)
        partitionCellCounts = try LogHistogram(from: &reader)
    }

    mutating func readBounds(_ reader: inout ByteReader) throws(DecodingError) {
        firstToken = Token(try reader.readInt64())
        lastToken = Token(try reader.readInt64())
        firstKey = try reader.readArray(try reader.readLength())
        lastKey = try reader.readArray(try reader.readLength())
        minClustering = try reader.readArray(try reader.readLength())
        maxClustering = try reader.readArray(try reader.readLength())
    }

    mutating func readCounts(_ reader: inout ByteReader, isPacked: Bool) throws(DecodingError) {
        partitionCount = try SSTableStatistics.readCount(&reader, isPacked)
        rowCount = try SSTableStatistics.readCount(&reader, isPacked)
        cellCount = try SSTableStatistics.readCount(&reader, isPacked)
        tombstoneCount = try SSTableStatistics.readCount(&reader, isPacked)
        partitionDeletionCount = try SSTableStatistics.readCount(&reader, isPacked)
        rangeDeletionCount = try SSTableStatistics.readCount(&reader, isPacked)
        staticRowCount = try SSTableStatistics.readCount(&reader, isPacked)
        rawByteCount = try SSTableStatistics.readCount(&reader, isPacked)
        largestPartitionByteCount = try SSTableStatistics.readCount(&reader, isPacked)
    }

    private static func readCount(_ reader: inout ByteReader, _ isPacked: Bool) throws(DecodingError) -> Int {
        let stored: UInt64 = isPacked ? try reader.readUnsignedVint() : try reader.readUInt64()
        guard stored <= UInt64(1) << 56 else { throw .invalid(offset: reader.offset, what: "an impossible count") }
        return Int(stored)
    }
}
