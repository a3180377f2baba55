internal import Primitives

/// The offset and size of a block in its file.
package struct BlockLocation: Equatable, Sendable {
    package var offset: Int
    /// Includes the trailer.
    package var storedByteCount: Int

    /// The maximum file size. A larger offset indicates corruption.
    static let offsetLimit: Int = 1 << 56

    func write(to writer: inout ByteWriter) {
        writer.writeUnsignedVint(UInt64(offset))
        writer.writeLength(storedByteCount)
    }

    /// Decodes a location encoded by `write`. The caller has validated the enclosing block. A location outside the file
    /// is detected when the block is fetched.
    @inline(__always)
    package init(_ body: UnsafeRawBufferPointer) {
        guard let start = body.baseAddress, body.count >= 2, let end = body.baseAddress?.advanced(by: body.count),
            let (offset, rest) = loadCheckedVint(start, end: end),
            let (count, _) = loadCheckedVint(rest, end: end), offset < BlockLocation.offsetLimit
        else {
            self.init(offset: -1, storedByteCount: 0)
            return
        }
        self.init(offset: offset, storedByteCount: count)
    }

    init(offset: Int, storedByteCount: Int) {
        self.offset = offset
        self.storedByteCount = storedByteCount
    }
}

/// The on-disk format of a block (docs/formats/sstable.md, Blocks):
///
///     stored := payload · kind u8 · raw byte count u32 · CRC-32C u32
///
/// The checksum covers the block's file offset followed by all bytes before the checksum, so a block that is read from
/// the wrong offset is also detected as corrupt.
package enum BlockEnvelope {
    static let trailerByteCount: Int = 9
    /// A flag in the kind byte: the decompressed payload is a packed block.
    static let packedMark: UInt8 = 0x10
    /// The maximum uncompressed block size. A larger length is treated as corruption and is not allocated.
    static let rawByteCountLimit: Int = 1 << 30

    static func checksum(of stored: UnsafeRawBufferPointer, at offset: Int) -> UInt32 {
        var bigEndianOffset: UInt64 = UInt64(truncatingIfNeeded: offset).bigEndian
        let seed: UInt32 = withUnsafeBytes(of: &bigEndianOffset) { Checksum.crc32c($0) }
        return Checksum.crc32c(stored, seed: seed)
    }

    /// Appends a block that will be stored at `offset`, and returns its location.
    static func append(
        _ raw: UnsafeRawBufferPointer, at offset: Int, isPacked: Bool = false, compressor: BlockCompressor,
        to writer: inout ByteWriter
    ) -> BlockLocation {
        let start: Int = writer.count
        let kind: BlockKind = compressor.append(raw, to: &writer)
        writer.write(kind.rawValue | (isPacked ? packedMark : 0))
        writer.write(UInt32(truncatingIfNeeded: raw.count))
        let sum: UInt32 = writer.withUnsafeBytes { bytes in
            checksum(of: UnsafeRawBufferPointer(rebasing: bytes[start...]), at: offset)
        }
        writer.write(sum)
        return BlockLocation(offset: offset, storedByteCount: writer.count - start)
    }

    /// Whether a stored block has a valid trailer and checksum.
    package static func isIntact(_ stored: UnsafeRawBufferPointer, at offset: Int) -> Bool {
        (try? StoredPart(stored, at: offset)) != nil
    }

    /// Verifies a stored part and returns its contents in new memory, which the caller must free.
    static func open(
        _ stored: UnsafeRawBufferPointer, at offset: Int, decompressor: BlockDecompressor
    ) throws(BlockCorruption) -> UnsafeMutableRawBufferPointer {
        let part: StoredPart = try StoredPart(stored, at: offset)
        guard !part.isPacked else {
            throw BlockCorruption(offset: offset, reason: "a block has an unexpected type")
        }
        return try decompress(part, at: offset, decompressor, nil)
    }

    /// Verifies a stored block and converts it to the in-memory format.
    ///
    /// Hot: once per block read from disk.
    static func openBlock(
        _ stored: UnsafeRawBufferPointer, at offset: Int, decompressor: BlockDecompressor,
        dictionary: BlockDictionary? = nil
    ) throws(BlockCorruption) -> Block {
        let part: StoredPart = try StoredPart(stored, at: offset)
        guard part.isPacked else {
            return try Block(adopting: try decompress(part, at: offset, decompressor, dictionary), at: offset)
        }
        let unpacked: UnsafeMutableRawBufferPointer?
        if part.kind == .plain {
            unpacked = BlockUnpacker.unpack(part.payload)
        } else {
            let packed: UnsafeMutableRawBufferPointer = decompressor.buffer(part.rawByteCount)
            guard decompressor.decompress(part.payload, part.kind, into: packed, dictionary: dictionary) else {
                throw BlockCorruption(offset: offset, reason: "a block cannot be decompressed")
            }
            unpacked = BlockUnpacker.unpack(UnsafeRawBufferPointer(packed))
        }
        guard let unpacked else {
            throw BlockCorruption(offset: offset, reason: "a packed block has a broken structure")
        }
        return try Block(adopting: unpacked, at: offset, isUnpacked: true)
    }

    private static func decompress(
        _ part: StoredPart, at offset: Int, _ decompressor: BlockDecompressor, _ dictionary: BlockDictionary?
    ) throws(BlockCorruption) -> UnsafeMutableRawBufferPointer {
        let count: Int = part.rawByteCount
        let target = UnsafeMutableRawBufferPointer.allocate(byteCount: max(1, count), alignment: 16)
        let output = UnsafeMutableRawBufferPointer(start: target.baseAddress, count: count)
        guard decompressor.decompress(part.payload, part.kind, into: output, dictionary: dictionary) else {
            target.deallocate()
            throw BlockCorruption(offset: offset, reason: "a block cannot be decompressed")
        }
        return output
    }

    /// The contents of an envelope whose checksum has been verified.
    private struct StoredPart {
        var payload: UnsafeRawBufferPointer
        var kind: BlockKind
        var isPacked: Bool
        var rawByteCount: Int

        init(_ stored: UnsafeRawBufferPointer, at offset: Int) throws(BlockCorruption) {
            guard let start = stored.baseAddress, stored.count >= trailerByteCount else {
                throw BlockCorruption(offset: offset, reason: "a block is shorter than its trailer")
            }
            let checked = UnsafeRawBufferPointer(start: start, count: stored.count - 4)
            let sum = UInt32(bigEndian: start.loadUnaligned(fromByteOffset: stored.count - 4, as: UInt32.self))
            guard checksum(of: checked, at: offset) == sum else {
                throw BlockCorruption(offset: offset, reason: "the checksum of a block does not match")
            }
            let count = Int(UInt32(bigEndian: start.loadUnaligned(fromByteOffset: stored.count - 8, as: UInt32.self)))
            let kind: UInt8 = stored[stored.count - trailerByteCount]
            payload = UnsafeRawBufferPointer(start: start, count: stored.count - trailerByteCount)
            guard let blockKind = BlockKind(rawValue: kind & ~packedMark), count <= rawByteCountLimit,
                blockKind != .lz4 || count <= (payload.count + 1) &* 256
            else {
                throw BlockCorruption(offset: offset, reason: "the trailer of a block is invalid")
            }
            self.kind = blockKind
            isPacked = kind & packedMark != 0
            rawByteCount = count
        }
    }
}

/// Corruption in a block. The caller, which knows the file, converts it to a `StorageError`.
package struct BlockCorruption: Error {
    package var offset: Int
    package var reason: String

    package init(offset: Int, reason: String) {
        self.offset = offset
        self.reason = reason
    }
}

/// Reads a variable-length integer (`ByteWriter.writeUnsignedVint`) from an already validated block.
///
/// Hot: three times per row that a search visits.
@inline(__always)
func loadVint(_ cursor: inout UnsafeRawPointer) -> Int {
    let first: UInt8 = cursor.load(as: UInt8.self)
    if first < 0x80 {
        cursor += 1
        return Int(first)
    }
    if first < 0xC0 {
        defer { cursor += 2 }
        return Int(UInt16(bigEndian: cursor.loadUnaligned(as: UInt16.self)) & 0x3FFF)
    }
    // Use a copy, so that the caller's pointer can stay in a register.
    var moved: UnsafeRawPointer = cursor
    defer { cursor = moved }
    return loadLongVint(&moved, first)
}

@inline(never)
private func loadLongVint(_ cursor: inout UnsafeRawPointer, _ first: UInt8) -> Int {
    let extra: Int = (~first).leadingZeroBitCount
    var value: UInt64 = extra >= 7 ? 0 : UInt64(first & (0xFF >> UInt8(extra + 1)))
    for index in 0..<extra { value = value << 8 | UInt64(cursor.load(fromByteOffset: index + 1, as: UInt8.self)) }
    cursor += extra + 1
    return Int(truncatingIfNeeded: value)
}

/// Reads a variable-length integer from unvalidated bytes. Returns nil if it extends past `end` or is negative.
@inline(__always)
func loadCheckedVint(_ start: UnsafeRawPointer, end: UnsafeRawPointer) -> (value: Int, next: UnsafeRawPointer)? {
    guard start < end else { return nil }
    let extra: Int = (~start.load(as: UInt8.self)).leadingZeroBitCount
    guard end - start > extra else { return nil }
    var cursor: UnsafeRawPointer = start
    let value: Int = loadVint(&cursor)
    return value < 0 ? nil : (value, cursor)
}
