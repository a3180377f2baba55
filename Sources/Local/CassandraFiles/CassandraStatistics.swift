import Primitives

/// The needed fields of the STATS component of Cassandra's `Statistics.db`.
package struct CassandraStatistics: Sendable, Equatable {
    package var partitionCount: Int64 = 0
    package var minimumTimestamp: Int64 = 0
    package var maximumTimestamp: Int64 = 0
    /// Seconds since 1970, or `.max` for never.
    package var minimumDeletionSeconds: Int64 = 0
    package var maximumDeletionSeconds: Int64 = 0
    package var minimumTTL: Int64 = 0
    package var maximumTTL: Int64 = 0
    /// The compressed size divided by the uncompressed size, or −1 without compression.
    package var compressionRatio: Double = 0
    package var level: Int = 0
    /// Milliseconds since 1970, or 0 if the data was never repaired.
    package var repairedAt: Int64 = 0

    private static let maximumBucketCount = 1_000_000

    init(_ reader: inout ByteReader, _ format: CassandraFormat) throws(DecodingError) {
        self.partitionCount = try CassandraStatistics.skipHistogram(&reader)
        _ = try CassandraStatistics.skipHistogram(&reader)
        try reader.skip(12)  // the commit log position
        self.minimumTimestamp = try reader.readInt64()
        self.maximumTimestamp = try reader.readInt64()
        self.minimumDeletionSeconds = format.seconds(try reader.readUInt32())
        self.maximumDeletionSeconds = format.seconds(try reader.readUInt32())
        self.minimumTTL = Int64(try reader.readInt32())
        self.maximumTTL = Int64(try reader.readInt32())
        self.compressionRatio = Double(bitPattern: try reader.readUInt64())
        // The tombstone drop time histogram: a size limit, a count, and that many pairs.
        _ = try reader.readInt32()
        let pairCount: Int = try CassandraStatistics.count(&reader)
        try reader.skip(pairCount * (format.hasUnsignedSeconds ? 12 : 16))
        self.level = Int(try reader.readInt32())
        self.repairedAt = try reader.readInt64()
    }

    /// - Returns: the sum of the bucket counts.
    private static func skipHistogram(_ reader: inout ByteReader) throws(DecodingError) -> Int64 {
        var sum: Int64 = 0
        for _ in 0..<(try count(&reader)) {
            _ = try reader.readInt64()
            sum &+= try reader.readInt64()
        }
        return sum
    }

    private static func count(_ reader: inout ByteReader) throws(DecodingError) -> Int {
        let start: Int = reader.offset
        let count = Int(try reader.readInt32())
        guard (0...maximumBucketCount).contains(count) else {
            throw .invalid(offset: start, what: "a histogram with an invalid size")
        }
        return count
    }
}

/// Parses `Statistics.db`: a table of contents, then components that are each followed by a checksum.
///
///     count i32 · crc · (kind i32 · offset i32)* · crc · (component · crc)*       each crc is a CRC-32
///
/// The second checksum is seeded with the first. Versions before `na` have no checksums.
enum StatisticsFile {
    private static let statsKind: Int32 = 2
    private static let headerKind: Int32 = 3
    /// An upper bound on the number of component kinds in any version.
    private static let maximumComponentCount = 64

    static func parse(
        _ bytes: [UInt8], _ format: CassandraFormat
    ) throws(DecodingError) -> (CassandraStatistics, SerializationHeader) {
        var reader = ByteReader(bytes.span.bytes)
        let count = Int(try reader.readInt32())
        guard (0...maximumComponentCount).contains(count) else {
            throw .invalid(offset: 0, what: "a table of contents with an invalid size")
        }
        let hasChecksums: Bool = format.hasStatisticsChecksums
        let sizeChecksum: UInt32 = hasChecksums ? try verifyChecksum(&reader, bytes, from: 0, seed: 0) : 0
        let start: Int = reader.offset
        var offsets: [(kind: Int32, offset: Int)] = []
        for _ in 0..<count { offsets.append((try reader.readInt32(), Int(try reader.readInt32()))) }
        if hasChecksums { _ = try verifyChecksum(&reader, bytes, from: start, seed: sizeChecksum) }
        // ScyllaDB lists the components in any order.
        offsets.sort { $0.offset < $1.offset }
        var statistics: CassandraStatistics?
        var header: SerializationHeader?
        for (index, entry) in offsets.enumerated() {
            let next: Int = index + 1 < count ? offsets[index + 1].offset : bytes.count
            let end: Int = hasChecksums ? next - 4 : next
            guard entry.offset >= reader.offset, end >= entry.offset, next <= bytes.count else {
                throw .invalid(offset: start, what: "a component outside of the file")
            }
            try reader.skip(end - reader.offset)
            if hasChecksums { _ = try verifyChecksum(&reader, bytes, from: entry.offset, seed: 0) }
            var component = ByteReader(bytes.span.bytes.extracting(entry.offset..<end))
            do throws(DecodingError) {
                if entry.kind == statsKind { statistics = try CassandraStatistics(&component, format) }
                if entry.kind == headerKind { header = try SerializationHeader(&component, format) }
            } catch { throw error.moved(by: entry.offset) }
        }
        guard let statistics, let header else {
            throw .invalid(offset: start, what: "a table of contents without the types of the columns")
        }
        return (statistics, header)
    }

    /// Reads a checksum and verifies it against the bytes since `start`.
    private static func verifyChecksum(
        _ reader: inout ByteReader, _ bytes: [UInt8], from start: Int, seed: UInt32
    ) throws(DecodingError) -> UInt32 {
        let end: Int = reader.offset
        let computed: UInt32 = Checksum.crc32(bytes.span.bytes.extracting(start..<end), seed: seed)
        let stored: UInt32 = try reader.readUInt32()
        guard stored == computed else { throw .checksumMismatch(offset: end, stored: stored, computed: computed) }
        return computed
    }
}

extension DecodingError {
    func moved(by distance: Int) -> DecodingError {
        switch self {
        case .truncated(let offset, let missing): .truncated(offset: offset + distance, missing: missing)
        case .checksumMismatch(let offset, let stored, let computed):
            .checksumMismatch(offset: offset + distance, stored: stored, computed: computed)
        case .invalid(let offset, let what): .invalid(offset: offset + distance, what: what)
        case .newer: self
        }
    }
}
