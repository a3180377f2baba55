public import CommitLog
public import DataModel
import Environment
import Primitives

/// A local read. It merges all sources of one table on one shard in order, and omits shadowed data.
///
///     step() ─▶ .partition ─▶ .row ─▶ .row ─▶ … ─▶ .partition ─▶ … ─▶ .end
///        └────▶ .blocked: await load(), then step() again
///
/// Rows still contain tombstones and expired cells, because replicas and compaction need them. The code that responds
/// to a client filters them by its own clock. Every non-empty partition is returned, but fully shadowed rows are not. A
/// cursor is confined to its shard's event loop and stays valid across suspensions.
///
/// Hot: `step` runs once per row read.
public final class ReadCursor {
    public enum Step: Sendable {
        case partition
        case row
        case end
        /// A block is not in memory, or the cursor has to yield: `await load()`, then step again.
        case blocked
    }

    /// The state of one source. It holds no references, so accessing it retains nothing.
    struct Source {
        var partition: IterationState = .needsAdvance
        var row: IterationState = .needsAdvance
        var token: Token = .minimum
        /// Whether the source has returned any partition.
        var isPresent = false
        /// The clustering key of the source's current row.
        var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
        var body = UnsafeRawBufferPointer(start: nil, count: 0)

        @inline(__always)
        mutating func reach(_ clustering: UnsafeRawBufferPointer, _ body: UnsafeRawBufferPointer) {
            (self.row, self.clustering, self.body) = (.reached, clustering, body)
        }
    }

    /// The state of a source's iteration over partitions or rows.
    enum IterationState {
        /// The source must be advanced before it can be compared.
        case needsAdvance
        case reached
        case ended
    }

    let isReversed: Bool
    private(set) var cursors: [any SourceCursor]
    var sources: [Source]
    /// Sources of a single-row read that are opened only if the newer ones do not determine the result.
    private(set) var stagedSources: StagedSources?
    /// Nil if the sources return whole rows.
    let selection: CellSelection?
    /// The cells that `step` leaves out. The rows of a batch still have them.
    package var droppedCells: DroppedCells?
    /// Nil if the read is not measured.
    private let meter: (any ReadObserver)?
    /// The number of SSTables that contained none of the requested partitions.
    private var absentFileCount = 0
    /// The sources that are waiting for a block.
    var blocked: [Int] = []
    /// Indices of the sources that have the current partition; empty between partitions.
    private(set) var active: SourceIndices
    private(set) var isInPartition = false
    private var isRowCurrent = false
    private var shadowedRowCount = 0
    /// The known ranges of dead rows. Nil unless the cursor reads all sources of the table.
    private let dead: DeadRows?
    /// The known dead rows of the current partition, looked up on demand.
    private var deadPartition: DeadPartition?
    /// The number of rows in this partition that the caller has reported as dead.
    private var reportedDeadCount = 0
    /// The rows of this partition that were scanned before this read, and those that `takeSearchedCount` has returned.
    private var searched: (earlierCount: Int, takenCount: Int) = (0, 0)
    /// Whether the next step must first wait for the background scan for dead rows.
    package private(set) var waitsForTombstoneScan = false
    /// The highest commit log position of the writes that made the skipped rows dead.
    private var skippedPosition: LogPosition = .start

    public private(set) var token: Token = .minimum
    /// The current partition's key; valid until the step to the next partition.
    public private(set) var key = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The current partition's tombstone, or `.none`.
    public private(set) var partitionDeletion: Deletion = .none
    /// Nil if the current partition has no range tombstones in the selected slices.
    package internal(set) var ranges: PartitionRanges?
    /// Whether the sources read range tombstones lazily.
    package let hasLazyRanges: Bool
    /// The storage for a bound of a batch.
    var rangeBound: ByteWriter = .unallocated()
    /// The merged static row without data that the partition tombstone shadows, or empty. Valid as long as `key`.
    public private(set) var staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The current row's clustering key; valid until the next step.
    public private(set) var clustering = UnsafeRawBufferPointer(start: nil, count: 0)
    /// The current merged row without shadowed data. Valid until the next step.
    public private(set) var row = UnsafeRawBufferPointer(start: nil, count: 0)

    private var staticMerge = RowFold()
    private var rowMerge = RowFold()

    /// Returns the size of the cells left out since the last call. Limits and throttles must count them as read.
    package func takeOmittedByteCount() -> Int {
        exchange(&rowMerge.omittedByteCount, with: 0) &+ exchange(&staticMerge.omittedByteCount, with: 0)
    }
    /// Reused between batches.
    var lanes: [PartitionLane] = []

    /// Creates a cursor that merges sources of one table, given in any order.
    package convenience init(sources: [any SourceCursor], isReversed: Bool) {
        self.init(sources: sources, isReversed: isReversed, meter: nil)
    }

    package init(
        sources: [any SourceCursor], isReversed: Bool, later: StagedSources? = nil, meter: (any ReadObserver)?,
        dead: DeadRows? = nil, hasLazyRanges: Bool = false, selection: CellSelection? = nil
    ) {
        self.selection = selection
        self.hasLazyRanges = hasLazyRanges
        self.meter = meter
        self.dead = dead
        self.cursors = sources
        // `Array(repeating:count:)` allocates through generic code, which costs twice as much.
        self.sources = sources.map { _ in Source() }
        self.isReversed = isReversed
        let capacity: Int = sources.count + (later?.remainingCount ?? 0)
        self.indexMemory = .allocate(capacity: 2 * capacity)
        self.active = SourceIndices(indexMemory, capacity: capacity)
        self.rowSources = SourceIndices(indexMemory + capacity, capacity: capacity)
        self.stagedSources = later
    }

    deinit { indexMemory.deallocate() }

    /// Advances to the next partition or row.
    public func step() throws(StorageError) -> Step {
        if stagedSources != nil, try !openStaged() { return .blocked }
        if waitsForTombstoneScan { return .blocked }
        var shadowedCount: Int = 0
        while true {
            if isInPartition {
                guard try advanceRows() else { return .blocked }
                if let ranges, !ranges.isComplete, try !advanceRanges(ranges) { return .blocked }
                if try mergeNextRow() { return .row }
                if isInPartition {
                    shadowedCount &+= 1
                    // Only table reads yield, because callers that merge pages in memory cannot suspend.
                    if shadowedCount == ReadCursor.stepsPerYield, meter != nil || dead != nil { return .blocked }
                    continue
                }
            }
            guard try advancePartitions() else { return .blocked }
            guard enterNextPartition() else { return .end }
            if selection != nil, try !settleStaticRow() {
                active.removeAll()
                isInPartition = false
                continue
            }
            try mergePartition()
            return .partition
        }
    }

    /// Skips the remaining rows of the current partition.
    public func skipPartition() {
        if isInPartition { leavePartition() }
    }

    /// Whether `load` will read from the disk.
    package var needsDisk: Bool { !blocked.isEmpty }
    /// Whether `load` will read several blocks concurrently.
    package var loadsSeveralBlocks: Bool { blocked.count > 1 || blocked.contains { cursors[$0].loadsSeveralBlocks } }

    /// Loads the missing blocks or yields. Call it after `.blocked`.
    public func load() async throws(StorageError) {
        if waitsForTombstoneScan {
            waitsForTombstoneScan = false
            await dead?.wait()
            return
        }
        guard let first = blocked.first else { return await Task.yield() }
        if blocked.count == 1 {
            try await cursors[first].load()
        } else {
            try await ReadCursor.load(together: blocked.map { cursors[$0] })
        }
        blocked = []
    }

    /// An upper bound on the commit log positions of the data read so far. The data may be sent to clients and peers
    /// once the commit log is durable up to this position.
    public var lastPosition: LogPosition {
        var last: LogPosition = skippedPosition
        for cursor in cursors { last = max(last, cursor.lastPosition) }
        return last
    }

    /// Records the outcome of a finished or aborted read in the table's metrics.
    package func recordCompletion(rows: Int, tombstones: Int) {
        meter?.end(sources: sourceCount, absent: absentFileCount, rows: rows, tombstones: tombstones)
    }

    /// Excludes the read from the metrics, because another cursor will retry and record it.
    package func abandon() {
        meter?.abandon()
        if reportedDeadCount > 0 { dead?.abandonedRead = (token, searched.earlierCount) }
    }

    /// The number of memtables and SSTables that the read has opened so far.
    package var sourceCount: Int { cursors.reduce(0) { $0 &+ $1.openedCount } }

    // MARK: Partitions

    /// Advances every source that is not on a partition. Returns false if any are blocked.
    func advancePartitions() throws(StorageError) -> Bool {
        if !blocked.isEmpty { blocked = [] }
        for index in sources.indices where sources[index].partition == .needsAdvance {
            if try !advancePartition(index), blocked.count == ReadCursor.loadLimit { break }
        }
        return blocked.isEmpty
    }

    private func advancePartition(_ index: Int) throws(StorageError) -> Bool {
        let cursor: any SourceCursor = cursors[index]
        switch try cursor.nextPartition() {
        case .ready:
            sources[index].partition = .reached
            sources[index].isPresent = true
            sources[index].row = .needsAdvance
            sources[index].token = cursor.token
        case .end:
            sources[index].partition = .ended
            if !sources[index].isPresent, cursor is SSTableCursor { absentFileCount &+= 1 }
        case .blocked:
            blocked.append(index)
            return false
        }
        return true
    }

    /// Finds the smallest partition and the sources that contain it. Returns false if there is none.
    private func enterNextPartition() -> Bool {
        active.removeAll()
        for index in sources.indices where sources[index].partition == .reached {
            guard let first = active.first else {
                active.append(index)
                continue
            }
            let order: Int = comparePartitions(index, first)
            if order < 0 { active.removeAll() }
            if order <= 0 { active.append(index) }
        }
        guard let first = active.first else { return false }
        token = sources[first].token
        key = cursors[first].key
        isInPartition = true
        isRowCurrent = false
        if reportedDeadCount > 0 { deadPartition = nil }
        reportedDeadCount = 0
        return true
    }

    private func comparePartitions(_ left: Int, _ right: Int) -> Int {
        let a: Token = sources[left].token
        let b: Token = sources[right].token
        if a != b { return a < b ? -1 : 1 }
        return ByteOrder.compare(cursors[left].key, cursors[right].key)
    }

    /// Merges a partition's tombstones and static row.
    private func mergePartition() throws(StorageError) {
        partitionDeletion = .none
        if ranges != nil { ranges = nil }
        staticRow = UnsafeRawBufferPointer(start: nil, count: 0)
        if active.all.allSatisfy({ cursors[$0].hasOnlyRows }) { return }
        for index in active.all {
            let cursor: any SourceCursor = cursors[index]
            partitionDeletion = partitionDeletion.merged(with: cursor.partitionDeletion)
            addRanges(of: index)
        }
        staticMerge.begin(shadow: partitionDeletion)
        for index in active.all { try staticMerge.add(cursors[index].staticRow) }
        staticRow = try staticMerge.finish(without: droppedCells)
    }

    func leavePartition() {
        for index in active.all { sources[index].partition = .needsAdvance }
        active.removeAll()
        isInPartition = false
        isRowCurrent = false
    }

    // MARK: Rows

    /// Advances every active source that is not on a row. Returns false if any are blocked.
    func advanceRows() throws(StorageError) -> Bool {
        if isRowCurrent {
            consumeRow()
            isRowCurrent = false
        }
        if !blocked.isEmpty { blocked = [] }
        for index in active.all where sources[index].row == .needsAdvance {
            if try !advanceRow(index), blocked.count == ReadCursor.loadLimit { break }
        }
        guard blocked.isEmpty else { return false }
        if skippedBound != nil { skippedBound = nil }
        return true
    }

    private func advanceRow(_ index: Int) throws(StorageError) -> Bool {
        let cursor: any SourceCursor = cursors[index]
        while true {
            switch try cursor.nextRow() {
            case .ready:
                if skippedBound != nil, isSkipped(cursor) { continue }
                sources[index].reach(cursor.clustering, cursor.row)
            case .end: sources[index].row = .ended
            case .blocked:
                blocked.append(index)
                return false
            }
            return true
        }
    }

    /// Marks the sources of the current row, which `mergeNextRow` found, for advancing.
    private func consumeRow() {
        for index in rowSources.all { sources[index].row = .needsAdvance }
    }

    /// Indices of the sources that have the current row.
    private(set) var rowSources: SourceIndices
    /// One allocation for both lists of indices.
    private let indexMemory: UnsafeMutablePointer<Int>

    /// Merges the next row. Returns false if it is fully shadowed or the partition has ended.
    private func mergeNextRow() throws(StorageError) -> Bool {
        findFirstRow()
        guard let first = rowSources.first else {
            leavePartition()
            return false
        }
        clustering = sources[first].clustering
        var shadow: Deletion = partitionDeletion
        if let ranges { shadow = shadow.merged(with: ranges.merged.covering(clustering)) }
        if selection != nil, try !settleRow(under: shadow) { return false }
        isRowCurrent = true
        if rowSources.count == 1, shadow.isNone, droppedCells == nil {
            row = sources[first].body
            return true
        }
        rowMerge.begin(shadow: shadow)
        for index in rowSources.all { try rowMerge.add(sources[index].body) }
        row = try rowMerge.finish(without: droppedCells)
        if !row.isEmpty {
            shadowedRowCount = 0
            return true
        }
        // One large row costs as much as many small ones.
        shadowedRowCount = rowSources.all.reduce(shadowedRowCount &+ 1) { $0 &+ sources[$1].body.count >> 11 }
        if shadowedRowCount >= ReadCursor.shadowedRowLimit { skipShadowedRows() }
        return false
    }

    /// The number of consecutive shadowed rows after which seeking is worthwhile.
    private static var shadowedRowLimit: Int { internalLimit(16, small: 2) }

    /// Makes each source of the current row skip the rows under a covering tombstone, if the source has no data newer
    /// than that tombstone.
    private func skipShadowedRows() {
        shadowedRowCount = 0
        let range: RangeDeletion? = ranges?.merged.range(covering: clustering)
        for index in rowSources.all {
            let cursor: any SourceCursor = cursors[index]
            let newest: Int64 = cursor.maximumTimestamp
            if !partitionDeletion.isNone, partitionDeletion.timestamp >= newest {
                if isReversed {
                    cursor.skipRows(from: [])
                } else {
                    cursor.skipRows(before: ClusteringBound.afterEverything)
                }
            } else if let range, range.deletion.timestamp >= newest {
                if isReversed { cursor.skipRows(from: range.start) } else { cursor.skipRows(before: range.end) }
            }
        }
    }

    /// Reports that the current row has no live data, and skips the following rows that are also known to be dead.
    ///
    /// Hot: once per dead row.
    ///
    /// - Parameters:
    ///   - now: seconds since 1970.
    ///   - comparison: set if the skipped data must be visible to other replicas.
    /// - Returns: the skipped range including the current row, or nil if nothing is known about it.
    package func skipDeadRows(at now: Int64, comparison: DeadComparison? = nil) -> DeadRowSkip? {
        guard let dead, isRowCurrent else { return nil }
        if reportedDeadCount % ReadCursor.deadRowsPerRefresh == 0 { deadPartition = dead.partition(token, key) }
        if reportedDeadCount == 0 {
            // A cursor without a meter, such as that of the background scan, repeats no abandoned read.
            let repeated: Int? =
                meter != nil && dead.abandonedRead?.token == token ? dead.abandonedRead.take()?.earlierCount : nil
            searched = (repeated ?? deadPartition?.earlierScannedRowCount ?? 0, 0)
        }
        reportedDeadCount &+= 1
        if reportedDeadCount % ReadCursor.deadRowsPerRefresh == 0 { meter?.reportDeadRows(token, key, clustering) }
        guard
            let skippedRows = deadPartition?.skippableRows(
                from: clustering, isReversed: isReversed, now: now, comparison: comparison)
        else {
            waitsForTombstoneScan = reportedDeadCount % ReadCursor.deadRowsPerWait == 0 && meter != nil
            return nil
        }
        skippedPosition = max(skippedPosition, skippedRows.position)
        skippedBound = skippedRows.bound
        for index in active.all where sources[index].row == .reached && isSkipped(cursors[index]) {
            cursors[index].skipDeadRows(upTo: skippedRows.bound, isReversed: isReversed)
            sources[index].row = .needsAdvance
        }
        return skippedRows
    }

    /// Returns the change in the number of dead rows that only the background scan has passed for this read. It is
    /// negative when the read passes such rows itself. Call it after `skipDeadRows`.
    package func takeSearchedCount() -> Int {
        guard let deadPartition else { return 0 }
        let count: Int = max(0, deadPartition.scannedRowCount - searched.earlierCount - reportedDeadCount)
        defer { searched.takenCount = count }
        return count - searched.takenCount
    }

    /// After this many reported dead rows, the cursor refreshes `deadPartition` and requests a background scan here.
    private static var deadRowsPerRefresh: Int { internalLimit(64, small: 2) }
    /// After this many reported dead rows, the read waits for the background scan, whose rows do not count toward
    /// the tombstone limit.
    private static let deadRowsPerWait = 1_024

    /// Rows up to this bound are skipped, even if sources still return them.
    private var skippedBound: [UInt8]?

    /// Whether a source's current row is in the skipped range.
    private func isSkipped(_ cursor: any SourceCursor) -> Bool {
        guard let skippedBound else { return false }
        let order: Int = skippedBound.withUnsafeBytes { ByteOrder.compare(cursor.clustering, $0) }
        return isReversed ? order >= 0 : order < 0
    }

    func findFirstRow() {
        rowSources.removeAll()
        for index in active.all where sources[index].row == .reached {
            guard let first = rowSources.first else {
                rowSources.append(index)
                continue
            }
            let order: Int = ByteOrder.compare(sources[index].clustering, sources[first].clustering)
            if order == 0 {
                rowSources.append(index)
            } else if (order < 0) != isReversed {
                rowSources.removeAll()
                rowSources.append(index)
            }
        }
    }

    // MARK: Early stop

    /// Opens more sources of a single-row read, newest first, until the row is determined. Returns false if one is
    /// blocked.
    private func openStaged() throws(StorageError) -> Bool {
        guard var staged = stagedSources else { return true }
        defer { stagedSources = staged.isDone ? nil : staged }
        if !blocked.isEmpty { blocked = [] }
        while true {
            while staged.observedCount < sources.count {
                let index: Int = staged.observedCount
                if sources[index].partition == .needsAdvance {
                    guard try advancePartition(index) else { return false }
                }
                if sources[index].partition == .reached, sources[index].row == .needsAdvance {
                    guard try advanceRow(index) else { return false }
                }
                let source: Source = sources[index]
                if source.partition == .reached {
                    try staged.observe(cursors[index], hasRow: source.row == .reached)
                }
                staged.observedCount += 1
            }
            guard let next = staged.next() else {
                staged.isDone = true
                return true
            }
            cursors.append(next)
            sources.append(Source())
        }
    }
}
