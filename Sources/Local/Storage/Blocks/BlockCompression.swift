internal import CLZ4
internal import CZstd
internal import Primitives

/// How the blocks of an SSTable are made smaller: the table's `compression` option.
package enum BlockCompression: Sendable, Equatable {
    case none
    case lz4
    /// Smaller than `lz4` and slower to write; read like it.
    case lz4High(level: Int32)
    case zstd(level: Int32)
}

/// How the stored form of one block is to be read back (docs/formats/sstable.md, Blocks).
enum BlockKind: UInt8 {
    case plain = 0
    case lz4 = 1
    case zstd = 2
    /// With the file's dictionary.
    case zstdDictionary = 3
}

/// Compresses the blocks of one file; keeps what the compressor needs between them.
final class BlockCompressor {
    private let compression: BlockCompression
    private let minimumRatio: Double
    private var context: OpaquePointer?
    /// What zstd has made of a dictionary.
    private var digested: OpaquePointer?

    init(_ compression: BlockCompression, minimumRatio: Double = 1) {
        self.compression = compression
        self.minimumRatio = minimumRatio
    }

    deinit {
        if let context { ZSTD_freeCCtx(context) }
        if let digested { ZSTD_freeCDict(digested) }
    }

    /// Has all blocks from now on begin with a dictionary, once; false when that cannot be.
    func begin(with dictionary: [UInt8]) -> Bool {
        guard case .zstd(let level) = compression, digested == nil else { return false }
        digested = ZSTD_createCDict(dictionary, dictionary.count, level)
        return digested != nil
    }

    /// Appends the compressed form of a block, or the block itself where that is not smaller enough, and says which it was.
    func append(_ bytes: UnsafeRawBufferPointer, to writer: inout ByteWriter) -> BlockKind {
        let start: Int = writer.count
        let kind: BlockKind
        switch compression {
        case .none: kind = .plain
        case .lz4, .lz4High:
            kind = .lz4
            appendLZ4(bytes, to: &writer)
        case .zstd(let level):
            kind = digested == nil ? .zstd : .zstdDictionary
            appendZstd(bytes, level, to: &writer)
        }
        let compressed: Int = writer.count - start
        if compressed > 0, compressed < bytes.count, Double(compressed) * minimumRatio <= Double(bytes.count) {
            return kind
        }
        writer.truncate(to: start)
        writer.write(bytes)
        return .plain
    }

    private func appendLZ4(_ bytes: UnsafeRawBufferPointer, to writer: inout ByteWriter) {
        let bound = Int(LZ4_compressBound(Int32(clamping: bytes.count)))
        guard bound > 0 else { return }
        writer.writeDirectly(upTo: bound) { target in
            let source: UnsafePointer<CChar>? = bytes.baseAddress?.assumingMemoryBound(to: CChar.self)
            let place: UnsafeMutablePointer<CChar>? = target.baseAddress?.assumingMemoryBound(to: CChar.self)
            let (count, room) = (Int32(clamping: bytes.count), Int32(clamping: target.count))
            if case .lz4High(let level) = compression {
                return Int(LZ4_compress_HC(source, place, count, room, level))
            }
            return Int(LZ4_compress_default(source, place, count, room))
        }
    }

    private func appendZstd(_ bytes: UnsafeRawBufferPointer, _ level: Int32, to writer: inout ByteWriter) {
        if context == nil { context = ZSTD_createCCtx() }
        guard let context else { return }
        writer.writeDirectly(upTo: ZSTD_compressBound(bytes.count)) { target in
            let written: Int
            if let digested {
                written = ZSTD_compress_usingCDict(
                    context, target.baseAddress, target.count, bytes.baseAddress, bytes.count, digested)
            } else {
                written = ZSTD_compressCCtx(
                    context, target.baseAddress, target.count, bytes.baseAddress, bytes.count, level)
            }
            return ZSTD_isError(written) != 0 ? 0 : written
        }
    }
}

/// Reads stored blocks back; keeps what the decompressor needs between them.
final class BlockDecompressor {
    /// Room beyond this goes back at the next smaller block.
    private static let keptByteCount: Int = 1 << 20

    private var context: OpaquePointer?
    private var packed = UnsafeMutableRawBufferPointer.allocate(byteCount: 64 * 1_024, alignment: 16)

    deinit {
        packed.deallocate()
        if let context { ZSTD_freeDCtx(context) }
    }

    /// Room for a packed block, which is there until the next call.
    func room(_ byteCount: Int) -> UnsafeMutableRawBufferPointer {
        if packed.count < byteCount || packed.count > max(byteCount, BlockDecompressor.keptByteCount) {
            packed.deallocate()
            packed = UnsafeMutableRawBufferPointer.allocate(byteCount: max(byteCount, 64 * 1_024), alignment: 16)
        }
        return UnsafeMutableRawBufferPointer(start: packed.baseAddress, count: byteCount)
    }

    /// Fills `target` with the original bytes; false when `source` is not the compressed form of as many.
    func decompress(
        _ source: UnsafeRawBufferPointer, _ kind: BlockKind, into target: UnsafeMutableRawBufferPointer,
        dictionary: BlockDictionary?
    ) -> Bool {
        switch kind {
        case .plain:
            guard source.count == target.count else { return false }
            target.copyMemory(from: source)
            return true
        case .lz4:
            guard source.count <= Int32.max, target.count <= Int32.max else { return false }
            let count = LZ4_decompress_safe(
                source.baseAddress?.assumingMemoryBound(to: CChar.self),
                target.baseAddress?.assumingMemoryBound(to: CChar.self), Int32(source.count), Int32(target.count))
            return Int(count) == target.count
        case .zstd, .zstdDictionary:
            if context == nil { context = ZSTD_createDCtx() }
            guard let context else { return false }
            if kind == .zstdDictionary {
                guard let dictionary else { return false }
                return dictionary.decompress(source, into: target, context)
            }
            let count = ZSTD_decompressDCtx(
                context, target.baseAddress, target.count, source.baseAddress, source.count)
            return ZSTD_isError(count) == 0 && count == target.count
        }
    }
}
