import Cluster
import Primitives

/// The mutations that one node applied in a span of time (docs/formats/archive.md).
///
///     segment := magic u32 · version u8 · block* · CRC-32C u32
///     block   := original length u32 · stored length u32 · LZ4 of record*
///     record  := arrival time i64 · table incarnation vint · length vint · mutation
package struct ArchiveSegment: Sendable {
    package enum Defect: Error {
        case wrongChecksum
        case unknownFormat
    }

    struct Record {
        let microseconds: Int64
        let incarnation: UInt64
        let mutation: [UInt8]
    }

    private let bytes: [UInt8]
    private var offset: Int = ArchiveSegment.header.count

    private static let header: [UInt8] = Array("MLAR".utf8) + [1]
    static let maximumBlockByteCount: Int = 256 << 20

    /// Hot: once per archived write.
    static func append(_ mutation: RawSpan, incarnation: UInt64, at microseconds: Int64, to records: inout ByteWriter) {
        records.write(microseconds)
        records.writeUnsignedVint(incarnation)
        records.writeLength(mutation.byteCount)
        records.write(mutation)
    }

    static func block(of records: borrowing ByteWriter) -> [UInt8] {
        var block: ByteWriter = ByteWriter()
        block.write(UInt32(clamping: records.count))
        block.write(UInt32(0))
        records.withUnsafeBytes { FrameCompression.compress($0, &block) }
        block.overwrite(UInt32(clamping: block.count - 8), at: 4)
        return block.array()
    }

    /// Consumes the blocks one by one, so that they are not in memory twice.
    package static func encode(_ blocks: inout [[UInt8]], key: String) async -> [UInt8] {
        var bytes: [UInt8] = header
        bytes.reserveCapacity(blocks.reduce(header.count + 4) { $0 + $1.count })
        blocks.reverse()
        while let block = blocks.popLast() {
            bytes += block
            await Task.yield()
        }
        let trailer: [UInt8] = await checksum(bytes, key: key)
        bytes += trailer
        return bytes
    }

    /// The key encodes the time span, so the checksum covers it too.
    private static func checksum(_ bytes: [UInt8], key: String) async -> [UInt8] {
        let seed: UInt32 = await Checksum.yieldingCRC32C(Array(key.utf8))
        let checksum: UInt32 = await Checksum.yieldingCRC32C(bytes, seed: seed)
        return [24, 16, 8, 0].map { (shift: UInt32) in UInt8(truncatingIfNeeded: checksum >> shift) }
    }

    /// Checks the stored bytes of a segment.
    package init(_ object: consuming [UInt8], key: String) async throws(Defect) {
        var bytes: [UInt8] = object
        let stored: [UInt8] = bytes.suffix(4)
        bytes.removeLast(stored.count)
        guard await ArchiveSegment.checksum(bytes, key: key) == stored else { throw .wrongChecksum }
        guard bytes.starts(with: ArchiveSegment.header) else { throw .unknownFormat }
        self.bytes = bytes
    }

    /// All its blocks, for `encode`.
    package var blocks: [UInt8] { Array(bytes.dropFirst(ArchiveSegment.header.count)) }

    /// Returns the records of the next block, or nil at the end.
    mutating func nextBlock() throws(DecodingError) -> [Record]? {
        let bytes: [UInt8] = self.bytes
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        try reader.skip(offset)
        if reader.isAtEnd { return nil }
        let byteCount: Int = Int(try reader.readUInt32())
        let stored: [UInt8] = try reader.readArray(Int(try reader.readUInt32()))
        var original: ByteWriter = ByteWriter()
        guard byteCount <= ArchiveSegment.maximumBlockByteCount,
            stored.withUnsafeBytes({ FrameCompression.decompress($0, byteCount: byteCount, &original) })
        else { throw .invalid(offset: offset, what: "a block that cannot be decompressed") }
        offset = reader.offset
        return try ArchiveSegment.records(in: original.span)
    }

    private static func records(in block: RawSpan) throws(DecodingError) -> [Record] {
        var reader: ByteReader = ByteReader(block)
        var records: [Record] = []
        while !reader.isAtEnd {
            records.append(
                Record(
                    microseconds: try reader.readInt64(), incarnation: try reader.readUnsignedVint(),
                    mutation: try reader.readArray(try reader.readLength())))
        }
        return records
    }
}
