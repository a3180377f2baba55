internal import Primitives

/// An immutable part of an SSTable that can be cached.
///
/// `Sendable` is unchecked because subclasses may hold pointers. Each explains why their targets are immutable.
package class CachedPart: @unchecked Sendable {
    /// The size in memory.
    package final let byteCount: Int

    init(byteCount: Int) {
        self.byteCount = byteCount
    }
}

/// The hit, miss and eviction counts of a block cache.
public struct BlockCacheStatistics: Sendable, Equatable {
    public var hitCount = 0
    public var missCount = 0
    public var evictionCount = 0
}

/// A size-bounded cache of a shard's decompressed SSTable blocks and filter parts. Confined to its event loop.
///
/// Eviction is scan-resistant: S3-FIFO (Yang, Zhang, Qiu, Yue, Vinayak, "FIFO Queues are All You Need for Cache
/// Eviction"). New blocks enter a small queue, and those that are hit there move to the main queue. The rest are
/// evicted and recorded as ghosts for a while, so that a second access inserts them directly into the main queue.
///
///     new ─▶ small (a tenth) ─▶ hit again? ─▶ main ─▶ hit recently? requeued, else evicted
///                             └▶ no ─▶ ghost ──┘
///
/// A cursor's reference keeps its block alive, whether or not the block is still cached.
public final class BlockCache {
    private struct Slot {
        var file: UInt64 = 0
        /// Filter parts have `filterFlag` set in the offset, so that they are never mistaken for blocks.
        var offset: Int = 0
        var part: CachedPart?
        var frequency: Int8 = 0
        var isInMain = false
        /// The next slot in the same hash bucket or in the free list; -1 for none.
        var nextInBucket: Int32 = -1
        /// The next newer slot in the same queue; -1 for none.
        var later: Int32 = -1
        var earlier: Int32 = -1
    }

    private struct Queue {
        var oldest: Int32 = -1
        var newest: Int32 = -1
        var byteCount = 0
    }

    private static let filterFlag: Int = 1 << 62
    /// The per-entry memory overhead.
    private static let overheadByteCount: Int = 160

    public private(set) var byteLimit: Int
    // Separate private fields: a lookup is several times slower if other code can access the counters that it updates.
    private var hitCount = 0
    private var missCount = 0
    private var evictionCount = 0
    /// Raw memory, not an array, for the same reason (`Benchmarks/Files`). The first `slotCount` are initialized.
    private var slots = UnsafeMutablePointer<Slot>.allocate(capacity: 256)
    private var slotCapacity = 256
    private var slotCount = 0
    private var firstFree: Int32 = -1
    private var buckets = UnsafeMutableBufferPointer<Int32>.allocate(capacity: 256)
    private var small = Queue()
    private var main = Queue()
    private var entryCount = 0
    /// The files that may have entries. Removing one takes a pass over all slots.
    private var files: Set<UInt64> = []
    /// The ghost entries: hashes of blocks evicted from the small queue, each with its eviction sequence number.
    private var ghosts: [(hash: UInt64, number: Int)]
    private var ghostSequenceNumber = 0
    package let decompressor = BlockDecompressor()
    /// What the last read could find neither here nor in the page cache.
    package var missing: MissingBlock?
    /// How many more reads go to the disk queue without trying the page cache. A failed try starts a disk request of its own,
    /// which costs far more than one of a batch.
    package var probesToSkip: Int = 0
    /// The disk reads in progress for blocks that were not found here.
    package private(set) var diskReadCount: Int = 0
    package private(set) var endedDiskReadCount: Int = 0
    /// Called once, when the next disk read begins.
    package var waitBegan: (() -> Void)?
    /// A buffer for the on-disk bytes of blocks that are read on the event loop.
    private(set) var scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: 0, alignment: 16)

    public init(byteLimit: Int) {
        self.byteLimit = max(0, byteLimit)
        self.ghosts = [(hash: UInt64, number: Int)](repeating: (0, -1 << 40), count: 256)
        buckets.initialize(repeating: -1)
    }

    deinit {
        slots.deinitialize(count: slotCount)
        slots.deallocate()
        buckets.deallocate()
        scratch.deallocate()
    }

    package func beginDiskRead() {
        diskReadCount &+= 1
        if waitBegan != nil { waitBegan.take()?() }
    }

    package func endDiskRead() {
        diskReadCount &-= 1
        endedDiskReadCount &+= 1
    }

    /// The cached bytes, including per-entry overhead.
    public var byteCount: Int { small.byteCount + main.byteCount }
    public var count: Int { entryCount }
    public var statistics: BlockCacheStatistics {
        BlockCacheStatistics(hitCount: hitCount, missCount: missCount, evictionCount: evictionCount)
    }

    /// Changes the limit and immediately evicts any excess.
    public func resize(byteLimit: Int) {
        self.byteLimit = max(0, byteLimit)
        evict()
    }

    /// Returns the block at an offset of a file, or nil if it is not cached.
    ///
    /// Hot: two or three times per point read.
    @inline(__always)
    func find(_ file: UInt64, _ offset: Int) -> Block? {
        guard let slotIndex = lookUp(file, offset), let part = slots[slotIndex].part else { return nil }
        // Only blocks are inserted under offsets without `filterFlag`.
        return unsafeDowncast(part, to: Block.self)
    }

    /// Tests a token against the filter part at an offset of a file. Returns nil if the part is not cached.
    ///
    /// Hot: once per large SSTable per point read.
    @inline(__always)
    func mayContain(_ ordinal: UInt64, _ file: UInt64, _ offset: Int) -> Bool? {
        guard let slotIndex = lookUp(file, offset | BlockCache.filterFlag), let part = slots[slotIndex].part else {
            return nil
        }
        return unsafeDowncast(part, to: PartitionFilter.self).mayContain(ordinal)
    }

    /// Returns the slot of a cached part and records the hit or miss.
    @inline(__always)
    private func lookUp(_ file: UInt64, _ offset: Int) -> Int? {
        guard let slotIndex = indexOf(file, offset) else {
            missCount &+= 1
            return nil
        }
        hitCount &+= 1
        if slots[slotIndex].frequency < 3 { slots[slotIndex].frequency &+= 1 }
        return slotIndex
    }

    /// Adds a block that `find` did not find.
    package func insert(_ block: Block, _ file: UInt64, _ offset: Int) {
        insert(part: block, file, offset)
    }

    /// Keeps the retry of the read that has loaded a block from counting as a second use. Returns whether it is cached.
    package func discountNextHit(_ file: UInt64, _ offset: Int) -> Bool {
        guard let index = indexOf(file, offset) else { return false }
        if slots[index].frequency == 0 { slots[index].frequency = -1 }
        hitCount &-= 1
        return true
    }

    /// Adds a filter part that `mayContain` did not find.
    func insert(_ filter: PartitionFilter, _ file: UInt64, _ offset: Int) {
        insert(part: filter, file, offset | BlockCache.filterFlag)
    }

    private func insert(part: CachedPart, _ file: UInt64, _ offset: Int) {
        let cost: Int = part.byteCount + BlockCache.overheadByteCount
        // Do not cache an entry that would evict a large share of the cache.
        guard cost <= byteLimit / 4, indexOf(file, offset) == nil else { return }
        if entryCount >= buckets.count { grow() }
        files.insert(file)
        let hash: UInt64 = BlockCache.hash(file, offset)
        let index: Int32 = allocateSlot()
        let bucket: Int = Int(truncatingIfNeeded: hash) & (buckets.count - 1)
        let wasRecentlyEvicted: Bool = isRecentGhost(hash)
        slots[Int(index)] = Slot(
            file: file, offset: offset, part: part, isInMain: wasRecentlyEvicted, nextInBucket: buckets[bucket])
        buckets[bucket] = index
        entryCount += 1
        push(index, cost)
        evict()
    }

    /// Removes the blocks of a deleted file.
    public func removeFile(_ file: UInt64) {
        guard files.remove(file) != nil else { return }
        for index in 0..<slotCount where slots[index].part != nil && slots[index].file == file {
            unlink(Int32(index))
            free(Int32(index))
        }
    }

    /// Returns a buffer for `byteCount` on-disk bytes, or nil for large blocks, which are read off the event loop.
    func scratch(_ byteCount: Int) -> UnsafeMutableRawBufferPointer? {
        guard byteCount <= 1 << 20 else { return nil }
        if scratch.count < byteCount {
            scratch.deallocate()
            scratch = UnsafeMutableRawBufferPointer.allocate(byteCount: max(byteCount, 64 << 10), alignment: 16)
        }
        return UnsafeMutableRawBufferPointer(rebasing: scratch[..<byteCount])
    }

    // MARK: Eviction

    private func evict() {
        while small.byteCount + main.byteCount > byteLimit {
            if small.oldest >= 0, small.byteCount > byteLimit / 10 || main.oldest < 0 {
                evictFromSmall()
            } else {
                evictFromMain()
            }
        }
    }

    private func evictFromSmall() {
        let index: Int32 = small.oldest
        let cost: Int = unlink(index)
        if slots[Int(index)].frequency > 0 {
            slots[Int(index)].frequency = 0
            slots[Int(index)].isInMain = true
            push(index, cost)
            return
        }
        let hash: UInt64 = BlockCache.hash(slots[Int(index)].file, slots[Int(index)].offset)
        ghostSequenceNumber += 1
        ghosts[Int(truncatingIfNeeded: hash >> 20) & (ghosts.count - 1)] = (hash, ghostSequenceNumber)
        free(index)
        evictionCount += 1
    }

    private func evictFromMain() {
        let index: Int32 = main.oldest
        guard index >= 0 else { return }
        let cost: Int = unlink(index)
        if slots[Int(index)].frequency > 0 {
            slots[Int(index)].frequency -= 1
            push(index, cost)
            return
        }
        free(index)
        evictionCount += 1
    }

    /// Whether a block was evicted from the small queue within the last `entryCount` evictions (at least 16).
    private func isRecentGhost(_ hash: UInt64) -> Bool {
        let entry: (hash: UInt64, number: Int) = ghosts[Int(truncatingIfNeeded: hash >> 20) & (ghosts.count - 1)]
        return entry.hash == hash && ghostSequenceNumber - entry.number < max(16, entryCount)
    }

    // MARK: Slots and queues

    private func push(_ index: Int32, _ cost: Int) {
        if slots[Int(index)].isInMain {
            append(index, to: &main)
            main.byteCount += cost
        } else {
            append(index, to: &small)
            small.byteCount += cost
        }
    }

    /// Removes a slot from its queue and returns its cost in bytes.
    @discardableResult
    private func unlink(_ index: Int32) -> Int {
        let cost: Int = (slots[Int(index)].part?.byteCount ?? 0) + BlockCache.overheadByteCount
        if slots[Int(index)].isInMain {
            remove(index, from: &main)
            main.byteCount -= cost
        } else {
            remove(index, from: &small)
            small.byteCount -= cost
        }
        return cost
    }

    private func append(_ index: Int32, to queue: inout Queue) {
        slots[Int(index)].earlier = queue.newest
        slots[Int(index)].later = -1
        if queue.newest >= 0 { slots[Int(queue.newest)].later = index } else { queue.oldest = index }
        queue.newest = index
    }

    private func remove(_ index: Int32, from queue: inout Queue) {
        let earlier: Int32 = slots[Int(index)].earlier
        let later: Int32 = slots[Int(index)].later
        if earlier >= 0 { slots[Int(earlier)].later = later } else { queue.oldest = later }
        if later >= 0 { slots[Int(later)].earlier = earlier } else { queue.newest = earlier }
    }

    private func allocateSlot() -> Int32 {
        if firstFree >= 0 {
            let index: Int32 = firstFree
            firstFree = slots[Int(index)].nextInBucket
            return index
        }
        if slotCount == slotCapacity {
            let grownSlots = UnsafeMutablePointer<Slot>.allocate(capacity: slotCapacity * 2)
            grownSlots.moveInitialize(from: slots, count: slotCount)
            slots.deallocate()
            slots = grownSlots
            slotCapacity *= 2
        }
        (slots + slotCount).initialize(to: Slot())
        slotCount += 1
        return Int32(slotCount - 1)
    }

    /// Removes an unlinked slot from its hash bucket and releases its block.
    private func free(_ index: Int32) {
        let hash: UInt64 = BlockCache.hash(slots[Int(index)].file, slots[Int(index)].offset)
        let bucket: Int = Int(truncatingIfNeeded: hash) & (buckets.count - 1)
        if buckets[bucket] == index {
            buckets[bucket] = slots[Int(index)].nextInBucket
        } else {
            var before: Int32 = buckets[bucket]
            while before >= 0, slots[Int(before)].nextInBucket != index { before = slots[Int(before)].nextInBucket }
            if before >= 0 { slots[Int(before)].nextInBucket = slots[Int(index)].nextInBucket }
        }
        slots[Int(index)] = Slot(nextInBucket: firstFree)
        firstFree = index
        entryCount -= 1
    }

    @inline(__always)
    private func indexOf(_ file: UInt64, _ offset: Int) -> Int? {
        let hash: UInt64 = BlockCache.hash(file, offset)
        var index: Int32 = buckets[Int(truncatingIfNeeded: hash) & (buckets.count &- 1)]
        while index >= 0 {
            let slotIndex = Int(index)
            if slots[slotIndex].offset == offset, slots[slotIndex].file == file { return slotIndex }
            index = slots[slotIndex].nextInBucket
        }
        return nil
    }

    private func grow() {
        let count: Int = buckets.count * 2
        buckets.deallocate()
        buckets = UnsafeMutableBufferPointer<Int32>.allocate(capacity: count)
        buckets.initialize(repeating: -1)
        ghosts = [(hash: UInt64, number: Int)](repeating: (0, -1 << 40), count: count)
        for index in 0..<slotCount where slots[index].part != nil {
            let hash: UInt64 = BlockCache.hash(slots[index].file, slots[index].offset)
            let bucket: Int = Int(truncatingIfNeeded: hash) & (count - 1)
            slots[index].nextInBucket = buckets[bucket]
            buckets[bucket] = Int32(index)
        }
    }

    @inline(__always)
    private static func hash(_ file: UInt64, _ offset: Int) -> UInt64 {
        var bits: UInt64 = UInt64(truncatingIfNeeded: offset) ^ file &* 0x9E37_79B9_7F4A_7C15
        bits = (bits ^ bits >> 29) &* 0xBF58_476D_1CE4_E5B9
        return bits ^ bits >> 32
    }
}
