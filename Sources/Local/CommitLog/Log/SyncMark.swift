import Primitives

/// A physical location in the commit log: a segment and an offset.
struct SegmentOffset: Hashable, Comparable, Sendable {
    var segment: UInt64
    var offset: Int

    static func < (left: SegmentOffset, right: SegmentOffset) -> Bool {
        left.segment != right.segment ? left.segment < right.segment : left.offset < right.offset
    }
}

/// A record in a segment's first page of what was durable after a sync. Unreadable data before these locations is
/// corrupt. Unreadable data after them may be a write torn by a crash.
///
///     page := slot (2,048 bytes) · slot            consecutive marks alternate between the slots
///     slot := magic u32 · segment u64 · trusted from u64 · number u64 · heads before u32 · end of the previous segment u32
///             · shard count u16 · (segment u64 · offset u32) for each shard · CRC-32C u32
struct SyncMark: Equatable {
    static let magic: UInt32 = 0x4D4C_534D
    static let slotByteCount: Int = 2_048
    /// The number of shards that fit in a slot. Further shards are not recorded.
    static let shardLimit: Int = 160

    /// The segment that the mark is in.
    var segment: UInt64
    var trustedFrom: UInt64
    /// The sequence number of the mark within a process run.
    var number: UInt64
    /// All chunks of the segment that start before this offset are present.
    var headersDurableBefore: Int
    /// Like `headersDurableBefore`, for the previous segment. 0 if that segment is untrusted.
    var previousEnd: Int
    /// The end of each shard's last record. All earlier records are present.
    var ends: [SegmentOffset]

    var slotOffset: Int { Int(number & 1) * SyncMark.slotByteCount }
}

extension SyncMark {
    func write(to writer: inout ByteWriter) {
        let start: Int = writer.count
        writer.write(SyncMark.magic)
        writer.write(segment)
        writer.write(trustedFrom)
        writer.write(number)
        writer.write(UInt32(truncatingIfNeeded: headersDurableBefore))
        writer.write(UInt32(truncatingIfNeeded: previousEnd))
        let endCount: Int = min(ends.count, SyncMark.shardLimit)
        writer.write(UInt16(truncatingIfNeeded: endCount))
        for end in ends.prefix(endCount) {
            writer.write(end.segment)
            writer.write(UInt32(truncatingIfNeeded: end.offset))
        }
        let checksum: UInt32 = Checksum.crc32c(writer.span.extracting(start..<writer.count))
        writer.write(checksum)
    }

    /// Reads a slot. Throws if it holds no valid mark of this segment.
    init(_ slot: RawSpan, segment expectedSegment: UInt64) throws(DecodingError) {
        var reader = ByteReader(slot)
        let magic: UInt32 = try reader.readUInt32()
        self.segment = try reader.readUInt64()
        guard magic == SyncMark.magic, segment == expectedSegment else { throw .invalid(offset: 0, what: "not a mark") }
        self.trustedFrom = try reader.readUInt64()
        self.number = try reader.readUInt64()
        self.headersDurableBefore = Int(try reader.readUInt32())
        self.previousEnd = Int(try reader.readUInt32())
        let count = Int(try reader.readUInt16())
        self.ends = []
        for _ in 0..<count {
            let endSegment: UInt64 = try reader.readUInt64()
            ends.append(SegmentOffset(segment: endSegment, offset: Int(try reader.readUInt32())))
        }
        let computed: UInt32 = Checksum.crc32c(slot.extracting(0..<reader.offset))
        let offset: Int = reader.offset
        let stored: UInt32 = try reader.readUInt32()
        guard stored == computed else { throw .checksumMismatch(offset: offset, stored: stored, computed: computed) }
    }
}
