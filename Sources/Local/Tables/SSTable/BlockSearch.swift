internal import CZstd
internal import Primitives

/// Finds block boundaries in an SSTable's bytes without an index.
///
/// Blocks are contiguous. Each ends with its kind, its uncompressed length, and a checksum of its file offset and
/// contents (docs/formats/sstable.md, Blocks). Given a start, the end is the first position where the checksum matches.
/// After a corrupt range no start is known, so every plausible trailer is tried, and its checksum is run backward until
/// it matches a start. That costs one step per byte that the trailer says its block may have.
struct BlockSearch {
    /// After a corrupt range, blocks with a larger uncompressed size are not found.
    static let rawByteCountLimit: Int = 64 << 20

    let bytes: [UInt8]
    /// The file offset of `bytes`.
    let offset: Int
    /// The initial checksum state for a block starting at each position from `offset`, computed on demand.
    private var starts: [UInt32] = []

    init(_ bytes: [UInt8], at offset: Int) {
        self.bytes = bytes
        self.offset = offset
    }

    /// A candidate block trailer.
    private struct Trailer {
        let kind: BlockKind
        let rawByteCount: Int
        let checksum: UInt32

        /// Returns nil if the bytes cannot be a trailer.
        @inline(__always)
        init?(_ address: UnsafeRawPointer) {
            guard let blockKind = BlockKind(rawValue: address.load(as: UInt8.self) & ~BlockEnvelope.packedMark) else {
                return nil
            }
            kind = blockKind
            rawByteCount = Int(UInt32(bigEndian: address.loadUnaligned(fromByteOffset: 1, as: UInt32.self)))
            guard rawByteCount <= BlockEnvelope.rawByteCountLimit else { return nil }
            checksum = UInt32(bigEndian: address.loadUnaligned(fromByteOffset: 5, as: UInt32.self))
        }

        /// Whether the trailer is consistent with this payload size.
        @inline(__always)
        func fits(_ payloadByteCount: Int) -> Bool {
            switch kind {
            case .plain: rawByteCount == payloadByteCount
            case .lz4: rawByteCount <= (payloadByteCount + 1) &* 256
            case .zstd, .zstdDictionary: true
            }
        }

        /// Whether bytes with a matching checksum really are a payload. Any length is plausible for zstd, so a few
        /// candidates per TiB have a matching checksum by chance.
        func matchesFrame(_ payload: UnsafeRawBufferPointer) -> Bool {
            kind == .plain || kind == .lz4
                || ZSTD_findFrameCompressedSize(payload.baseAddress, payload.count) == payload.count
        }
    }

    /// Returns the end of the block at `start`, or nil if no block ends within `bytes`. Both are indexes into `bytes`.
    ///
    /// It examines each byte once, at about 1 GiB/s.
    func end(from start: Int) -> Int? {
        bytes.withUnsafeBytes { bytes in
            guard let base = bytes.baseAddress, start >= 0 else { return nil }
            var checked: Int = start
            var sum: UInt32 = offsetChecksum(start)
            var trailer: Int = start
            while trailer + BlockEnvelope.trailerByteCount <= bytes.count {
                if let found = Trailer(base + trailer), found.fits(trailer - start) {
                    let covered: Int = trailer + BlockEnvelope.trailerByteCount - 4
                    sum = Checksum.crc32c(UnsafeRawBufferPointer(rebasing: bytes[checked..<trailer]), seed: sum)
                    checked = trailer
                    if Checksum.crc32c(UnsafeRawBufferPointer(rebasing: bytes[trailer..<covered]), seed: sum)
                        == found.checksum,
                        found.matchesFrame(UnsafeRawBufferPointer(rebasing: bytes[start..<trailer]))
                    {
                        return covered + 4
                    }
                }
                trailer += 1
            }
            return nil
        }
    }

    /// Returns the block whose trailer is at `trailer`, if it starts at or after `first`.
    ///
    /// - Parameter steps: incremented by the number of bytes examined.
    mutating func block(endingWithTrailerAt trailer: Int, from first: Int, _ steps: inout Int) -> Range<Int>? {
        let end: Int = trailer + BlockEnvelope.trailerByteCount
        guard first >= 0, first <= trailer, end <= bytes.count else { return nil }
        let found: Trailer? = bytes.withUnsafeBytes { bytes in bytes.baseAddress.flatMap { Trailer($0 + trailer) } }
        guard let found, found.rawByteCount <= BlockSearch.rawByteCountLimit else { return nil }
        if found.kind == .plain {
            let start: Int = trailer - found.rawByteCount
            guard start >= first else { return nil }
            steps += found.rawByteCount
            let sum: UInt32 = bytes.withUnsafeBytes { bytes in
                BlockEnvelope.checksum(
                    of: UnsafeRawBufferPointer(rebasing: bytes[start..<(end - 4)]), at: offset + start)
            }
            return sum == found.checksum ? start..<end : nil
        }
        while starts.count <= trailer { starts.append(~offsetChecksum(starts.count)) }
        // Compression never makes a block larger.
        let earliestStart: Int = max(first, trailer - found.rawByteCount)
        steps += trailer - earliestStart
        return bytes.withUnsafeBytes { bytes in
            starts.withUnsafeBufferPointer { starts in
                ReversedChecksum.table.withUnsafeBufferPointer { table in
                    var state: UInt32 = ~found.checksum
                    var start: Int = end - 4
                    while start > trailer {
                        start &-= 1
                        state = ReversedChecksum.step(state, back: bytes[start], table)
                    }
                    while start > earliestStart {
                        start &-= 1
                        state = ReversedChecksum.step(state, back: bytes[start], table)
                        if state == starts[start], found.fits(trailer - start),
                            found.matchesFrame(UnsafeRawBufferPointer(rebasing: bytes[start..<trailer]))
                        {
                            return start..<end
                        }
                    }
                    return nil
                }
            }
        }
    }

    /// The checksum of the file offset of `index`, which seeds the checksum of a block that starts there.
    private func offsetChecksum(_ index: Int) -> UInt32 {
        var fileOffset: UInt64 = UInt64(truncatingIfNeeded: offset + index).bigEndian
        return withUnsafeBytes(of: &fileOffset) { Checksum.crc32c($0) }
    }
}

/// Runs CRC-32C backward, one byte at a time.
///
/// A forward step is `state >> 8 ^ table[(state ^ byte) & 255]`. The top bytes of the table entries are all distinct,
/// so the top byte of the new state identifies the entry, and hence the previous state.
private enum ReversedChecksum {
    /// Indexed by a state's top byte: the value to XOR with the shifted state to undo a step over a zero byte.
    static let table: [UInt32] = {
        var table = [UInt32](repeating: 0, count: 256)
        for index in 0..<256 {
            var entry = UInt32(index)
            for _ in 0..<8 { entry = entry >> 1 ^ (entry & 1 == 1 ? 0x82F6_3B78 : 0) }
            table[Int(entry >> 24)] = entry << 8 ^ UInt32(index)
        }
        return table
    }()

    @inline(__always)
    static func step(_ state: UInt32, back byte: UInt8, _ table: UnsafeBufferPointer<UInt32>) -> UInt32 {
        state << 8 ^ table[Int(state >> 24)] ^ UInt32(byte)
    }
}
