internal import CLZ4
internal import CZstd
internal import Primitives

/// How SSTable blocks are compressed: the table's `compression` option.
package enum BlockCompression: Sendable, Equatable {
    case none
    case lz4
    /// Smaller output and slower compression than `lz4`, with the same decompressor.
    case lz4High(level: Int32)
    case zstd(level: Int32)
}

/// The encoding of one stored block (docs/formats/sstable.md, Blocks).
enum BlockKind: UInt8 {
    case plain = 0
    case lz4 = 1
    case zstd = 2
    /// Zstd with the SSTable's dictionary.
    case zstdDictionary = 3
}

/// Compresses the blocks of one SSTable, reusing the compression context.
final class BlockCompressor {
    private let compression: BlockCompression
    private let minimumRatio: Double
    private var context: OpaquePointer?
    /// The digested zstd dictionary.
    private var digested: OpaquePointer?

    init(_ compression: BlockCompression, minimumRatio: Double = 1) {
        self.compression = compression
        self.minimumRatio = minimumRatio
    }

    deinit {
        if let context { ZSTD_freeCCtx(context) }
        if let digested { ZSTD_freeCDict(digested) }
    }

    /// Uses a dictionary for all later blocks. Returns false if one is already set or it cannot be used.
    func begin(with dictionary: [UInt8]) -> Bool {
        guard case .zstd(let level) = compression, digested == nil else { return false }
        digested = ZSTD_createCDict(dictionary, dictionary.count, level)
        return digested != nil
    }

    /// Appends the compressed block, or the raw block if compression saves too little. Returns the encoding used.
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
            let destination: UnsafeMutablePointer<CChar>? = target.baseAddress?.assumingMemoryBound(to: CChar.self)
            let (count, capacity) = (Int32(clamping: bytes.count), Int32(clamping: target.count))
            if case .lz4High(let level) = compression {
                return Int(LZ4_compress_HC(source, destination, count, capacity, level))
            }
            return Int(LZ4_compress_default(source, destination, count, capacity))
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

/// Decompresses stored blocks, reusing the decompression context.
package final class BlockDecompressor {
    /// A buffer larger than this is shrunk when the next smaller block is read.
    private static let retainedByteCountLimit: Int = 1 << 20

    private var context: OpaquePointer?
    private var packed = UnsafeMutableRawBufferPointer.allocate(byteCount: 0, alignment: 16)

    package init() {}

    deinit {
        packed.deallocate()
        if let context { ZSTD_freeDCtx(context) }
    }

    /// Returns a buffer for a packed block, valid until the next call.
    func buffer(_ byteCount: Int) -> UnsafeMutableRawBufferPointer {
        if packed.count < byteCount || packed.count > max(byteCount, BlockDecompressor.retainedByteCountLimit) {
            packed.deallocate()
            packed = UnsafeMutableRawBufferPointer.allocate(byteCount: max(byteCount, 64 * 1_024), alignment: 16)
        }
        return UnsafeMutableRawBufferPointer(start: packed.baseAddress, count: byteCount)
    }

    /// Decompresses `source` into `target`. Returns false if it is malformed or does not fill `target` exactly.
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
