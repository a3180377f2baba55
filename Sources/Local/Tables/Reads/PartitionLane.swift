import CPrefetch
import CommitLog
import DataModel

/// A fast path over a source's in-memory partitions from its current one onward: loaded blocks, or the rest of a
/// memtable. Consuming it does not advance the source, but `SourceCursor.extend` does, block by block. It is valid
/// until the source is advanced in another way or is written to.
///
/// Hot: once per scanned partition. It holds only pointers and integers, so nothing is retained.
package struct PartitionLane {
    /// The next partition's token ordinal. It is 0 at the end, which blocks other lanes until the source has advanced.
    private(set) var ordinal: UInt64
    /// The index of the next partition in its block or leaf.
    private(set) var index: Int
    private(set) var leaf: UnsafeMutableRawPointer?
    private(set) var hasMoved = false
    /// The highest commit log position of the consumed partitions.
    private(set) var lastPosition: LogPosition = .start
    private var block: Block.Directory?
    /// Partitions from this ordinal onward may be outside the requested range.
    private var end: UInt64 = 0
    /// The index of the lane's source in the read.
    var source = 0

    var isInBlock: Bool { block != nil }
    var isAtEndOfBlock: Bool { index == block?.count }

    /// Creates an empty lane, which only keeps the other lanes from passing `token`.
    init(closedAt token: Token) {
        self.ordinal = token.ordinal
        self.index = 0
    }

    init(_ block: Block, from index: Int, before end: Token) {
        self.ordinal = block.ordinal(index)
        self.index = index
        self.block = block.directory
        self.end = end.ordinal
    }

    init(_ position: TreePosition, before end: Token) {
        self.ordinal = unsafe TreeNode(position.leaf).prefixes[position.index]
        self.index = position.index
        self.leaf = position.leaf
        self.end = end.ordinal
    }

    /// Continues at the start of the next block. Pass nil if that block is not in memory.
    @inline(__always)
    mutating func enter(_ next: Block?) {
        (block, index, ordinal) = (next?.directory, 0, next?.ordinal(0) ?? 0)
    }

    /// Adds consecutive single-row partitions before `bound` to the batch. Returns false if there were none.
    @inline(__always)
    mutating func consume(before bound: UInt64, into batch: RowBatch) -> Bool {
        let before: Int = batch.count
        if let block { consume(from: block, min(bound, end), batch) }
        if let leaf { consume(from: TreeNode(leaf), min(bound, end), batch) }
        guard batch.count > before else { return false }
        hasMoved = true
        return true
    }

    private mutating func consume(from block: Block.Directory, _ bound: UInt64, _ batch: RowBatch) {
        var last: Int = min(block.count, index &+ batch.limit &- batch.count)
        // Check only the last token first: a sole lane always runs to the end of its block.
        if last > index, block.ordinal(last &- 1) >= bound {
            last = index
            while block.ordinal(last) < bound { last &+= 1 }
        }
        let count: Int = PartitionLane.collectRows(of: block, index..<last, at: batch.now, batch.end)
        if let ordinals = batch.ordinals {
            for offset in 0..<count { unsafe ordinals[batch.count &+ offset] = block.ordinal(index &+ offset) }
        }
        batch.count &+= count
        index &+= count
        ordinal = index < block.count ? block.ordinal(index) : 0
    }

    /// Writes the rows of consecutive segments that are complete single-row partitions, and returns their count.
    @inline(never)
    private static func collectRows(
        of block: Block.Directory, _ segments: Range<Int>, at now: Int64, _ first: UnsafeMutablePointer<RowBatch.Row>
    ) -> Int {
        var next: UnsafeMutablePointer<RowBatch.Row> = first
        var index: Int = segments.lowerBound
        while index < segments.upperBound, let row = BlockSegment.onlyRow(at: block.start(index)),
            RowBatch.admits(row.body, at: now)
        {
            unsafe next.pointee = row
            unsafe next += 1
            index &+= 1
        }
        return unsafe next - first
    }

    private mutating func consume(from first: TreeNode, _ bound: UInt64, _ batch: RowBatch) {
        var last: Int = min(first.count, index &+ batch.limit &- batch.count)
        if last > index, unsafe first.prefixes[last &- 1] >= bound {
            last = index
            while unsafe first.prefixes[last] < bound { last &+= 1 }
        }
        let items = unsafe UnsafeBufferPointer(start: first.items + index, count: last &- index)
        let collected: (count: Int, position: LogPosition) = PartitionLane.collectRows(
            of: items, at: batch.now, batch.end)
        if let ordinals = batch.ordinals {
            for offset in 0..<collected.count {
                unsafe ordinals[batch.count &+ offset] = first.prefixes[index &+ offset]
            }
        }
        var next = TreePosition(leaf: first.address, index: index &+ collected.count)
        ordinal = ArenaTree.item(at: &next) == nil ? 0 : unsafe TreeNode(next.leaf).prefixes[next.index]
        (leaf, index, lastPosition) = (next.leaf, next.index, max(lastPosition, collected.position))
        batch.count &+= collected.count
    }

    /// The equivalent for memtable partitions. It also returns their highest commit log position.
    @inline(never)
    private static func collectRows(
        of partitions: UnsafeBufferPointer<UnsafeMutableRawPointer>, at now: Int64,
        _ first: UnsafeMutablePointer<RowBatch.Row>
    ) -> (count: Int, position: LogPosition) {
        var (next, position): (UnsafeMutablePointer<RowBatch.Row>, LogPosition) = (first, .start)
        // Partitions are laid out in write order, so each would be a cache miss without prefetching.
        let distance: Int = 8
        for address in partitions.prefix(distance) { unsafe martlet_prefetch(address) }
        for index in partitions.indices {
            if index &+ distance < partitions.count { unsafe martlet_prefetch(partitions[index &+ distance]) }
            let partition = MemtablePartition(unsafe partitions[index])
            partition.prefetchRow()
            guard partition.rowCount == 1, partition.extras == nil, let only = partition.rows else { break }
            let version: RowVersion = MemtableRow(only).newest
            guard version.older == nil, RowBatch.admits(version.body, at: now) else { break }
            unsafe next.pointee = RowBatch.Row(
                key: partition.key, clustering: MemtableRow(only).key, body: version.body)
            position = max(position, partition.lastPosition)
            unsafe next += 1
        }
        return (unsafe next - first, position)
    }
}

extension [PartitionLane] {
    /// Consumes partitions from all lanes in token order, until two lanes have the same token or one cannot continue.
    ///
    /// - Parameter extend: moves a lane from the end of its block into the next one, if possible.
    @inline(__always)
    mutating func merge(into batch: RowBatch, extend: (inout PartitionLane) -> Void) {
        withUnsafeMutableBufferPointer { lanes in
            while !lanes.isEmpty {
                var (first, bound): (Int, UInt64) = (0, .max)
                for index in 1..<lanes.count {
                    bound = Swift.min(bound, Swift.max(lanes[index].ordinal, lanes[first].ordinal))
                    if lanes[index].ordinal < lanes[first].ordinal { first = index }
                }
                guard lanes[first].consume(before: bound, into: batch), batch.count < batch.limit else { return }
                if lanes[first].isAtEndOfBlock { extend(&lanes[first]) }
            }
        }
    }
}
