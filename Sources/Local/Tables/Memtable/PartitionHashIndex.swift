import DataModel
import Environment

/// A hash index from tokens to a memtable's partitions. A lookup costs one cache miss, where the tree costs five or
/// more.
///
///     token ─▶ page ─▶ bucket of four (token, partition)
///
/// It is lossy: a partition that is not found here is looked up in the tree. It grows one page at a time by splitting
/// one other page (W. Litwin, "Linear Hashing", VLDB 1980), so that no write waits for a full rehash.
///
/// Hot: once per read and write.
package struct PartitionHashIndex {
    struct Entry {
        var ordinal: UInt64 = 0
        var partition: UnsafeMutableRawPointer?
    }

    typealias Bucket = UnsafeMutablePointer<Entry>

    #if PLANTS
    /// Memtables are small in the simulation.
    static var thresholds: (partitionCount: Int, prefetchByteCount: Int) { (16, 0) }
    #else
    /// The memtable sizes at which the hash index and prefetching start. A tree with fewer partitions stays in the CPU
    /// caches. Prefetching pays off only once cache misses cost more than it does: it saves nothing at 2.4 MiB, and a
    /// seventh at 6 MiB.
    static var thresholds: (partitionCount: Int, prefetchByteCount: Int) { (1_024, 4 << 20) }
    #endif
    private static var bucketSize: Int { 4 }
    private static var pageSize: Int { 256 * bucketSize }
    private static var partitionsPerPage: Int { 640 }

    private var pages: UnsafeMutablePointer<Bucket>?
    private var pageCount = 0
    /// The page count rounded up to a power of two, minus one.
    private var mask = 0

    /// Returns nil while there are no pages. It uses the token's low bits, because the high bits select the shard.
    @inline(__always)
    func bucket(_ ordinal: UInt64) -> Bucket? {
        guard let pages else { return nil }
        var page: Int = Int(truncatingIfNeeded: ordinal &>> 8) & mask
        if page >= pageCount { page &= mask &>> 1 }
        return unsafe pages[page] + Int(truncatingIfNeeded: ordinal & 255) &* PartitionHashIndex.bucketSize
    }

    /// Returns a partition with this token. Its key may differ.
    @inline(__always)
    func candidate(_ ordinal: UInt64) -> MemtablePartition? {
        guard let bucket = bucket(ordinal) else { return nil }
        for slotIndex in 0..<PartitionHashIndex.bucketSize where unsafe bucket[slotIndex].ordinal == ordinal {
            return unsafe bucket[slotIndex].partition.map { MemtablePartition($0) }
        }
        return nil
    }

    @inline(__always)
    func find(_ ordinal: UInt64, _ key: UnsafeRawBufferPointer) -> MemtablePartition? {
        #if PLANTS
        if InjectedBug.isEnabled(.trustAnyShortcut), let first = unsafe bucket(ordinal)?.pointee.partition {
            return MemtablePartition(first)
        }
        #endif
        guard let partition = candidate(ordinal) else { return nil }
        partition.prefetchRow()
        return ByteOrder.compare(partition.key, key) == 0 ? partition : nil
    }

    /// Adds a partition, evicting the oldest entry of its bucket.
    func insert(_ partition: MemtablePartition, _ ordinal: UInt64) {
        guard let bucket = bucket(ordinal) else { return }
        unsafe (bucket[3], bucket[2], bucket[1]) = (bucket[2], bucket[1], bucket[0])
        unsafe bucket[0] = Entry(ordinal: ordinal, partition: partition.address)
    }

    /// Grows the index if necessary. Must be called for each new partition.
    @inline(__always)
    mutating func reserveCapacity(forPartitionCount count: Int, arena: inout Arena) {
        guard count >= PartitionHashIndex.thresholds.partitionCount else { return }
        if count > pageCount &* PartitionHashIndex.partitionsPerPage { addPage(&arena) }
    }

    @inline(never)
    private mutating func addPage(_ arena: inout Arena) {
        let (size, number): (Int, Int) = (PartitionHashIndex.pageSize, pageCount)
        // Align the page so that each bucket is one cache line.
        let page: Bucket = unsafe arena.allocate(size * MemoryLayout<Entry>.stride + 64)
            .alignedUp(toMultipleOf: 64).initializeMemory(as: Entry.self, repeating: Entry(), count: size)
        if number > mask { mask = mask * 2 + 1 }
        if number.nonzeroBitCount <= 1 {
            let larger: UnsafeMutablePointer<Bucket> = unsafe arena.allocate((mask + 1) * MemoryLayout<Bucket>.stride)
                .initializeMemory(as: Bucket.self, repeating: page, count: mask + 1)
            if let pages { unsafe larger.update(from: pages, count: number) }
            pages = larger
        }
        unsafe pages?[number] = page
        pageCount += 1
        guard number > 0, let source = unsafe pages?[number & (mask >> 1)] else { return }
        for start in stride(from: 0, to: size, by: PartitionHashIndex.bucketSize) { rehash(unsafe source + start) }
    }

    private func rehash(_ bucket: Bucket) {
        let entries = InlineArray<4, Entry> { unsafe bucket[3 - $0] }
        unsafe bucket.update(repeating: Entry(), count: PartitionHashIndex.bucketSize)
        for index in entries.indices {
            if let partition = entries[index].partition { insert(MemtablePartition(partition), entries[index].ordinal) }
        }
    }
}
