import CPrefetch
package import CommitLog
package import DataModel
import Primitives

/// Iterates over a memtable's partitions and rows. Writes may continue between its calls.
///
/// It points at items, which are never moved or removed, and seeks again by key when the trees have changed. It
/// presents each partition as of the time it entered it, so a mutation is seen entirely or not at all. A frozen
/// memtable is therefore read exactly.
package final class MemtableCursor: SourceCursor {
    package private(set) var token: Token = .minimum
    package private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var partitionDeletion: Deletion = .none
    package private(set) var staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var rangeDeletions: [RangeDeletion] = []
    package private(set) var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var row = UnsafeRawBufferPointer(start: nil, count: 0)
    package private(set) var lastPosition: LogPosition = .start

    private let memtable: Memtable
    private let command: ReadCommand
    private let isReversed: Bool
    private let fullySelectedTokens: (after: Token, before: Token)?
    /// The current partition. Nil before the first and after the last.
    private var partition: MemtablePartition?
    private var partitionPosition: TreePosition?
    private var isAtEnd = false
    /// The slices for this partition, in ascending order.
    private var slices: [ClusteringSlice] = []
    /// The index of the current slice, counted in iteration order.
    private var sliceIndex: Int = 0
    /// The range tombstones that a lazy read has yet to receive, as of the time it entered the partition.
    private var laterRanges: ArraySlice<RangeDeletion>?
    /// The current row. Nil until the cursor has entered the slice.
    private var currentRow: MemtableRow?
    private var rowPosition: TreePosition?
    /// The values of `treeChangeCount` for which the two positions are valid.
    private var partitionChangeCount: UInt64 = 0
    private var rowChangeCount: UInt64 = 0
    private var rowScratch = ByteWriter.unallocated()
    private var staticScratch = ByteWriter.unallocated()
    /// The previous versions of rows written since the cursor entered the partition. A nil value marks a new row.
    private var earlierVersions: [UnsafeMutableRawPointer: RowVersion?]?
    /// Links in the memtable's list of open cursors. A cursor unlinks itself before it is freed.
    private var previousCursor: Unmanaged<MemtableCursor>?
    private var nextCursor: Unmanaged<MemtableCursor>?

    package init(_ memtable: Memtable, _ command: ReadCommand) {
        self.memtable = memtable
        self.command = command
        self.isReversed = command.isReversed
        self.fullySelectedTokens = command.fullySelectedTokens
        self.nextCursor = memtable.firstCursor
        memtable.firstCursor = .passUnretained(self)
        nextCursor?.takeUnretainedValue().previousCursor = memtable.firstCursor
    }

    deinit {
        nextCursor?.takeUnretainedValue().previousCursor = previousCursor
        if let previousCursor {
            previousCursor.takeUnretainedValue().nextCursor = nextCursor
        } else {
            memtable.firstCursor = nextCursor
        }
    }

    /// Saves a row's previous version in this and the following cursors, if they are in the row's partition.
    ///
    /// - Parameter version: nil for a new row.
    @inline(never)
    func preserve(_ version: RowVersion?, of row: MemtableRow, in changed: MemtablePartition) {
        var next: MemtableCursor? = self
        while let cursor = next {
            next = cursor.nextCursor?.takeUnretainedValue()
            guard cursor.partition?.address == changed.address, cursor.earlierVersions?[row.address] == nil else {
                continue
            }
            if cursor.earlierVersions == nil { cursor.earlierVersions = [:] }
            cursor.earlierVersions?.updateValue(version, forKey: row.address)
        }
    }

    package func load() async throws(StorageError) {}

    // MARK: Partitions

    package func nextPartition() throws(StorageError) -> SourceStep {
        while let next = advance() {
            if next.rowCount == 0 && next.extras == nil { continue }
            partition = next
            if earlierVersions != nil { earlierVersions = nil }
            lastPosition = max(lastPosition, next.lastPosition)
            key = next.key
            partitionDeletion = memtable.deletion(of: next)
            staticRow =
                try memtable.staticRow(of: next, scratch: &staticScratch)
                ?? UnsafeRawBufferPointer(start: nil, count: 0)
            slices = command.slices(of: token, key)
            if next.extras != nil || !rangeDeletions.isEmpty { beginRanges(of: next) }
            sliceIndex = 0
            currentRow = nil
            rowPosition = nil
            return .ready
        }
        partition = nil
        isAtEnd = true
        return .end
    }

    /// Advances to the next partition in the range and sets `token`.
    private func advance() -> MemtablePartition? {
        guard !isAtEnd, let root = memtable.root else { return nil }
        if fullySelectedTokens == nil, case .one(let targetToken, let targetKey) = command.partitions {
            isAtEnd = true
            token = targetToken
            return targetKey.withUnsafeBytes { memtable.find(targetToken, $0) }
        }
        let tree = ArenaTree(root: root, keyOffset: MemtablePartition.keyOffset)
        guard var position = nextPosition(tree), let item = ArenaTree.item(at: &position) else { return nil }
        partitionPosition = position
        partitionChangeCount = memtable.treeChangeCount
        let next = MemtablePartition(item)
        token = Token(ordinal: unsafe TreeNode(position.leaf).prefixes[position.index])
        // Record it even if it is empty, so that the next call continues from here.
        partition = next
        // Partitions are laid out in write order, not token order.
        let leaf = TreeNode(position.leaf)
        if position.index &+ 1 < leaf.count { unsafe martlet_prefetch(leaf.items[position.index &+ 1]) }
        if let fullySelectedTokens, token < fullySelectedTokens.before { return next }
        return command.partitions.end.isBefore(token, next.key) ? nil : next
    }

    package var lane: PartitionLane {
        guard let fullySelectedTokens, token > fullySelectedTokens.after, let partitionPosition,
            partitionChangeCount == memtable.treeChangeCount
        else { return PartitionLane(closedAt: token) }
        return PartitionLane(partitionPosition, before: fullySelectedTokens.before)
    }

    package func follow(_ lane: PartitionLane) {
        guard let leaf = lane.leaf else { return }
        var position = TreePosition(leaf: leaf, index: lane.index)
        partition = ArenaTree.itemBefore(&position).map { MemtablePartition($0) }
        partitionPosition = position
        token = Token(ordinal: unsafe TreeNode(position.leaf).prefixes[position.index])
        lastPosition = max(lastPosition, lane.lastPosition)
    }

    /// Returns the position after the current partition, or that of the first requested one. Nil if none can exist.
    private func nextPosition(_ tree: ArenaTree) -> TreePosition? {
        if let partition {
            if var position = partitionPosition, partitionChangeCount == memtable.treeChangeCount {
                position.index += 1
                return position
            }
            return MemtableCursor.position(after: TreeKey(ordinal: token.ordinal, partition.key), tree)
        }
        let start: PartitionPosition = command.partitions.start
        guard let first = start.key else {
            if start.isAfter && start.token == .maximum { return nil }
            let ordinal: UInt64 = start.isAfter ? start.token.ordinal + 1 : start.token.ordinal
            return tree.lowerBound(TreeKey(ordinal: ordinal, UnsafeRawBufferPointer(start: nil, count: 0))).position
        }
        return first.withUnsafeBytes { bytes in
            let key = TreeKey(ordinal: start.token.ordinal, bytes)
            return start.isAfter ? MemtableCursor.position(after: key, tree) : tree.lowerBound(key).position
        }
    }

    private static func position(after key: TreeKey, _ tree: ArenaTree) -> TreePosition {
        var found: (position: TreePosition, isEqual: Bool) = tree.lowerBound(key)
        if found.isEqual { found.position.index += 1 }
        return found.position
    }

    // MARK: Range tombstones

    private func beginRanges(of partition: MemtablePartition) {
        let selected: ArraySlice<RangeDeletion> = selectedRangeDeletions(of: partition)
        take(command.readsRangesLazily ? 1 : selected.count, of: selected)
    }

    package var hasMoreRanges: Bool { laterRanges != nil }

    package func nextRanges() throws(StorageError) -> Bool {
        take(2 * rangeDeletions.count, of: laterRanges ?? [])
        return true
    }

    private func take(_ count: Int, of ranges: ArraySlice<RangeDeletion>) {
        rangeDeletions = Array(isReversed ? ranges.suffix(count) : ranges.prefix(count))
        laterRanges = count >= ranges.count ? nil : isReversed ? ranges.dropLast(count) : ranges.dropFirst(count)
    }

    private func selectedRangeDeletions(of partition: MemtablePartition) -> ArraySlice<RangeDeletion> {
        guard let extras = partition.extras, extras.rangesNumber > 0 else { return [] }
        let all: RangeDeletions = memtable.ranges[extras.rangesNumber - 1]
        if slices.count == 1 { return all.intersecting(start: slices[0].start, end: slices[0].end) }
        var selected: [RangeDeletion] = []
        for slice in slices {
            for range in all.intersecting(start: slice.start, end: slice.end) where range.start != selected.last?.start
            {
                selected.append(range)
            }
        }
        return selected[...]
    }

    // MARK: Rows

    package func nextRow() throws(StorageError) -> SourceStep {
        guard let partition, partition.rowCount > 1 || currentRow == nil else { return .end }
        while sliceIndex < slices.count {
            let slice: ClusteringSlice = slices[isReversed ? slices.count - 1 - sliceIndex : sliceIndex]
            if let next = step(partition, slice) {
                currentRow = next
                var version: RowVersion = next.newest
                if let earlier = earlierVersions?[next.address] {
                    guard let earlier else { continue }
                    version = earlier
                }
                // The partition may have been written since the cursor entered it.
                if partition.lastPosition > lastPosition { lastPosition = partition.lastPosition }
                clustering = next.key
                row = try memtable.body(of: version, scratch: &rowScratch)
                return .ready
            }
            sliceIndex += 1
            currentRow = nil
            rowPosition = nil
        }
        return .end
    }

    package func addRows(to batch: RowBatch, before bound: RowBound) -> Bool {
        guard batch.add(clustering: clustering, body: row, before: bound) else { return true }
        guard let partition, var position = rowPosition, rowChangeCount == memtable.treeChangeCount,
            earlierVersions == nil
        else {
            return false
        }
        lastPosition = max(lastPosition, partition.lastPosition)
        let slice: ClusteringSlice = slices[isReversed ? slices.count - 1 - sliceIndex : sliceIndex]
        let isOpen: Bool = isReversed ? slice.start.isEmpty : slice.isOpenEnded
        var lastAdded: TreePosition = position
        (isReversed ? slice.start : slice.end).withUnsafeBytes { edge in
            while true {
                if !isReversed { position.index &+= 1 }
                guard let item = isReversed ? ArenaTree.itemBefore(&position) : ArenaTree.item(at: &position) else {
                    return
                }
                let next = MemtableRow(item)
                guard isOpen || (ByteOrder.compare(next.key, edge) < 0) != isReversed, next.newest.older == nil,
                    batch.add(clustering: next.key, body: next.newest.body, before: bound)
                else { return }
                lastAdded = position
            }
        }
        (rowPosition, currentRow) = (lastAdded, MemtableRow(lastAdded.item))
        return false
    }

    package var maximumTimestamp: Int64 { memtable.statistics.maximumTimestamp }

    package func skipRows(before bound: [UInt8]) {
        guard !isReversed, currentRow != nil else { return }
        while sliceIndex < slices.count, !ByteOrder.precedes(bound, slices[sliceIndex].end) { sliceIndex += 1 }
        if sliceIndex < slices.count, ByteOrder.precedes(slices[sliceIndex].start, bound) {
            slices[sliceIndex].start = bound
        }
        currentRow = nil
        rowPosition = nil
    }

    package func skipRows(from bound: [UInt8]) {
        guard isReversed, currentRow != nil else { return }
        while sliceIndex < slices.count, !ByteOrder.precedes(slices[slices.count - 1 - sliceIndex].start, bound) {
            sliceIndex += 1
        }
        if sliceIndex < slices.count, ByteOrder.precedes(bound, slices[slices.count - 1 - sliceIndex].end) {
            slices[slices.count - 1 - sliceIndex].end = bound
        }
        currentRow = nil
        rowPosition = nil
    }

    /// Returns the next row of a slice, or nil at its end.
    private func step(_ partition: MemtablePartition, _ slice: ClusteringSlice) -> MemtableRow? {
        guard let rows = partition.rows else { return nil }
        if partition.rowCount == 1 {
            guard currentRow == nil, isInside(MemtableRow(rows).key, slice) else { return nil }
            return MemtableRow(rows)
        }
        let tree = ArenaTree(root: rows, keyOffset: MemtableRow.keyOffset)
        var position: TreePosition
        if var saved = rowPosition, rowChangeCount == memtable.treeChangeCount {
            if !isReversed { saved.index += 1 }
            position = saved
        } else if let current = currentRow {
            let key = TreeKey(current.key)
            position = isReversed ? tree.lowerBound(key).position : MemtableCursor.position(after: key, tree)
        } else {
            let bound: [UInt8] = isReversed ? slice.end : slice.start
            position = bound.withUnsafeBytes { tree.lowerBound(TreeKey($0)).position }
        }
        let item: UnsafeMutableRawPointer? =
            isReversed ? ArenaTree.itemBefore(&position) : ArenaTree.item(at: &position)
        guard let item, isInside(MemtableRow(item).key, slice) else { return nil }
        rowPosition = position
        rowChangeCount = memtable.treeChangeCount
        return MemtableRow(item)
    }

    /// Whether a row is within a slice. The start is checked too, because a single-row partition needs no seek.
    private func isInside(_ key: UnsafeRawBufferPointer, _ slice: ClusteringSlice) -> Bool {
        let isAfterStart: Bool =
            slice.start.isEmpty || slice.start.withUnsafeBytes { ByteOrder.compare($0, key) <= 0 }
        return isAfterStart && slice.end.withUnsafeBytes { ByteOrder.compare(key, $0) < 0 }
    }
}

extension Memtable {
    /// Creates a cursor. Do not keep it for long: the memtable reuses no memory while it is alive.
    package func makeCursor(_ command: ReadCommand) -> MemtableCursor {
        MemtableCursor(self, command)
    }
}
