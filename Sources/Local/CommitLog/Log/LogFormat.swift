import Primitives

/// The format of a commit log segment (docs/formats/commitlog.md).
enum LogFormat {
    static let pageByteCount: Int = 4_096
    /// Chunks start at multiples of this, so that replay can find the next chunk after a corrupt region.
    static let chunkAlignment: Int = 512
    /// The first chunk follows the page of sync marks.
    static let firstChunkOffset: Int = pageByteCount
    static let recordHeaderByteCount: Int = 8
    /// XORed into the checksum of an encrypted record.
    static let sealedMask: UInt32 = 0x5345_414C
    static let keyPurpose: String = "commit log"
    /// The length field value that terminates an open chunk when its shard moves on to another.
    static let endOfChunk: UInt32 = .max
    /// The chunk size that a shard reserves in periodic mode.
    static let openChunkByteCount: Int = 64 << 10

    static func rounded(_ byteCount: Int, to unit: Int) -> Int {
        (byteCount &+ unit &- 1) / unit &* unit
    }

    /// Returns the checksum seed of a record. It includes the record's position and shard, so stale records in a
    /// recycled file are never mistaken for this one.
    ///
    /// Hot: once per record.
    @inline(__always)
    static func seed(_ position: LogPosition, shard: Int, length: UInt32) -> UInt32 {
        let low = UInt32(truncatingIfNeeded: position.value)
        let high = UInt32(truncatingIfNeeded: position.value >> 32)
        return low ^ high &* 0x9E37_79B1 ^ UInt32(truncatingIfNeeded: shard) &* 0x85EB_CA6B ^ length &* 0xC2B2_AE35
    }

    @inline(__always)
    static func checksum(_ bytes: UnsafeRawBufferPointer, _ position: LogPosition, shard: Int) -> UInt32 {
        let length = UInt32(truncatingIfNeeded: bytes.count)
        return Checksum.crc32c(bytes, seed: seed(position, shard: shard, length: length))
    }

    static func segmentName(_ id: UInt64) -> String {
        let digits = String(id)
        return "commitlog-" + String(repeating: "0", count: max(0, 20 - digits.utf8.count)) + digits + ".log"
    }

    /// Parses the segment ID from a file name. Returns nil for other files.
    static func segmentID(_ name: String) -> UInt64? {
        guard name.hasPrefix("commitlog-"), name.hasSuffix(".log"), name.utf8.count == 34 else { return nil }
        return UInt64(name.dropFirst(10).dropLast(4))
    }
}

/// The header of a chunk, which is a run of records written by one shard.
///
///     head := magic u32 · version u16 · kind u8 · 0 u8 · segment u64 · trusted from u64 · durable before u32
///             · byte count u32 · first position u64 · shard u16 · 0 u16 · record count u32 · extent u32
///             · end of the previous segment u32 · segment byte count u32 · CRC-32C u32
struct ChunkHeader: Equatable {
    enum Kind: UInt8 {
        /// Written in one piece, with all its records.
        case exact = 0
        /// Reserved, and filled record by record.
        case open = 1
    }

    static let byteCount: Int = 64
    static let magic: UInt32 = 0x4D4C_434B
    static let version: UInt16 = 1

    var kind: Kind
    var segment: UInt64
    /// The first segment to which this header's durability claims apply.
    var trustedFrom: UInt64
    /// Everything before this offset of the segment was durable when this chunk was written. 0 in open chunks.
    var durableBefore: Int
    /// The size of the header and records. For an open chunk, the reserved size.
    var byteCount: Int
    var firstPosition: LogPosition
    var shard: Int
    /// 0 in open chunks.
    var recordCount: Int
    /// The distance from the start of this chunk to the start of the next.
    var extent: Int
    /// The end of the previous segment's chunks. 0 if that segment is untrusted or does not exist.
    var previousEnd: Int
    /// The size of the segment file. 0 in logs from older releases, which also did not remove segments in order.
    var segmentByteCount: Int
}

extension ChunkHeader {
    func write(to writer: inout ByteWriter) {
        let start: Int = writer.count
        writer.write(ChunkHeader.magic)
        writer.write(ChunkHeader.version)
        writer.write(kind.rawValue)
        writer.write(UInt8(0))
        writer.write(segment)
        writer.write(trustedFrom)
        writer.write(UInt32(truncatingIfNeeded: durableBefore))
        writer.write(UInt32(truncatingIfNeeded: byteCount))
        writer.write(firstPosition.value)
        writer.write(UInt16(truncatingIfNeeded: shard))
        writer.write(UInt16(0))
        writer.write(UInt32(truncatingIfNeeded: recordCount))
        writer.write(UInt32(truncatingIfNeeded: extent))
        writer.write(UInt32(truncatingIfNeeded: previousEnd))
        writer.write(UInt32(truncatingIfNeeded: segmentByteCount))
        let checksum: UInt32 = Checksum.crc32c(writer.span.extracting(start..<writer.count))
        writer.write(checksum)
    }

    /// Reads a header, or returns nil if it is invalid or from another segment. The file may end before the chunk.
    init?(_ bytes: RawSpan, segment expectedSegment: UInt64) {
        guard bytes.byteCount >= ChunkHeader.byteCount else { return nil }
        let head: RawSpan = bytes.extracting(0..<ChunkHeader.byteCount)
        // Check the magic first, because this runs for every sector past the end of the log.
        guard UInt32(bigEndian: unsafe head.unsafeLoadUnaligned(as: UInt32.self)) == ChunkHeader.magic else {
            return nil
        }
        guard let read = try? ChunkHeader(checking: head), read.segment == expectedSegment else { return nil }
        guard read.extent >= ChunkHeader.byteCount, read.extent % LogFormat.chunkAlignment == 0 else { return nil }
        guard read.byteCount >= ChunkHeader.byteCount, read.byteCount <= read.extent else { return nil }
        self = read
    }

    private init(checking bytes: RawSpan) throws(DecodingError) {
        var reader = ByteReader(bytes)
        guard try reader.readUInt32() == ChunkHeader.magic, try reader.readUInt16() == ChunkHeader.version,
            let kind = Kind(rawValue: try reader.readUInt8())
        else { throw .invalid(offset: 0, what: "not the head of a chunk") }
        try reader.skip(1)
        self.kind = kind
        self.segment = try reader.readUInt64()
        self.trustedFrom = try reader.readUInt64()
        self.durableBefore = Int(try reader.readUInt32())
        self.byteCount = Int(try reader.readUInt32())
        self.firstPosition = LogPosition(try reader.readUInt64())
        self.shard = Int(try reader.readUInt16())
        try reader.skip(2)
        self.recordCount = Int(try reader.readUInt32())
        self.extent = Int(try reader.readUInt32())
        self.previousEnd = Int(try reader.readUInt32())
        self.segmentByteCount = Int(try reader.readUInt32())
        let computed: UInt32 = Checksum.crc32c(bytes.extracting(0..<60))
        let stored: UInt32 = try reader.readUInt32()
        guard stored == computed else { throw .checksumMismatch(offset: 60, stored: stored, computed: computed) }
    }
}
