public import CommitLog
import DataModel
import Environment
public import Primitives

/// The sorted, unflushed writes of one table on one shard.
///
///     apply(mutation) ──▶ tree of partitions by (token, key) ──▶ rows of each by clustering key ──▶ merged bodies
///
/// All data is in an arena. There are no objects for partitions, rows or cells, and dropping the memtable frees a few
/// chunks. Rows are merged on write, so a read sees one body per row. Partition and range tombstones are stored
/// separately and are not applied to the rows. Readers get them from `shadow` or from the cursor.
///
/// Hot: on the path of every write and read. It never suspends.
///
/// `Sendable` is unchecked because a memtable is only used on its shard's event loop.
public final class Memtable: @unchecked Sendable {
    /// Rows up to this size are merged on every write. Larger rows accumulate a chain of versions first.
    static var foldedByteCount: Int { internalLimit(2_048, small: 60) }

    public let table: UUID
    public internal(set) var statistics = MemtableStatistics()
    /// The commit log position of the first mutation. Nil until there is one.
    public internal(set) var firstPosition: LogPosition?
    /// The commit log position of the latest mutation.
    public internal(set) var lastPosition: LogPosition = .start
    /// Whether the memtable is read-only because it is being flushed.
    public private(set) var isFrozen = false

    var arena = Arena()
    /// The root of the partition tree. Nil before the first write.
    var root: UnsafeMutableRawPointer?
    var hashIndex = PartitionHashIndex()
    var prefetchedTokens = PrefetchedTokens()
    var ranges: [RangeDeletions] = []
    private var rangesByteCount: Int = 0
    /// Counts changes to any of the trees, so that cursors can detect that their positions are invalid.
    var treeChangeCount: UInt64 = 0
    /// The list of open cursors. No block is reused while one is open, because it may point into the block.
    var firstCursor: Unmanaged<MemtableCursor>?
    private var scratch = ByteWriter(capacity: 16)
    private var spare = ByteWriter(capacity: 16)
    /// The secondary index entries for these rows. Must be set before the first write.
    package var indexes: (any MemtableIndexing)?
    private var indexByteCount: Int = 0
    private var indexScratch = ByteWriter(capacity: 16)

    /// Whether a partition deletion frees the large row that it covers. Queues such as the batch log then reuse their
    /// memory instead of filling memtables.
    private let freesDeletedRows: Bool
    /// Whether a row has been freed that way. New large rows then reuse freed blocks.
    private var hasFreedRows: Bool = false
    private static var minimumFreedRowByteCount: Int { internalLimit(256, small: 20) }

    public init(table: UUID) {
        (self.table, freesDeletedRows) = (table, false)
    }

    package init(table: UUID, freesDeletedRows: Bool) {
        (self.table, self.freesDeletedRows) = (table, freesDeletedRows)
    }

    public var isEmpty: Bool { root == nil }

    /// The memory allocated by the memtable.
    public var byteCount: Int { arena.chunkByteCount &+ rangesByteCount &+ indexByteCount }

    /// The part of `byteCount` that holds data.
    public var usedByteCount: Int { arena.usedByteCount &+ rangesByteCount }

    /// Makes the memtable read-only.
    public func freeze() {
        isFrozen = true
    }

    /// Applies a mutation of this table. `position` is its commit log position.
    ///
    /// Hot. A malformed mutation throws `.decoding` and changes nothing.
    public func apply(_ mutation: RawSpan, at position: LogPosition = .start) throws(StorageError) {
        require(!isFrozen, "a frozen memtable takes no writes")
        do throws(DecodingError) {
            if try !applySingleRow(mutation.unsafeBytes, position) {
                var counted: MemtableStatistics = statistics
                try counted.count(mutation)
                statistics = counted
                recordPosition(position)
                try write(mutation, position)
                if let indexes {
                    try indexes.add(mutation, &indexScratch)
                    indexByteCount = indexes.byteCount
                }
            }
        } catch {
            throw .decoding(error)
        }
    }

    /// The fast path for a single row, which must be plain if there are indexes. Otherwise does nothing and returns
    /// false.
    @inline(__always)
    private func applySingleRow(
        _ bytes: UnsafeRawBufferPointer, _ position: LogPosition
    ) throws(DecodingError) -> Bool {
        guard let mutation = SingleRowMutation(bytes) else { return false }
        if !statistics.countPlainRow(mutation.body) {
            guard indexes == nil, try statistics.countOtherRow(mutation.body) else { return false }
        }
        recordPosition(position)
        let partition: MemtablePartition = partitionForWriting(mutation.token, mutation.key)
        partition.note(position)
        if mutation.clustering.isEmpty, partition.rowCount == 1, let only = partition.rows,
            MemtableRow(only).key.isEmpty
        {
            try add(mutation.body, to: MemtableRow(only), of: partition)
        } else if !Memtable.isEmptyBody(mutation.body) {
            try write(mutation.clustering, mutation.body, to: partition)
        }
        if let indexes {
            try indexes.add(mutation, bytes, &indexScratch)
            indexByteCount = indexes.byteCount
        }
        return true
    }

    @inline(__always)
    private func recordPosition(_ position: LogPosition) {
        if firstPosition == nil { firstPosition = position }
        if position > lastPosition { lastPosition = position }
    }

    private func write(_ bytes: RawSpan, _ position: LogPosition) throws(DecodingError) {
        var mutation = try MutationReader(bytes)
        let token: Token = mutation.token
        let partition: MemtablePartition = mutation.key.withUnsafeBytes { partitionForWriting(token, $0) }
        partition.note(position)
        if !mutation.partitionDeletion.isNone {
            let extras: PartitionExtras = extrasForWriting(partition)
            extras.deletion = extras.deletion.merged(with: mutation.partitionDeletion)
            if freesDeletedRows { try freeOnlyRow(of: partition, under: extras.deletion) }
        }
        if !mutation.staticRow.isEmpty {
            let slot: UnsafeMutableRawPointer = extrasForWriting(partition).staticSlot
            try mutation.staticRow.withUnsafeBytes { body throws(DecodingError) in
                if !Memtable.isEmptyBody(body) { try add(body, to: slot) }
            }
        }
        while let row = try mutation.nextRow() {
            let body: RawSpan = row.body
            try row.clustering.withUnsafeBytes { key throws(DecodingError) in
                try body.withUnsafeBytes { body throws(DecodingError) in
                    if !Memtable.isEmptyBody(body) { try write(key, body, to: partition) }
                }
            }
        }
        while let range = try mutation.nextRange() {
            let start = [UInt8](copying: range.start)
            let end = [UInt8](copying: range.end)
            insert(RangeDeletion(start: start, end: end, deletion: range.deletion), into: partition)
        }
    }

    /// Whether a row body has no marker, deletion or cells.
    @inline(__always)
    private static func isEmptyBody(_ body: UnsafeRawBufferPointer) -> Bool {
        body.count <= 9 && (body.isEmpty || body[0] == 0)
    }

    @inline(__always)
    private func partitionForWriting(_ token: Token, _ bytes: UnsafeRawBufferPointer) -> MemtablePartition {
        hashIndex.find(token.ordinal, bytes) ?? findOrInsertInTree(token, bytes)
    }

    /// Finds or inserts a partition in the tree, and adds it to the hash index.
    @inline(never)
    private func findOrInsertInTree(_ token: Token, _ bytes: UnsafeRawBufferPointer) -> MemtablePartition {
        let key = TreeKey(ordinal: token.ordinal, bytes)
        let root: UnsafeMutableRawPointer =
            self.root ?? TreeNode.make(level: 0, capacity: ArenaTree.smallestCapacity, arena: &arena).address
        var tree = ArenaTree(root: root, keyOffset: MemtablePartition.keyOffset)
        let found: (position: TreePosition, isEqual: Bool) = tree.lowerBound(key)
        if found.isEqual {
            hashIndex.insert(MemtablePartition(found.position.item), token.ordinal)
            return MemtablePartition(found.position.item)
        }
        statistics.partitionCount &+= 1
        // Grow the hash index before allocating the partition, so that the first row directly follows the partition.
        hashIndex.reserveCapacity(forPartitionCount: statistics.partitionCount, arena: &arena)
        let partition = MemtablePartition.make(key: bytes, arena: &arena)
        tree.insert(partition.address, key, at: found.position, arena: &arena)
        hashIndex.insert(partition, token.ordinal)
        self.root = tree.root
        treeChangeCount &+= 1
        return partition
    }

    private func extrasForWriting(_ partition: MemtablePartition) -> PartitionExtras {
        if let extras = partition.extras { return extras }
        let extras = PartitionExtras.make(arena: &arena)
        partition.extras = extras
        return extras
    }

    private func insert(_ range: RangeDeletion, into partition: MemtablePartition) {
        let extras: PartitionExtras = extrasForWriting(partition)
        if extras.rangesNumber == 0 {
            ranges.append(RangeDeletions())
            extras.rangesNumber = ranges.count
        }
        rangesByteCount += ranges[extras.rangesNumber - 1].insert(range)
    }

    // MARK: Rows

    @inline(__always)
    private func write(
        _ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer, to partition: MemtablePartition
    ) throws(DecodingError) {
        if partition.rowCount < 2 {
            guard let only = partition.rows else {
                let row: MemtableRow =
                    hasFreedRows && body.count >= Memtable.minimumFreedRowByteCount
                    ? makeReplaceableRow(clustering, body)
                    : MemtableRow.make(key: clustering, body: body, arena: &arena)
                partition.rows = row.address
                return added(row, to: partition)
            }
            if ByteOrder.compare(MemtableRow(only).key, clustering) == 0 {
                return try add(body, to: MemtableRow(only), of: partition)
            }
            let leaf = TreeNode.make(level: 0, capacity: ArenaTree.smallestCapacity, arena: &arena)
            leaf.insert(prefix: ByteOrder.prefix(MemtableRow(only).key), item: only, at: 0)
            partition.rows = leaf.address
        }
        guard let root = partition.rows else { return }
        let key = TreeKey(clustering)
        var tree = ArenaTree(root: root, keyOffset: MemtableRow.keyOffset)
        let found: (position: TreePosition, isEqual: Bool) = tree.lowerBound(key)
        if found.isEqual {
            return try add(body, to: MemtableRow(found.position.item), of: partition)
        }
        let row = MemtableRow.make(key: clustering, body: body, arena: &arena)
        tree.insert(row.address, key, at: found.position, arena: &arena)
        partition.rows = tree.root
        added(row, to: partition)
    }

    @inline(__always)
    private func add(_ body: UnsafeRawBufferPointer, to row: MemtableRow, of partition: MemtablePartition)
        throws(DecodingError)
    {
        firstCursor?.takeUnretainedValue().preserve(row.newest, of: row, in: partition)
        try add(body, to: row.slot)
    }

    private func added(_ row: MemtableRow, to partition: MemtablePartition) {
        firstCursor?.takeUnretainedValue().preserve(nil, of: row, in: partition)
        partition.rowCount &+= 1
        statistics.rowCount &+= 1
        treeChangeCount &+= 1
    }

    @inline(never)
    private func makeReplaceableRow(_ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer) -> MemtableRow
    {
        let row: MemtableRow = MemtableRow.make(key: clustering, body: .init(start: nil, count: 0), arena: &arena)
        put(body, over: nil, at: row.slot)
        return row
    }

    /// Frees the row unless part of it survives the deletion, or a cursor or index may refer to it.
    private func freeOnlyRow(of partition: MemtablePartition, under deletion: Deletion) throws(DecodingError) {
        guard firstCursor == nil, indexes == nil, partition.rowCount == 1, let only = partition.rows else { return }
        let version: RowVersion = MemtableRow(only).newest
        guard version.older == nil, version.byteCount >= Memtable.minimumFreedRowByteCount else { return }
        let body: UnsafeRawBufferPointer = version.body
        defer { scratch.removeAll(keepingAtMost: 64 << 10) }
        if try RowMerge.apply(deletion, to: body.bytes, writer: &scratch) { return }
        (partition.rows, partition.rowCount, hasFreedRows) = (nil, 0, true)
        statistics.rowCount &-= 1
        treeChangeCount &+= 1
        release(version)
    }

    // MARK: Row versions

    /// Merges a body into a row. `slot` holds the address of the row's newest version.
    private func add(_ body: UnsafeRawBufferPointer, to slot: UnsafeMutableRawPointer) throws(DecodingError) {
        guard let address = unsafe slot.load(as: UnsafeMutableRawPointer?.self) else {
            return put(body, over: nil, at: slot)
        }
        let newest = RowVersion(address)
        if newest.older == nil, PlainRow.overwrites(body, newest.body) { return replace(newest, with: body, at: slot) }
        guard newest.older == nil, newest.byteCount &+ body.count <= Memtable.foldedByteCount else {
            return try addToLarge(body, newest, slot)
        }
        scratch.removeAll()
        try Memtable.merge(body, newest.body, to: &scratch)
        scratch.withUnsafeBytes { replace(newest, with: $0, at: slot) }
    }

    /// Replaces the row's only version with `body`.
    @inline(__always)
    private func replace(_ newest: RowVersion, with body: UnsafeRawBufferPointer, at slot: UnsafeMutableRawPointer) {
        if firstCursor == nil, body.count <= newest.capacity {
            newest.replace(body)
        } else {
            put(body, over: nil, at: slot)
            release(newest)
        }
    }

    /// Adds to a large row. The new body absorbs older versions while they are not much larger than it, so each byte is
    /// merged O(log n) times for a row of n bytes.
    private func addToLarge(
        _ body: UnsafeRawBufferPointer, _ newest: RowVersion, _ slot: UnsafeMutableRawPointer
    ) throws(DecodingError) {
        var next: RowVersion? = newest
        scratch.removeAll()
        scratch.write(body)
        while let version = next {
            let byteCount: Int = scratch.count
            let isSmall: Bool = version.byteCount &+ byteCount <= Memtable.foldedByteCount
            guard isSmall || version.byteCount <= byteCount &* 2 else { break }
            spare.removeAll()
            try scratch.withUnsafeBytes { merged throws(DecodingError) in
                try Memtable.merge(merged, version.body, to: &spare)
            }
            swap(&scratch, &spare)
            next = version.older
        }
        scratch.withUnsafeBytes { put($0, over: next, at: slot) }
        var absorbed: RowVersion? = newest
        while let version = absorbed, version.address != next?.address {
            absorbed = version.older
            release(version)
        }
        scratch.removeAll(keepingAtMost: 64 << 10)
        spare.removeAll(keepingAtMost: 64 << 10)
    }

    private func put(_ body: UnsafeRawBufferPointer, over older: RowVersion?, at slot: UnsafeMutableRawPointer) {
        let allocation: (block: UnsafeMutableRawPointer, byteCount: Int) =
            arena.allocateReplaceable(RowVersion.headByteCount &+ body.count)
        let version = RowVersion(allocation.block)
        version.fill(body, capacity: allocation.byteCount &- RowVersion.headByteCount, older: older)
        unsafe slot.storeBytes(of: allocation.block, as: UnsafeMutableRawPointer?.self)
    }

    private func release(_ version: RowVersion) {
        guard firstCursor == nil else { return }
        arena.release(version.address, byteCount: RowVersion.headByteCount &+ version.capacity)
    }
}
