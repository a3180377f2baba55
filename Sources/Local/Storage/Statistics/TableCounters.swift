/// Counts of the operations on one table on one shard since startup.
struct TableCounters {
    var writeCount = 0
    var readCount = 0
    /// The number of partition range reads.
    var rangeCount = 0
    /// The number of filter positives in single-partition reads, and the number of false positives among them.
    fileprivate var filterPassCount = 0
    fileprivate var filterFalsePositiveCount = 0
    fileprivate var flushCount = 0
    fileprivate var flushedByteCount = 0
    var compactionCount = 0
    /// Bytes that compactions have written.
    var compactedByteCount = 0
    /// The number of fully expired SSTables that were dropped without being read.
    var droppedFileCount = 0
    /// The number of SSTables that cleanup has rewritten or removed.
    var cleanedCount = 0
    var truncationCount = 0

    /// The mean number of bytes that a flush has written, or nil before the first flush.
    var meanFlushByteCount: Int? { flushCount > 0 ? flushedByteCount / flushCount : nil }

    /// Hot: once per single-partition read.
    @inline(__always)
    mutating func recordFilterPasses(_ count: Int, falsePositiveCount: Int) {
        filterPassCount &+= count
        filterFalsePositiveCount &+= falsePositiveCount
    }

    mutating func recordFlush(byteCount: Int) {
        flushCount += 1
        flushedByteCount += byteCount
    }
}

extension TableStatistics {
    /// Creates statistics that have only the operation counts.
    init(_ counters: TableCounters) {
        self.init()
        writeCount = counters.writeCount
        readCount = counters.readCount
        rangeCount = counters.rangeCount
        filterPassCount = counters.filterPassCount
        filterFalsePositiveCount = counters.filterFalsePositiveCount
        flushCount = counters.flushCount
        flushedByteCount = counters.flushedByteCount
        compactionCount = counters.compactionCount
        compactedByteCount = counters.compactedByteCount
        droppedFileCount = counters.droppedFileCount
    }
}
