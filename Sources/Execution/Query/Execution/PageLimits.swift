import CQL
import Primitives

/// Counts the rows of one page against the page size, LIMIT and PER PARTITION LIMIT.
///
/// Hot: runs once per row returned.
struct PageLimits {
    /// `.max` if the result is not paged.
    private(set) var pageSize: Int
    /// The size in bytes at which a page is full.
    private(set) var pageByteCount: Int
    let perPartitionLimit: Int
    private(set) var rowCount: Int = 0
    /// The number of rows that LIMIT still allows.
    private(set) var remaining: Int
    private(set) var remainingInPartition: Int

    /// - Parameter pageSize: zero or less if the result is not paged.
    init(pageSize: Int, pageByteCount: Int, limit: Int, perPartitionLimit: Int, resuming: PagingState?) {
        self.pageSize = pageSize <= 0 ? .max : pageSize
        self.pageByteCount = pageByteCount
        self.perPartitionLimit = perPartitionLimit
        self.remaining = resuming?.remaining ?? limit
        self.remainingInPartition = resuming?.remainingInPartition ?? perPartitionLimit
    }

    var missingRowCount: Int { min(pageSize == .max ? .max : pageSize - rowCount, remaining) }

    /// Whether there is a page size or a LIMIT.
    var limitsRowCount: Bool { pageSize != .max || remaining < Int(Int32.max) }

    /// Whether the page may have fewer rows than the client has asked for, and still be followed by another.
    var mayEndEarly: Bool { pageByteCount < .max }

    /// Whether the PER PARTITION LIMIT has been reached.
    var isPartitionDone: Bool { remainingInPartition <= 0 }

    func isFull(byteCount: Int) -> Bool { rowCount >= pageSize || byteCount >= pageByteCount }

    func hasRoom(for count: Int) -> Bool { count <= missingRowCount }

    /// Replaces the LIMIT of a run that has only buffered rows so far.
    mutating func replaceLimit(_ limit: Int) { remaining = limit }

    mutating func shortenPage(toByteCount byteCount: Int) { pageByteCount = min(pageByteCount, byteCount) }

    mutating func beginPartition() { remainingInPartition = perPartitionLimit }

    mutating func countRow() {
        rowCount += 1
        remaining -= 1
        remainingInPartition -= 1
    }

    /// Counts rows of the current partition, or rows that are each a partition of their own.
    mutating func countRows(_ count: Int, arePartitions: Bool) {
        rowCount += count
        remaining -= count
        if count > 0 { remainingInPartition = arePartitions ? perPartitionLimit - 1 : remainingInPartition - count }
    }

    /// Counts a row that is buffered for sorting. LIMIT applies only after the sort.
    mutating func countBufferedRow() { remainingInPartition -= 1 }

    /// Counts the buffered rows that are left after the final sort.
    mutating func countSortedRows(_ count: Int) { rowCount += count }

    /// Counts the rows of a partial run, and continues in the partition in which it ended.
    mutating func append(_ part: PageLimits) {
        rowCount += part.rowCount
        remaining -= part.rowCount
        remainingInPartition = part.remainingInPartition
    }
}

/// The position of the last result row, after which the next page starts.
struct ResultPosition: ~Copyable {
    private(set) var key: ByteWriter = ByteWriter.unallocated()
    /// Empty if the next page starts at the next partition.
    private(set) var clustering: ByteWriter = ByteWriter.unallocated()

    mutating func set(_ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer) {
        self.key.removeAll()
        self.key.write(key)
        self.clustering.removeAll()
        self.clustering.write(clustering)
    }
}

/// What differs between the requests that reuse a `SelectRun`.
struct PageOptions {
    let limit: Int
    let pageSize: Int
    var perPartitionLimit: Int = Int(Int32.max)
    var resuming: PagingState?
    /// Nil if neither filters nor selectors need them.
    var values: [TermValue]?
}
