package import CommitLog
package import DataModel

/// The result of advancing a source cursor.
package enum SourceStep: Sendable {
    /// The cursor is on the next partition or row.
    case ready
    /// There are no more partitions or rows.
    case end
    /// A block is not in memory. Call `load`, then repeat the call.
    case blocked
}

/// Iterates over the partitions and rows of one sorted source: a memtable or an SSTable.
///
/// Hot: every read and compaction goes through it. A cursor is confined to its shard's event loop. It retains its
/// source, and stays valid if the caller suspends between calls.
package protocol SourceCursor: AnyObject {
    /// Advances to the next partition in the range, by token and key. Unread rows of the previous one are skipped.
    func nextPartition() throws(StorageError) -> SourceStep

    var token: Token { get }
    /// Valid until the next call of `nextPartition`.
    var key: UnsafeRawBufferPointer { get }
    var partitionDeletion: Deletion { get }
    /// Empty when there is none. Valid until the next call of `nextPartition`.
    var staticRow: UnsafeRawBufferPointer { get }
    /// The partition's range tombstones that intersect the selected slices, ascending and disjoint. If the command reads them
    /// lazily, this is only the latest batch, and the first batch is empty only if there are none.
    var rangeDeletions: [RangeDeletion] { get }
    /// Whether another batch of range tombstones may follow.
    var hasMoreRanges: Bool { get }
    /// Replaces `rangeDeletions` with the next batch in the direction of the read. Each is twice as large as the one before,
    /// so that merging them takes linear time. Returns false if blocked.
    func nextRanges() throws(StorageError) -> Bool
    /// Whether the partition has no partition tombstone, static row or range tombstones.
    var hasOnlyRows: Bool { get }

    /// A lane that starts at the partition that the cursor has just reached.
    var lane: PartitionLane { get }
    /// Moves the lane into the next block, if that block is in memory and the batch can retain the previous one.
    func extend(_ lane: inout PartitionLane, for batch: RowBatch)
    /// Skips the partitions consumed from the lane, so that `nextPartition` continues after them.
    func follow(_ lane: PartitionLane)
    /// Adds the current and following rows to a batch, while they are in memory and the batch accepts them.
    ///
    /// - Returns: whether the cursor is on a row that was not added. If not, `nextRow` continues after the last added
    ///   row.
    func addRows(to batch: RowBatch, before bound: RowBound) -> Bool

    /// Adds the partition just reached and the following ones to a batch, while each is a single row. It is used for a
    /// read's only source, if that source has no lanes.
    ///
    /// - Returns: whether the cursor is on a partition that was not added. If not, it is exhausted.
    func addPartitions(to batch: RowBatch) throws(StorageError) -> Bool

    /// Advances to the partition's next row within the selected slices, in the direction of the read.
    func nextRow() throws(StorageError) -> SourceStep

    /// An upper bound on the timestamps in the source, or `.max` if unknown.
    var maximumTimestamp: Int64 { get }

    /// Hints that a forward read does not need the partition's rows before `bound`. The current row stays valid. The
    /// cursor may still return such rows.
    func skipRows(before bound: [UInt8])

    /// Hints that a reversed read does not need the rows from `bound` onward.
    func skipRows(from bound: [UInt8])

    /// Hints that no row up to `bound` is needed, whatever `maximumTimestamp` is.
    func skipDeadRows(upTo bound: [UInt8], isReversed: Bool)

    /// The number of memtables or SSTables that it has opened.
    var openedCount: Int { get }

    /// Valid until the next call of `nextRow` or `nextPartition`.
    var clustering: UnsafeRawBufferPointer { get }
    /// The row's body; valid as long as `clustering`.
    var row: UnsafeRawBufferPointer { get }

    /// Where the current row or static row lacks elements because of a `CellSelection`, or nil if it has all.
    func gap(inStaticRow isStatic: Bool) -> RowGap?
    /// Makes the next call of `nextRow`, or of `nextPartition`, return the same row with more elements.
    func narrowGap(inStaticRow isStatic: Bool)

    /// The highest commit log position of the data read so far. The data is durable once the commit log is synced up to
    /// it.
    var lastPosition: LogPosition { get }

    /// Loads the missing block after `.blocked`. The caller then repeats the blocked call.
    func load() async throws(StorageError)
    /// Whether `load` will also read blocks that are needed only later.
    var loadsSeveralBlocks: Bool { get }
}

extension SourceCursor {
    // SSTables are always durable.
    package var lastPosition: LogPosition { .start }
    package var maximumTimestamp: Int64 { .max }
    package var hasOnlyRows: Bool { partitionDeletion.isNone && staticRow.isEmpty && rangeDeletions.isEmpty }
    package var lane: PartitionLane { PartitionLane(closedAt: token) }
    package func extend(_ lane: inout PartitionLane, for batch: RowBatch) {}
    package func follow(_ lane: PartitionLane) {}
    package func addRows(to batch: RowBatch, before bound: RowBound) -> Bool { true }
    package func addPartitions(to batch: RowBatch) throws(StorageError) -> Bool { true }
    package func skipRows(before bound: [UInt8]) {}
    package func skipRows(from bound: [UInt8]) {}
    package var openedCount: Int { 1 }
    package var loadsSeveralBlocks: Bool { false }
    package func gap(inStaticRow isStatic: Bool) -> RowGap? { nil }
    package func narrowGap(inStaticRow isStatic: Bool) {}
    package var hasMoreRanges: Bool { false }
    package func nextRanges() throws(StorageError) -> Bool { true }
}
