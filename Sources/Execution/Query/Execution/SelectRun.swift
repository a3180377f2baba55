package import CQL
import DataModel
import Environment
package import Primitives
package import Storage

/// Builds one page of a SELECT: reads partitions and rows from cursors, filters and groups them, and encodes the
/// result.
///
/// It is handed from shard to shard while it runs, and only one shard uses it at a time.
package final class SelectRun: @unchecked Sendable {
    // `Sendable` is unchecked: the single task that runs the request hands it over.
    package enum Progress {
        case finished, blocked, pageIsFull
        /// More remains, but the caller must yield to the event loop.
        case yielding
    }

    let plan: SelectPlan
    private(set) var bindings: Bindings
    let ranking: RowRanking?
    /// The time at which TTLs are evaluated, in seconds since 1970.
    private(set) var now: Int64
    let position: CurrentPosition
    /// If all outputs are plain columns, the slot of each regular column, and -1 for other columns.
    private let plainSlots: [Int]
    private let hasFilters: Bool
    /// Empty if all outputs are plain columns.
    private let selectors: [CompiledSelector]
    package internal(set) var rows = ByteWriter(capacity: 512)
    var limits: PageLimits
    var last: ResultPosition = ResultPosition()
    /// The partition in which the previous page ended, or nil if it ended at a partition boundary.
    private var resumedKey: [UInt8]?
    var partition: PartitionState = PartitionState()
    let held = HeldPartition()
    private(set) var group: RowGroup?
    var sortBuffer: SortBuffer = SortBuffer()
    /// The number of sorted rows to skip, which the limit includes.
    var offset: Int = 0
    var batchSchedule: BatchSchedule = BatchSchedule()
    lazy var batch = RowBatch()
    private(set) lazy var batchRowLimit: Int = plan.batchRowLimit
    /// Set if every live row is returned and its columns need no transformation.
    private(set) lazy var projection: RowProjection? =
        plan.returnsEveryRow ? plan.plainColumns.flatMap { RowProjection($0, position) } : nil
    private(set) lazy var prefilter: RowPrefilter? = RowPrefilter(plan.restrictions.filters, bindings)
    /// Not lazy, because several shards read it concurrently for their partial runs.
    private(set) var filters: PreparedFilters
    /// The cost of text analysis since the last yield, in steps.
    var analysisStepCount: Int = 0
    var tombstoneLimit: TombstoneLimit
    var tombstones: TombstoneCounter
    /// The live rows that filters have rejected.
    var rejectedRowCount: Int = 0
    /// Their approximate size, for the hot path.
    var rejectedByteCount: Int = 0
    /// The partition's range tombstones, and how many of them the read has reached.
    var ranges: PartitionRanges?
    var passedRangeCount: Int = 0
    /// The cost of each partition in steps, excluding its rows.
    var partitionStepCount: Int = 0
    /// Nil for an internal read, and on the hot path.
    var permit: ReadPermit?
    /// The size of the pages and copied rows that the run has yet to consume.
    var inputByteCount: Int = 0
    private var reportedByteCount: Int = 0

    static var maximumInnerPageSize: Int { internalLimit(5_000, small: 5) }
    /// The number of cursor steps between yields to the event loop: well below 0.1 ms of work for small rows.
    static var stepsPerYield: Int { internalLimit(128, small: 7) }

    init(
        plan: SelectPlan, bindings: Bindings, ranking: RowRanking? = nil, limit: Int, perPartitionLimit: Int,
        pageSize: Int, resuming: PagingState?,
        tombstones: TombstoneLimit, pageByteCount: Int = .max, filters: PreparedFilters? = nil
    ) {
        self.filters = filters ?? PreparedFilters(plan.restrictions.filters, bindings)
        self.plan = plan
        self.bindings = bindings
        self.ranking = ranking
        self.now = bindings.nowSeconds
        self.position = CurrentPosition(plan.table)
        self.plainSlots = plan.plainColumns?.map { $0.kind == .regular ? $0.slot : -1 } ?? []
        self.hasFilters = !plan.restrictions.filters.isEmpty
        self.selectors = plan.plainColumns == nil ? plan.outputs.map(\.selector) : []
        self.limits = PageLimits(
            pageSize: plan.isAggregate && plan.groupColumnCount == 0 ? .max : pageSize, pageByteCount: pageByteCount,
            limit: limit, perPartitionLimit: perPartitionLimit, resuming: resuming)
        self.tombstoneLimit = tombstones
        // A sorted result is always a single page.
        if plan.sortsRows { self.tombstoneLimit.isEnforced = false }
        self.tombstones = TombstoneCounter(
            innerPageSize: plan.returnsEveryRow && !(plan.isScan && plan.restrictions.restrictsClustering)
                ? .max : min(pageSize > 0 ? pageSize : .max, SelectRun.maximumInnerPageSize))
        self.resumedKey = resuming.flatMap { $0.rowMark.isEmpty ? nil : $0.partitionKey }
        if plan.isAggregate { self.group = RowGroup(plan, bindings) }
        if plan.skipsElements { selectElements() }
    }

    /// Resets the run for another request. The plan must not sort.
    func restart(_ page: PageOptions, nowMicroseconds: Int64) {
        setTime(nowMicroseconds)
        bindings.meter.reset()
        if let values = page.values {
            bindings.values = values
            filters = PreparedFilters(plan.restrictions.filters, bindings)
            prefilter = RowPrefilter(plan.restrictions.filters, bindings)
            if plan.bindsElements { selectElements() }
        }
        limits = PageLimits(
            pageSize: group != nil && plan.groupColumnCount == 0 ? .max : page.pageSize, pageByteCount: .max,
            limit: page.limit,
            perPartitionLimit: page.perPartitionLimit, resuming: page.resuming)
        resumedKey = page.resuming?.partitionKey
        rows.removeAll()
        tombstones.reset()
        (rejectedRowCount, rejectedByteCount) = (0, 0)
        partition.leave()
        batchSchedule.restart()
    }

    func setTime(_ nowMicroseconds: Int64) {
        bindings.nowMicroseconds = nowMicroseconds
        now = bindings.nowSeconds
    }

    /// Whether a limit has ended the page of one partition at `last`, with no later row read and no earlier live row omitted.
    var hasStoppedAtLastRow: Bool { plan.returnsEveryRow && (isDone || isFull || limits.isPartitionDone) }

    var resultByteCount: Int { rows.count + sortBuffer.byteCount }

    /// Reports the run's memory to its permit. Returns whether it must wait before it takes more.
    func reportMemory() -> Bool {
        let added: Int = resultByteCount + inputByteCount - reportedByteCount
        guard added.magnitude > 16 << 10, let permit else { return false }
        reportedByteCount += added
        return permit.use(added)
    }

    deinit {
        if reportedByteCount != 0 { permit?.use(-reportedByteCount) }
    }

    /// Releases the memory that large rows needed, in a run that is kept for reuse.
    func releaseRowMemory() {
        let empty = UnsafeRawBufferPointer(start: nil, count: 0)
        held.hold(key: empty, staticRow: empty)
        position.statics.clear()
        ranges = nil
        position.leaveRow()
        if group?.isOpen == true { group?.reset(bindings) }
        if !bindings.values.isEmpty { (bindings.values, filters, prefilter) = ([], PreparedFilters([], bindings), nil) }
    }

    var lastPartitionKey: [UInt8] { last.key.array() }

    package var rowCount: Int { limits.rowCount }
    package var tombstoneCount: Int { tombstones.count &+ tombstones.searchedCount }

    /// Whether the LIMIT has been reached.
    package var isDone: Bool { limits.remaining <= 0 }

    /// Consumes the cursor until it ends or blocks, the page is full, or it is time to yield.
    ///
    /// - Parameter endsInside: whether the cursor ends inside a partition that a later cursor continues.
    package func drive(_ cursor: ReadCursor, endsInside: Bool = false) throws -> Progress {
        var stepCount = 0
        analysisStepCount = 0
        let stepLimit: Int = permit?.hasLowPriority == true ? 1 + SelectRun.stepsPerYield / 8 : SelectRun.stepsPerYield
        while stepCount &+ analysisStepCount < stepLimit {
            stepCount &+= 1
            if batchSchedule.isDue, !partition.isSuspended, resumedKey == nil, batchRowLimit > 0 {
                if let end = try consumeBatch(from: cursor, &stepCount) { return end }
                continue
            }
            batchSchedule.countStep()
            switch try cursor.step() {
            case .blocked: return .blocked
            case .end:
                if endsInside { partition.suspend() } else { try leavePartition() }
                return .finished
            case .partition:
                if partition.isSuspended, held.hasKey(cursor.key) {
                    resume(cursor)
                    continue
                }
                try leavePartition()
                if isFull { return .pageIsFull }
                if isDone { return .finished }
                try enterPartition(key: cursor.key, staticRow: cursor.staticRow)
                recordRangeTombstones(of: cursor)
                if !cursor.partitionDeletion.isNone { countPartitionTombstone(cursor.partitionDeletion) }
                stepCount &+= partitionStepCount &+ drainWorkSteps()
            case .row:
                let start: Int = rows.count
                if try !consumeRow(cursor.clustering, cursor.row, cursor) { return isDone ? .finished : .pageIsFull }
                // A large result, such as the digits of a huge number, took long to compute.
                stepCount &+= (rows.count &- start) >> 12 &+ drainWorkSteps()
            }
        }
        return .yielding
    }

    /// The number of rows to ask for in one request.
    var rowCountToFetch: Int {
        let needsExtraRows: Bool = plan.isAggregate || plan.sortsRows || !plan.restrictions.filters.isEmpty
        return needsExtraRows
            ? SelectRun.maximumInnerPageSize : min(max(1, missingRowCount), SelectRun.maximumInnerPageSize)
    }

    /// Whether a row count (the page size or LIMIT) can end the read early.
    var endsByCount: Bool { !plan.sortsRows && limits.limitsRowCount }

    var missingRowCount: Int { limits.missingRowCount }

    /// Starts the statement's next partition or range. The tombstone limit applies to each partition that an IN
    /// or an index names.
    func beginCommand() {
        if !plan.isScan { tombstones.beginPage() }
    }

    /// Returns how many tombstones a replica may scan for `rowCountToFetch` rows, or nil for no limit.
    func replicaTombstoneLimit(after scannedCount: Int) -> Int? {
        tombstones.replicaLimit(tombstoneLimit, rowCount: rowCountToFetch, after: scannedCount)
    }

    var isFull: Bool { limits.isFull(byteCount: rows.count) }
    package var isPageFull: Bool { isFull }

    func enterPartition(key: UnsafeRawBufferPointer, staticRow: UnsafeRawBufferPointer) throws {
        // Copy the key and static row, because the cursor has already advanced when the partition is left.
        held.hold(key: key, staticRow: staticRow)
        try position.enterPartition(key: held.key, staticRow: held.staticRow, now: now)
        let isResumed: Bool = resumedKey.map { held.hasKey($0) } ?? false
        partition.enter(hasRows: isResumed)
        if !isResumed { limits.beginPartition() }
        resumedKey = nil
        tombstones.add(position.statics.tombstoneCount)
    }

    /// Continues the partition in which the last cursor ended.
    private func resume(_ cursor: ReadCursor) {
        partition.resume()
        if partition.isSkipped { cursor.skipPartition() } else { recordRangeTombstones(of: cursor) }
    }

    func skipPartition(_ cursor: ReadCursor?) {
        partition.skip()
        ranges = nil
        cursor?.skipPartition()
    }

    /// Discards the rows buffered for sorting and their tombstone counts, because they will be read again.
    func discardSortBuffer() {
        sortBuffer = SortBuffer()
        tombstones.reset()
    }

    /// Whether the last cursor ended inside a partition, which the next cursor may continue.
    var isInsidePartition: Bool { partition.isSuspended }

    /// Whether the rest of the partition in which the last cursor ended can be skipped.
    var canSkipRestOfPartition: Bool { partition.isSuspended && (partition.isSkipped || limits.isPartitionDone) }

    /// Processes one row. Returns false if the page is full or the limit is reached.
    func consumeRow(_ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer, _ cursor: ReadCursor?) throws
        -> Bool
    {
        try position.enterRow(clustering: clustering, row: row, now: now)
        if ranges != nil { countRanges(upTo: clustering) }
        let deadCount: Int = position.regulars.tombstoneCount
        if deadCount > 0 {
            tombstones.add(deadCount)
            if tombstones.checksEachRow { try tombstoneLimit.check(tombstones.pageCount) }
        }
        guard position.regulars.isLive else {
            guard let cursor else { return true }
            _ = cursor.skipDeadRows(at: now)
            if tombstones.count > 0 { tombstones.searchedCount += cursor.takeSearchedCount() }
            return true
        }
        tombstones.countLiveRows(1)
        partition.recordRow()
        guard try matchesFilters() else {
            rejectedRowCount &+= 1
            rejectedByteCount &+= row.count
            return true
        }
        if limits.isPartitionDone {
            skipPartition(cursor)
            return true
        }
        if plan.isDistinct, group == nil {
            try emit()
            skipPartition(cursor)
            return !isFull && !isDone
        }
        if let group {
            if plan.groupColumnCount > 0, try startsGroup(group) {
                if group.isOpen { try emitGroup(group) }
                if isFull || isDone { return false }
                if limits.isPartitionDone {
                    skipPartition(cursor)
                    return true
                }
            }
            try add(to: group)
            // With DISTINCT, a partition counts as one row.
            if plan.isDistinct { skipPartition(cursor) }
            return true
        }
        try emit()
        if isFull || isDone { return false }
        if limits.isPartitionDone { skipPartition(cursor) }
        return true
    }

    /// Finishes the current partition. A partition without rows still returns its static columns.
    func leavePartition() throws {
        guard partition.isOpen else { return }
        if ranges != nil { countRemainingRanges() }
        partition.leave()
        if !partition.hasRows, position.statics.isLive { tombstones.countLiveRows(1) }
        if let group, plan.groupColumnCount > 0, group.isOpen, !isFull { try emitGroup(group) }
        guard !partition.hasRows, position.statics.isLive, !plan.restrictions.restrictsClustering, !isDone, !isFull
        else {
            return
        }
        position.leaveRow()
        guard try matchesFilters() else { return }
        if let group {
            try add(to: group)
            if plan.groupColumnCount > 0 { try emitGroup(group) }
        } else {
            try emit()
        }
    }

    @inline(__always)
    func matchesFilters() throws -> Bool { try !hasFilters || evaluateFilters() }

    private func evaluateFilters() throws -> Bool {
        try plan.restrictions.filters.withUnsafeBufferPointer { all in
            var words: AnalyzedFilter.RowWords = []
            for index in all.indices where !all[index].isAlternative {
                guard try compare(at: index) ?? matches(all[index], at: index, &words) else { return false }
            }
            if plan.restrictions.disjunctions.isEmpty { return true }
            return try plan.restrictions.disjunctions.allSatisfy {
                try $0.holds { try compare(at: $0) ?? matches(all[$0], at: $0, &words) }
            }
        }
    }

    /// Returns nil unless the filter is a comparison of short values.
    private func compare(at index: Int) throws(CQLError) -> Bool? {
        guard let isMatch = filters.comparison(at: index)?.matches(position.regulars) else { return nil }
        try bindings.meter.add(2 * WorkMeter.shortByteCount)
        return isMatch
    }

    /// Copying a filter would cost more than checking it.
    @inline(never)
    private func matches(_ filter: borrowing Filter, at index: Int, _ words: inout AnalyzedFilter.RowWords) throws
        -> Bool
    {
        guard let value = try position.array(filter.column, bindings.meter) else { return false }
        if let analyzed = filters.analyzed(at: index) {
            analysisStepCount &+= value.count >> 7
            return try analyzed.matches(value, &words)
        }
        return try filters.membership(at: index)?.matches(value) ?? filter.matches(value, bindings)
    }

    // MARK: Output

    private func recordLastPosition() {
        // With DISTINCT, a partition is one row, so the next page starts at the next partition.
        let isInside: Bool = position.hasRow && !plan.isDistinct
        last.set(position.key, isInside ? position.clustering : UnsafeRawBufferPointer(start: nil, count: 0))
    }

    /// Appends the result columns of the current row.
    func writeOutputs(to writer: inout ByteWriter) throws {
        guard plainSlots.isEmpty else { return try writeColumns(to: &writer) }
        for index in selectors.indices {
            try SelectorEvaluation.write(selectors[index], position, bindings, to: &writer)
            try checkResult(byteCount: writer.count)
        }
    }

    private func writeColumns(to writer: inout ByteWriter) throws {
        for index in 0..<plainSlots.count {
            if plainSlots[index] >= 0 {
                position.regulars.write(plainSlots[index], to: &writer)
            } else if let column = plan.plainColumns?[index] {
                try position.write(column, to: &writer)
            }
            // A statement may select a large column thousands of times.
            try checkResult(byteCount: writer.count)
        }
    }

    private func emit() throws {
        var rank: [UInt8]?
        if let ranking {
            rank = try order(by: ranking)
            if rank == nil { return }
        }
        let start: Int = rows.count
        try writeOutputs(to: &rows)
        if let rank { return try bufferForSorting(from: start, order: rank) }
        if plan.sortsRows { return try bufferForSorting(from: start, order: rowOrder()) }
        try countRow()
        recordLastPosition()
    }

    /// Moves the row that was just written from the result to the sort buffer.
    private func bufferForSorting(from start: Int, order: [UInt8]) throws {
        let bytes = rows.withUnsafeBytes { [UInt8](UnsafeRawBufferPointer(rebasing: $0[start...])) }
        rows.truncate(to: start)
        sortBuffer.append(order: order, bytes: bytes)
        limits.countBufferedRow()
        if sortBuffer.isWorthTrimming(to: limits.remaining) { sortAndTrim() }
        if sortBuffer.byteCount > ResultMemory.unclaimedByteCount { try checkLargeResult(byteCount: 0) }
    }

    func sortAndTrim() { sortBuffer.sort(isReversed: plan.isReversed, keeping: limits.remaining) }

    /// Returns the byte-comparable ORDER BY columns. Empty, and therefore first, for a partition without rows.
    private func rowOrder() throws -> [UInt8] {
        position.hasRow ? [UInt8](try position.clusteringPrefix(plan.sortedColumnCount)) : []
    }

    private func countRow() throws {
        limits.countRow()
        try checkResult(byteCount: rows.count)
    }

    static func write(_ value: [UInt8]?, to writer: inout ByteWriter) {
        guard let value else { return writer.write(Int32(-1)) }
        writer.write(Int32(truncatingIfNeeded: value.count))
        writer.write(value)
    }

    // MARK: Groups

    func startsGroup(_ group: RowGroup) throws -> Bool {
        var prefix: Int = plan.groupColumnCount - plan.table.partitionKey.count
        var functionValue: [UInt8]?
        if let function = plan.grouping.function {
            prefix -= 1
            functionValue = try SelectorEvaluation.value(function, position, bindings, [])
        }
        return group.starts(
            key: position.key, clustering: try position.clusteringPrefix(prefix), functionValue: functionValue)
    }

    private func add(to group: RowGroup) throws {
        if plan.sortsRows, !group.isOpen { group.order = try rowOrder() }
        try group.add(rowOf: self)
        recordLastPosition()
    }

    private func emitGroup(_ group: RowGroup) throws {
        let start: Int = rows.count
        for value in try group.finish(bindings) { SelectRun.write(value, to: &rows) }
        if plan.sortsRows { return try bufferForSorting(from: start, order: group.order) }
        try countRow()
    }

    /// Completes the result after all cursors have ended, by emitting the last group and the sorted rows.
    package func finish() throws {
        if let group, plan.groupColumnCount == 0 { try emitGroup(group) }
        guard plan.sortsRows else { return }
        sortAndTrim()
        for row in sortBuffer.rows.dropFirst(offset) { rows.write(row.bytes) }
        limits.countSortedRows(max(0, sortBuffer.rows.count - offset))
    }

    /// Where the next page starts, when this one is full.
    package var pagingState: PagingState {
        PagingState(
            partitionKey: last.key.array(), rowMark: last.clustering.array(), remaining: limits.remaining,
            remainingInPartition: max(0, limits.remainingInPartition))
    }
}
