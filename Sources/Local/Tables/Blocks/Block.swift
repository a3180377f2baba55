import CPrefetch
internal import DataModel
internal import Primitives

/// One decompressed SSTable block: partition segments, each with rows in ascending clustering order.
///
/// Rows, range tombstones and index entries all use this block format (docs/formats/sstable.md, Blocks). The
/// initializer validates everything that searches rely on for memory safety, so searches can use raw pointers. The
/// block is immutable. Pointers into it stay valid while the caller holds a reference.
///
/// `Sendable` is unchecked because nothing is written after `init`.
package final class Block: CachedPart, @unchecked Sendable {
    let base: UnsafeRawPointer
    package let segmentCount: Int
    /// The ordinals of the segments' tokens, ascending, 8 bytes each, big-endian.
    private let tokens: UnsafeRawPointer
    /// The start offset of each segment, 4 bytes each, big-endian.
    private let offsets: UnsafeRawPointer
    private let segmentsEnd: Int

    /// Takes ownership of `memory`, which must come from `allocate`, and frees it even if the initializer throws.
    ///
    /// - Parameter isUnpacked: true if `BlockUnpacker` produced the bytes, in which case they are already validated.
    init(
        adopting memory: UnsafeMutableRawBufferPointer, at fileOffset: Int, isUnpacked: Bool = false
    ) throws(BlockCorruption) {
        guard let start = memory.baseAddress, memory.count >= 4 else {
            memory.deallocate()
            throw BlockCorruption(offset: fileOffset, reason: "a block is empty")
        }
        let count = Int(UInt32(bigEndian: start.loadUnaligned(fromByteOffset: memory.count - 4, as: UInt32.self)))
        guard count > 0, count <= (memory.count - 4) / 12 else {
            memory.deallocate()
            throw BlockCorruption(offset: fileOffset, reason: "a block has an impossible number of segments")
        }
        self.base = UnsafeRawPointer(start)
        self.segmentCount = count
        self.segmentsEnd = memory.count - 4 - count * 12
        self.tokens = UnsafeRawPointer(start) + segmentsEnd
        self.offsets = UnsafeRawPointer(start) + (segmentsEnd + count * 8)
        super.init(byteCount: memory.count)
        if isUnpacked {
            expensively { require(isWellFormed(), "a packed block becomes a whole one") }
            return
        }
        guard isWellFormed() else {
            throw BlockCorruption(offset: fileOffset, reason: "a block has a broken structure")
        }
    }

    deinit {
        UnsafeMutableRawPointer(mutating: base).deallocate()
    }

    /// An unowned view of a block's segment tokens and offsets.
    struct Directory {
        fileprivate let base: UnsafeRawPointer
        fileprivate let tokens: UnsafeRawPointer
        fileprivate let offsets: UnsafeRawPointer
        let count: Int

        @inline(__always)
        func ordinal(_ index: Int) -> UInt64 {
            UInt64(bigEndian: tokens.loadUnaligned(fromByteOffset: index &* 8, as: UInt64.self))
        }

        @inline(__always)
        func start(_ index: Int) -> UnsafeRawPointer {
            base + Int(UInt32(bigEndian: offsets.loadUnaligned(fromByteOffset: index &* 4, as: UInt32.self)))
        }
    }

    @inline(__always) var directory: Directory {
        Directory(base: base, tokens: tokens, offsets: offsets, count: segmentCount)
    }

    @inline(__always)
    package func ordinal(_ index: Int) -> UInt64 { directory.ordinal(index) }

    @inline(__always)
    package func segment(_ index: Int) -> BlockSegment { BlockSegment(directory.start(index)) }

    /// Returns the first segment whose token is at or after `ordinal`, or `segmentCount` if there is none.
    @inline(__always)
    func lowerBound(_ ordinal: UInt64) -> Int {
        var low = 0
        var count: Int = segmentCount
        while count > 0 {
            let half: Int = count >> 1
            if self.ordinal(low &+ half) < ordinal {
                low = low &+ half &+ 1
                count = count &- half &- 1
            } else {
                count = half
            }
        }
        return low
    }

    /// Returns the index of a partition's segment, or nil if the block has none.
    ///
    /// Hot: once per point read.
    func find(_ ordinal: UInt64, _ key: UnsafeRawBufferPointer) -> Int? {
        // Prefetch, or each search step and then the row would stall on a separate cache miss.
        martlet_prefetch(tokens)
        martlet_prefetch(tokens + 256)
        martlet_prefetch(offsets)
        var index: Int = lowerBound(ordinal)
        while index < segmentCount, self.ordinal(index) == ordinal {
            martlet_prefetch(directory.start(index) + 64)
            if ByteOrder.compare(segment(index).key, key) == 0 { return index }
            index &+= 1
        }
        return nil
    }

    /// Returns the first segment at or after (token, key), or `segmentCount` if there is none.
    package func lowerBound(_ ordinal: UInt64, _ key: UnsafeRawBufferPointer) -> Int {
        var index: Int = lowerBound(ordinal)
        while index < segmentCount, self.ordinal(index) == ordinal, ByteOrder.compare(segment(index).key, key) < 0 {
            index &+= 1
        }
        return index
    }

    /// Returns the last row at or before (token, key, clustering), or nil if there is none.
    ///
    /// Hot: once or twice per point read, in index blocks.
    func floor(_ ordinal: UInt64, _ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer)
        -> BlockRowPosition?
    {
        var index: Int = lowerBound(ordinal, key)
        if index < segmentCount, self.ordinal(index) == ordinal {
            let segment: BlockSegment = self.segment(index)
            if ByteOrder.compare(segment.key, key) == 0, let (row, body) = segment.floor(clustering) {
                return BlockRowPosition(segment: index, row: row, body: body)
            }
        }
        while index > 0 {
            index &-= 1
            let segment: BlockSegment = self.segment(index)
            if segment.rowCount > 0 {
                let last: Int = segment.rowCount &- 1
                return BlockRowPosition(segment: index, row: last, body: segment.body(of: last))
            }
        }
        return nil
    }

    /// The first row of the block; nil when it has none.
    var firstPosition: BlockRowPosition? { firstRowPosition(after: -1) }

    /// Returns the row after `position`, crossing segment boundaries, or nil at the end of the block.
    @inline(__always)
    func position(after position: BlockRowPosition) -> BlockRowPosition? {
        let segment: BlockSegment = self.segment(position.segment)
        if position.row + 1 < segment.rowCount {
            return BlockRowPosition(
                segment: position.segment, row: position.row + 1, body: segment.body(of: position.row + 1))
        }
        return firstRowPosition(after: position.segment)
    }

    @inline(__always)
    private func firstRowPosition(after segmentIndex: Int) -> BlockRowPosition? {
        var index: Int = segmentIndex + 1
        while index < segmentCount {
            let segment: BlockSegment = self.segment(index)
            if segment.rowCount > 0 { return BlockRowPosition(segment: index, row: 0, body: segment.body(of: 0)) }
            index += 1
        }
        return nil
    }

    /// The row before `position`; nil at the start of the block.
    func position(before position: BlockRowPosition) -> BlockRowPosition? {
        if position.row > 0 {
            let segment: BlockSegment = self.segment(position.segment)
            return BlockRowPosition(
                segment: position.segment, row: position.row - 1, body: segment.body(of: position.row - 1))
        }
        return lastRowPosition(before: position.segment)
    }

    /// The last row of the block; nil when it has none.
    var lastPosition: BlockRowPosition? { lastRowPosition(before: segmentCount) }

    private func lastRowPosition(before segmentIndex: Int) -> BlockRowPosition? {
        var index: Int = segmentIndex - 1
        while index >= 0 {
            let segment: BlockSegment = self.segment(index)
            if segment.rowCount > 0 {
                let last: Int = segment.rowCount - 1
                return BlockRowPosition(segment: index, row: last, body: segment.body(of: last))
            }
            index -= 1
        }
        return nil
    }

    private func isWellFormed() -> Bool {
        let end: UnsafeRawPointer = base + segmentsEnd
        var previous: UInt64 = 0
        for index in 0..<segmentCount {
            let start = Int(UInt32(bigEndian: offsets.loadUnaligned(fromByteOffset: index * 4, as: UInt32.self)))
            let limit: Int =
                index + 1 < segmentCount
                ? Int(UInt32(bigEndian: offsets.loadUnaligned(fromByteOffset: index * 4 + 4, as: UInt32.self)))
                : segmentsEnd
            guard index > 0 || start == 0, start < limit, limit <= segmentsEnd, ordinal(index) >= previous,
                BlockSegment.isWellFormed(base + start, end: min(base + limit, end))
            else { return false }
            previous = ordinal(index)
        }
        return true
    }
}

/// One row of a block: its segment, its index in the segment, and its body.
struct BlockRowPosition {
    var segment: Int
    var row: Int
    var body: UnsafeRawBufferPointer
}
