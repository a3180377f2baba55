/// A bump allocator that grows in chunks and frees them all at once. Released blocks are reused through free lists.
///
/// A memtable stores all its data in one arena, so dropping it frees only a few large chunks. The first chunk is small
/// and is allocated by the first write, so that thousands of idle tables cost little.
///
/// Hot: several blocks per write. A block costs a comparison and an addition, and only chunks are heap-allocated.
struct Arena: ~Copyable {
    static let firstChunkByteCount: Int = 4 << 10
    static let largestChunkByteCount: Int = 1 << 20
    /// A block of at least this size gets a dedicated chunk, so that the rest of the current chunk is not wasted.
    static let dedicatedChunkByteCount: Int = 128 << 10
    private static let nodeChunkByteCount: Int = 64 << 10

    /// The total size of the chunks, which is the arena's memory footprint.
    private(set) var chunkByteCount: Int = 0
    /// The total size of the blocks that are allocated and not released.
    private(set) var usedByteCount: Int = 0
    private var next: UnsafeMutableRawPointer?
    private var remaining: Int = 0
    private var nextChunkByteCount: Int = Arena.firstChunkByteCount
    private var chunks: [UnsafeMutableRawPointer] = []
    /// The head of the free list of each size class. Nil until a block is released.
    private var freeLists: UnsafeMutablePointer<UnsafeMutableRawPointer?>?
    /// The unused part of the chunk that tree nodes are allocated from.
    private var nodes = UnsafeMutableRawBufferPointer(start: nil, count: 0)

    init() {}

    deinit {
        for chunk in chunks { chunk.deallocate() }
        freeLists?.deallocate()
    }

    /// Returns an uninitialized, 8-byte-aligned block of at least `byteCount` bytes.
    @inline(__always)
    mutating func allocate(_ byteCount: Int) -> UnsafeMutableRawPointer {
        let rounded: Int = (byteCount &+ 7) & ~7
        guard rounded <= remaining, let block = next else { return allocateSlowly(rounded) }
        next = unsafe block + rounded
        remaining &-= rounded
        usedByteCount &+= rounded
        return block
    }

    /// Allocates a tree node. A large arena keeps nodes together. Scattered among the rows, each would be on a
    /// different page, and a search would incur a TLB miss at every level.
    mutating func allocateNode(_ byteCount: Int) -> UnsafeMutableRawPointer {
        if nodes.count < byteCount, chunkByteCount > Arena.largestChunkByteCount {
            nodes = UnsafeMutableRawBufferPointer(
                start: addChunk(Arena.nodeChunkByteCount), count: Arena.nodeChunkByteCount)
        }
        guard nodes.count >= byteCount, let block = nodes.baseAddress else { return allocate(byteCount) }
        nodes = UnsafeMutableRawBufferPointer(rebasing: nodes[byteCount...])
        usedByteCount &+= byteCount
        return block
    }

    /// Allocates a block that may later be replaced by a larger one, reusing a released block if one fits.
    ///
    /// - Returns: the block and its size, which is a size class and at least `byteCount`.
    mutating func allocateReplaceable(_ byteCount: Int) -> (block: UnsafeMutableRawPointer, byteCount: Int) {
        let sizeClass: Int = SizeClass.holding(byteCount)
        guard sizeClass < SizeClass.count else { return (allocate(byteCount), (byteCount &+ 7) & ~7) }
        let size: Int = SizeClass.byteCount(sizeClass)
        if let lists = freeLists, let block = unsafe lists[sizeClass] {
            unsafe lists[sizeClass] = block.load(as: UnsafeMutableRawPointer?.self)
            usedByteCount &+= size
            return (block, size)
        }
        return (allocate(size), size)
    }

    /// Releases a block that is no longer referenced.
    mutating func release(_ block: UnsafeMutableRawPointer, byteCount: Int) {
        let sizeClass: Int = min(SizeClass.filled(by: byteCount), SizeClass.count &- 1)
        usedByteCount &-= byteCount
        guard sizeClass > 0 else { return }
        let lists: UnsafeMutablePointer<UnsafeMutableRawPointer?> = ensureFreeLists()
        unsafe block.storeBytes(of: lists[sizeClass], as: UnsafeMutableRawPointer?.self)
        unsafe lists[sizeClass] = block
    }

    private mutating func ensureFreeLists() -> UnsafeMutablePointer<UnsafeMutableRawPointer?> {
        if let lists = freeLists { return lists }
        let lists = UnsafeMutablePointer<UnsafeMutableRawPointer?>.allocate(capacity: SizeClass.count)
        unsafe lists.initialize(repeating: nil, count: SizeClass.count)
        freeLists = lists
        return lists
    }

    @inline(never)
    private mutating func allocateSlowly(_ byteCount: Int) -> UnsafeMutableRawPointer {
        usedByteCount &+= byteCount
        if byteCount >= Arena.dedicatedChunkByteCount || byteCount > nextChunkByteCount { return addChunk(byteCount) }
        remaining = nextChunkByteCount &- byteCount
        let chunk: UnsafeMutableRawPointer = addChunk(nextChunkByteCount)
        next = unsafe chunk + byteCount

        return chunk
    }

    private mutating func addChunk(_ byteCount: Int) -> UnsafeMutableRawPointer {
        let chunk = UnsafeMutableRawPointer.allocate(byteCount: byteCount, alignment: 16)
        chunks.append(chunk)
        chunkByteCount += byteCount
        // Unused space counts toward the budget, so growing faster would shrink the flushes of many small tables.
        nextChunkByteCount = min(
            max((chunkByteCount / 4) & ~4_095, Arena.firstChunkByteCount), Arena.largestChunkByteCount)
        return chunk
    }
}

/// The sizes of replaceable blocks: multiples of 16 up to 1,024, then four classes per doubling, up to 1 MiB.
enum SizeClass {
    static let count: Int = 104

    static func byteCount(_ sizeClass: Int) -> Int {
        if sizeClass <= 64 { return sizeClass &* 16 }
        let step: Int = sizeClass &- 64
        return (4 &+ step & 3) << (8 &+ step >> 2)
    }

    /// The largest class whose blocks are at most `byteCount` bytes.
    static func filled(by byteCount: Int) -> Int {
        if byteCount <= 1_024 { return byteCount >> 4 }
        let exponent: Int = Int.bitWidth &- 1 &- byteCount.leadingZeroBitCount
        return 64 &+ (exponent &- 10) &* 4 &+ (byteCount >> (exponent &- 2) & 3)
    }

    /// The smallest class whose blocks are at least `byteCount` bytes.
    static func holding(_ byteCount: Int) -> Int {
        if byteCount <= 1_024 { return max(1, (byteCount &+ 15) >> 4) }
        let sizeClass: Int = filled(by: byteCount)
        return SizeClass.byteCount(sizeClass) < byteCount ? sizeClass &+ 1 : sizeClass
    }
}
