public import Primitives

/// The statistics of a table on one shard, or summed over shards, for operators and query planning.
public struct TableStatistics: Sendable, Equatable {
    public var memtableByteCount: Int = 0
    public var memtablePartitionCount: Int = 0
    public var sstableCount: Int = 0
    /// The size of the SSTables on disk. An SSTable shared by shards after resharding counts for each.
    public var diskByteCount: Int = 0
    /// The estimated number of partitions. A partition in several SSTables counts several times.
    public var estimatedPartitionCount: Int = 0
    public var rowCount: Int = 0
    public var tombstoneCount: Int = 0
    public var writeCount: Int = 0
    public var readCount: Int = 0
    public var flushCount: Int = 0
    public var compactionCount: Int = 0
    /// The number of partition range reads.
    public var rangeCount: Int = 0
    /// The uncompressed size of the rows in the SSTables.
    public var rawByteCount: Int = 0
    public var cellCount: Int = 0
    public var memtableCellCount: Int = 0
    public var partitionByteCounts = LogHistogram()
    public var partitionCellCounts = LogHistogram()
    public var largestFileByteCount: Int = 0
    /// The memory used by the filters, indexes and statistics of open SSTables.
    public var residentByteCount: Int = 0
    /// The memory used by the filters alone.
    public var filterByteCount: Int = 0
    /// The number of filter positives in single-partition reads, and the number of false positives among them.
    public var filterPassCount: Int = 0
    public var filterFalsePositiveCount: Int = 0
    public var flushedByteCount: Int = 0
    public var compactedByteCount: Int = 0
    /// An estimate of the space that a compaction of all SSTables would free.
    package var reclaimableByteCount: Int = 0
    public var droppableTombstoneCount: Int = 0
    public var isFlushPending: Bool = false
    public var isCompacting: Bool = false
    /// The maximum number of SSTables that a read of one token has to consult.
    public var readDepth: Int = 0
    /// The number of pending compactions, and the SSTables and bytes in them.
    public var pendingCompactionCount: Int = 0
    public var waitingFileCount: Int = 0
    public var waitingByteCount: Int = 0
    /// The error that is blocking the table's compactions, or nil if they are running normally.
    package var compactionFailure: StorageError?
    /// The number of fully expired SSTables that were dropped without being read.
    public var droppedFileCount: Int = 0

    public init() {}

    /// The bytes that compactions have written since startup for each byte that was flushed; 0 before the first flush.
    package var writeAmplification: Double {
        flushedByteCount > 0 ? Double(compactedByteCount) / Double(flushedByteCount) : 0
    }

    /// Adds the statistics of another shard.
    public mutating func add(_ other: TableStatistics) {
        memtableByteCount += other.memtableByteCount
        memtablePartitionCount += other.memtablePartitionCount
        sstableCount += other.sstableCount
        diskByteCount += other.diskByteCount
        estimatedPartitionCount += other.estimatedPartitionCount
        rowCount += other.rowCount
        tombstoneCount += other.tombstoneCount
        writeCount += other.writeCount
        readCount += other.readCount
        flushCount += other.flushCount
        compactionCount += other.compactionCount
        rangeCount += other.rangeCount
        rawByteCount += other.rawByteCount
        cellCount += other.cellCount
        memtableCellCount += other.memtableCellCount
        partitionByteCounts.add(other.partitionByteCounts)
        partitionCellCounts.add(other.partitionCellCounts)
        largestFileByteCount = max(largestFileByteCount, other.largestFileByteCount)
        residentByteCount += other.residentByteCount
        filterByteCount += other.filterByteCount
        filterPassCount += other.filterPassCount
        filterFalsePositiveCount += other.filterFalsePositiveCount
        flushedByteCount += other.flushedByteCount
        compactedByteCount += other.compactedByteCount
        reclaimableByteCount += other.reclaimableByteCount
        droppableTombstoneCount += other.droppableTombstoneCount
        isFlushPending = isFlushPending || other.isFlushPending
        isCompacting = isCompacting || other.isCompacting
        droppedFileCount += other.droppedFileCount
        readDepth = max(readDepth, other.readDepth)
        pendingCompactionCount += other.pendingCompactionCount
        waitingFileCount += other.waitingFileCount
        waitingByteCount += other.waitingByteCount
        compactionFailure = compactionFailure ?? other.compactionFailure
    }
}
