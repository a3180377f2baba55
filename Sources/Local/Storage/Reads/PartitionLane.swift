import CPrefetch
import DataModel

/// The partitions of a source from the one that it stands on, as far as they are at hand: blocks that are in memory, or
/// the rest of a memtable. Taking from it does not move the source; `SourceCursor.extend` does, from block to block. It holds
/// until the source moves in another way or is written to.
///
/// Hot: once per partition that is scanned. It is pointers and numbers, so nothing is retained.
package struct PartitionLane {
    /// Of the next partition's token; 0 at the end, so that no other lane goes on before the source has moved.
    private(set) var ordinal: UInt64
    /// The place of the next partition in its block or leaf.
    private(set) var index: Int
    private(set) var leaf: UnsafeMutableRawPointer?
    private(set) var hasMoved = false
    /// The last place in the log of what was taken.
    private(set) var lastPosition: LogPosition = .start
    private var block: Block.Directory?
    /// Partitions from this ordinal on may not be wanted.
    private var end: UInt64 = 0
    /// Which of a read's sources it is of.
    var source = 0

    var isInBlock: Bool { block != nil }
    var isAtEndOfBlock: Bool { index == block?.count }

    /// A lane of which nothing can be taken: it only keeps the others from passing a token.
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

    /// Goes on at the start of the next block; nil when that is not at hand.
    mutating func enter(_ next: Block?) {
        (block, index, ordinal) = (next?.directory, 0, next?.ordinal(0) ?? 0)
    }

    /// Takes partitions before an ordinal as long as they are one row each; false when there was none.
    @inline(__always)
    mutating func take(before bound: UInt64, into batch: RowBatch) -> Bool {
        let before: Int = batch.count
        if let block { take(from: block, min(bound, end), batch) }
        if let leaf { take(from: TreeNode(leaf), min(bound, end), batch) }
        guard batch.count > before else { return false }
        hasMoved = true
        return true
    }

    private mutating func take(from block: Block.Directory, _ bound: UInt64, _ batch: RowBatch) {
        var last: Int = min(block.count, index &+ batch.limit &- batch.count)
        // A lane that is alone goes to the end of its block, and need not look at any other token.
        if last > index, block.ordinal(last &- 1) >= bound {
            last = index
            while block.ordinal(last) < bound { last &+= 1 }
        }
        let count: Int = PartitionLane.takeRows(of: block, index..<last, at: batch.now, batch.end)
        batch.count &+= count
        index &+= count
        ordinal = index < block.count ? block.ordinal(index) : 0
    }

    /// Puts the rows of segments one behind the other, as long as they are whole partitions; returns how many.
    @inline(never)
    private static func takeRows(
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

    private mutating func take(from first: TreeNode, _ bound: UInt64, _ batch: RowBatch) {
        var last: Int = min(first.count, index &+ batch.limit &- batch.count)
        if last > index, unsafe first.prefixes[last &- 1] >= bound {
            last = index
            while unsafe first.prefixes[last] < bound { last &+= 1 }
        }
        let items = unsafe UnsafeBufferPointer(start: first.items + index, count: last &- index)
        let taken: (count: Int, position: LogPosition) = PartitionLane.takeRows(of: items, at: batch.now, batch.end)
        var next = TreePosition(leaf: first.address, index: index &+ taken.count)
        ordinal = ArenaTree.item(at: &next) == nil ? 0 : unsafe TreeNode(next.leaf).prefixes[next.index]
        (leaf, index, lastPosition) = (next.leaf, next.index, max(lastPosition, taken.position))
        batch.count &+= taken.count
    }

    /// The same for partitions of a memtable; also returns the last place in the log that they have.
    @inline(never)
    private static func takeRows(
        of partitions: UnsafeBufferPointer<UnsafeMutableRawPointer>, at now: Int64,
        _ first: UnsafeMutablePointer<RowBatch.Row>
    ) -> (count: Int, position: LogPosition) {
        var (next, position): (UnsafeMutablePointer<RowBatch.Row>, LogPosition) = (first, .start)
        // Partitions lie in memory in the order in which they were written, so each would be a cache miss.
        let distance: Int = 8
        for address in partitions.prefix(distance) { unsafe martlet_prefetch(address) }
        for index in partitions.indices {
            if index &+ distance < partitions.count { unsafe martlet_prefetch(partitions[index &+ distance]) }
            let partition = MemtablePartition(unsafe partitions[index])
            partition.prefetchRow()
            guard partition.rowCount == 1, partition.rest == nil, let only = partition.rows else { break }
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
    /// Takes partitions from all lanes in the order of their tokens, until two have the same or one cannot go on.
    ///
    /// - Parameter extend: leads a lane that has come to the end of its block into the next one, if it can.
    @inline(__always)
    mutating func merge(into batch: RowBatch, extend: (inout PartitionLane) -> Void) {
        withUnsafeMutableBufferPointer { lanes in
            while !lanes.isEmpty {
                var (first, bound): (Int, UInt64) = (0, .max)
                for index in 1..<lanes.count {
                    bound = Swift.min(bound, Swift.max(lanes[index].ordinal, lanes[first].ordinal))
                    if lanes[index].ordinal < lanes[first].ordinal { first = index }
                }
                guard lanes[first].take(before: bound, into: batch), batch.count < batch.limit else { return }
                if lanes[first].isAtEndOfBlock { extend(&lanes[first]) }
            }
        }
    }
}
