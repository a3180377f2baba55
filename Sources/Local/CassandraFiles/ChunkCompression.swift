import CLZ4
import CZlib
import CZstd
import Primitives

/// Cassandra's compressors, by their names in `CompressionInfo.db`, which may differ from the table's schema.
enum ChunkCompression: String, Sendable {
    case lz4 = "LZ4Compressor"
    case zstd = "ZstdCompressor"
    case snappy = "SnappyCompressor"
    case deflate = "DeflateCompressor"
    case noop = "NoopCompressor"

    init?(className: String) {
        self.init(rawValue: className.split(separator: ".").last.map(String.init) ?? className)
    }

    /// Decompresses `source` into `target`. Returns false unless it decompresses to exactly `target.count` bytes.
    func decompress(_ source: UnsafeRawBufferPointer, into target: UnsafeMutableRawBufferPointer) -> Bool {
        guard source.count <= Int32.max, target.count <= Int32.max else { return false }
        switch self {
        case .lz4:
            // The length precedes the block. It is the only little-endian number in these files.
            guard source.count >= 4,
                UInt32(littleEndian: source.loadUnaligned(as: UInt32.self)) == UInt32(target.count)
            else { return false }
            let block = UnsafeRawBufferPointer(rebasing: source[4...])
            let count: Int32 = LZ4_decompress_safe(
                block.baseAddress?.assumingMemoryBound(to: CChar.self),
                target.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(block.count), Int32(target.count))
            return Int(count) == target.count
        case .zstd:
            let count: Int = ZSTD_decompress(target.baseAddress, target.count, source.baseAddress, source.count)
            return ZSTD_isError(count) == 0 && count == target.count
        case .snappy:
            guard let (byteCount, start) = Snappy.declaredLength(source), byteCount == target.count else {
                return false
            }
            return Snappy.decompress(source, from: start, into: target)
        case .deflate:
            var byteCount = uLongf(target.count)
            let status: Int32 = uncompress(
                target.baseAddress?.assumingMemoryBound(to: Bytef.self), &byteCount,
                source.baseAddress?.assumingMemoryBound(to: Bytef.self), uLong(source.count))
            return status == Z_OK && Int(byteCount) == target.count
        case .noop:
            guard source.count == target.count else { return false }
            target.copyMemory(from: source)
            return true
        }
    }
}

/// The header of `CompressionInfo.db`, which is followed by the chunk offsets.
///
///     name (u16 length · bytes) · option count i32 · (key · value)* · chunk length i32 · largest compressed length i32
///     · data length i64 · chunk count i32 · (offset i64)*
///
/// The largest compressed length exists since `na`.
struct ChunkIndex: Sendable {
    let compression: ChunkCompression
    /// The uncompressed size of each chunk except the last.
    let chunkByteCount: Int
    /// Chunks that do not compress below this size are stored uncompressed.
    let maximumCompressedByteCount: Int
    let contentByteCount: Int
    /// The number of non-empty chunks. A compacted SSTable may have a trailing empty one.
    let chunkCount: Int
    let offsetCount: Int
    let offsetsStart: Int

    /// Larger chunks are rejected. Cassandra's default is 16 KiB.
    private static let maximumChunkByteCount = 256 << 20

    /// - Throws: `.truncated` if more of the file is needed.
    init(_ bytes: RawSpan, _ format: CassandraFormat, unknownCompressor: inout String?) throws(DecodingError) {
        var reader = ByteReader(bytes)
        let name: String = try ChunkIndex.text(&reader)
        for _ in 0..<max(0, try reader.readInt32()) {
            _ = try ChunkIndex.text(&reader)
            _ = try ChunkIndex.text(&reader)
        }
        let start: Int = reader.offset
        let chunk = Int(try reader.readInt32())
        self.maximumCompressedByteCount = format.hasMaximumCompressedLength ? Int(try reader.readInt32()) : .max
        let content = Int(try reader.readInt64())
        self.offsetCount = Int(try reader.readInt32())
        guard (1...ChunkIndex.maximumChunkByteCount).contains(chunk), (0...(Int.max / 2)).contains(content),
            (content + chunk - 1) / chunk <= offsetCount
        else { throw .invalid(offset: start, what: "a number of chunks that does not fit the length of the data") }
        self.chunkCount = (content + chunk - 1) / chunk
        self.chunkByteCount = chunk
        self.contentByteCount = content
        self.offsetsStart = reader.offset
        guard let compression = ChunkCompression(className: name) else {
            unknownCompressor = name
            throw .invalid(offset: 0, what: "an unknown compressor")
        }
        self.compression = compression
    }

    private static func text(_ reader: inout ByteReader) throws(DecodingError) -> String {
        String(decoding: try reader.readArray(Int(try reader.readUInt16())), as: UTF8.self)
    }
}
