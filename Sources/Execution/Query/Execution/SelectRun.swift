package import CQL
import DataModel
import Environment
package import Primitives
package import Storage

/// One page of one SELECT: takes partitions and rows from cursors, filters and groups them, and writes the rows of the
/// result.
///
/// It is handed from shard to shard while it runs, and used by one at a time.
package final class SelectRun: @unchecked Sendable {
    // Unchecked: the one task that runs the request hands it over; see above.
    package enum Progress {
        case finished, blocked, pageIsFull
        /// There is more, and it is the turn of others on the loop.
        case pausing
    }

    let plan: SelectPlan
    private(set) var bindings: Bindings
    let ranking: RowRanking?
    /// Seconds since 1970: what counts as expired.
    private(set) var now: Int64
    let position: CurrentPosition
    /// Where all outputs are plain columns: the slots of the regular ones, −1 for others.
    private let plainSlots: [Int]
    private(set) var pageSize: Int
    package internal(set) var rows = ByteWriter(capacity: 512)
    package internal(set) var rowCount = 0
    var remaining: Int
    let perPartitionLimit: Int
    var remainingInPartition: Int
    /// The partition that was begun on the page before; nil when that ended with a whole one.
    private var resumedKey: [UInt8]?
    private var isInPartition = false
    var partitionHasRows = false
    /// Whether a cursor has ended inside the partition, and the next one may go on in it.
    private var isSuspended = false
    /// Whether nothing more of the partition is wanted.
    private(set) var hasPassedPartition = false
    let held = HeldPartition()
    private(set) var group: RowGroup?
    /// For ORDER BY over several partitions: rows of the result, with what decides about their order.
    var sorted: [(order: [UInt8], bytes: [UInt8])] = []
    private var sortedByteCount: Int = 0
    private var groupOrder: [UInt8] = []
    private(set) var lastKey = ByteWriter.unallocated()
    private(set) var lastMark = ByteWriter.unallocated()
    lazy var batch = RowBatch()
    private(set) lazy var batchRowLimit: Int = plan.batchRowLimit
    /// Set where every live row is one of the result, and its columns are shown as they are.
    private(set) lazy var projection: RowProjection? =
        plan.showsEveryRow ? plan.plainColumns.flatMap { RowProjection($0, position) } : nil
    private(set) lazy var sieve: RowSieve? = RowSieve(plan.restrictions.filters, bindings)
    /// Not lazy: several shards read it at once, for their parts.
    let analyzedFilters: [AnalyzedFilter?]
    let membershipFilters: [MembershipFilter?]
    /// The steps that text analysis has cost in this turn.
    var analysisStepCount: Int = 0
    /// Of the last partition that the sieve has passed over as a whole.
    var sievedToken: Token = .minimum
    /// Steps until the cursor is asked for a batch again, and how many they will be when that brings none.
    var stepsUntilBatch = 4
    var batchPause = 1
    package internal(set) var tombstoneCount = 0
    /// The range tombstones of the partition that the read has not reached, the next one last.
    var rangesAhead: [RangeDeletion] = []
    /// Steps that each partition costs besides its rows.
    var partitionStepCount: Int = 0
    let tombstones: TombstoneLimit
    /// An aggregate reads as many rows as there are, in pages that only it sees, and the limit is one of pages: how many
    /// tombstones there were before the present one, and how many rows it has.
    private var earlierTombstoneCount = 0
    private var innerPageRowCount = 0
    /// The client's page size, if that is less than `largestInnerPageSize`.
    var innerPageSize: Int
    static var largestInnerPageSize: Int { internalLimit(5_000, small: 5) }
    /// Whether the limit of tombstones is held here; replicas that are asked for pages hold it by themselves.
    var checksTombstones = true
    /// Bytes of rows with which a page counts as full.
    let pageByteCount: Int

    /// The largest result of one page, in bytes.
    static let maximumByteCount = 256 << 20
    /// Steps of a cursor before others on the loop have their turn: well below 0.1 ms of work for small rows.
    static var stepsInATurn: Int { internalLimit(128, small: 7) }

    init(
        plan: SelectPlan, bindings: Bindings, ranking: RowRanking? = nil, limit: Int, perPartitionLimit: Int,
        pageSize: Int, resuming: PagingState?,
        tombstones: TombstoneLimit, pageByteCount: Int = .max, analyzedFilters: [AnalyzedFilter?]? = nil,
        membershipFilters: [MembershipFilter?]? = nil
    ) {
        self.membershipFilters = membershipFilters ?? MembershipFilter.all(of: plan.restrictions.filters, bindings)
        self.analyzedFilters = analyzedFilters ?? AnalyzedFilter.all(of: plan.restrictions.filters, bindings)
        self.tombstones = tombstones
        self.pageByteCount = pageByteCount
        self.plan = plan
        self.bindings = bindings
        self.ranking = ranking
        self.now = bindings.nowSeconds
        self.position = CurrentPosition(plan.table)
        self.plainSlots = plan.plainColumns?.map { $0.kind == .regular ? $0.slot : -1 } ?? []
        self.pageSize = plan.isAggregate && plan.groupColumnCount == 0 || pageSize <= 0 ? .max : pageSize
        self.innerPageSize = min(plan.isAggregate && pageSize > 0 ? pageSize : .max, SelectRun.largestInnerPageSize)
        self.remaining = resuming?.remaining ?? limit
        self.perPartitionLimit = perPartitionLimit
        self.remainingInPartition = resuming?.remainingInPartition ?? perPartitionLimit
        self.resumedKey = resuming.flatMap { $0.rowMark.isEmpty ? nil : $0.partitionKey }
        if plan.isAggregate { self.group = RowGroup(plan, bindings) }
    }

    /// Begins the first page of another request with the same plan, which shows every row and needs no values for that.
    func restart(nowMicroseconds: Int64, limit: Int, pageSize: Int) {
        bindings.nowMicroseconds = nowMicroseconds
        now = bindings.nowSeconds
        self.pageSize = pageSize <= 0 ? .max : pageSize
        remaining = limit
        rows.removeAll()
        (rowCount, tombstoneCount, isInPartition, stepsUntilBatch, batchPause) = (0, 0, false, 1, 1)
    }

    /// Gives back the memory that large rows have needed, in a run that is kept.
    func forgetRows() {
        let nothing = UnsafeRawBufferPointer(start: nil, count: 0)
        held.hold(key: nothing, staticRow: nothing)
        position.statics.clear()
        rangesAhead = []
        position.leaveRow()
    }

    var lastPartitionKey: [UInt8] { lastKey.array() }

    /// Counts tombstones that replicas have read for a page, and that no cursor here comes to.
    func noteTombstones(_ count: Int) { tombstoneCount += count }

    /// Whether the limit is reached, so that nothing more has to be read.
    package var isDone: Bool { remaining <= 0 }

    /// Takes what the cursor has until it ends, blocks, the page is full, or a turn is over.
    ///
    /// - Parameter endsInside: whether the cursor ends inside of a partition, of which a later one has the rest.
    package func drive(_ cursor: ReadCursor, endsInside: Bool = false) throws -> Progress {
        var stepCount = 0
        analysisStepCount = 0
        while stepCount &+ analysisStepCount < SelectRun.stepsInATurn {
            stepCount &+= 1
            if stepsUntilBatch <= 0, !isSuspended, resumedKey == nil, batchRowLimit > 0 {
                if let end = try takeBatch(from: cursor, &stepCount) { return end }
                continue
            }
            stepsUntilBatch &-= 1
            switch try cursor.step() {
            case .blocked: return .blocked
            case .end:
                if endsInside { isSuspended = isInPartition } else { try leavePartition() }
                return .finished
            case .partition:
                if isSuspended, held.hasKey(cursor.key) {
                    resume(cursor)
                    continue
                }
                try leavePartition()
                if isFull { return .pageIsFull }
                if isDone { return .finished }
                try enterPartition(key: cursor.key, staticRow: cursor.staticRow)
                noteRanges(of: cursor)
                stepCount &+= partitionStepCount &+ takeWorkSteps()
            case .row:
                let start: Int = rows.count
                if try !takeRow(cursor.clustering, cursor.row, cursor) { return isDone ? .finished : .pageIsFull }
                // A large result, such as the digits of a huge number, took long to compute.
                stepCount &+= (rows.count &- start) >> 12 &+ takeWorkSteps()
            }
        }
        return .pausing
    }

    /// How many rows it makes sense to ask for at once.
    var wantedRowCount: Int {
        let isOpen: Bool = plan.isAggregate || plan.sortsRows || !plan.restrictions.filters.isEmpty
        let usable: Int = min(pageSize == .max ? .max : pageSize - rowCount, remaining)
        return isOpen ? SelectRun.largestInnerPageSize : min(max(1, usable), SelectRun.largestInnerPageSize)
    }

    /// Whether the rows that are found say when there are enough of them.
    var endsByCount: Bool { !plan.sortsRows && (pageSize != .max || remaining < Int(Int32.max)) }

    /// The rows that are still wanted.
    var missingRowCount: Int { min(pageSize == .max ? .max : pageSize - rowCount, remaining) }

    /// The tombstones of the present page.
    var pageTombstoneCount: Int { tombstoneCount - earlierTombstoneCount }

    /// Begins the next partition or range of the statement. The limit of tombstones applies to each partition of an IN.
    func beginCommand() {
        if plan.restrictions.namesPartitions { earlierTombstoneCount = tombstoneCount }
    }

    /// How many tombstones a replica may pass for `wantedRowCount` rows; nil for any number.
    ///
    /// A request that spans several inner pages gets the limit of each: smaller requests would slow aggregates down.
    func replicaTombstoneLimit(after passed: Int) -> Int? {
        let laterPageCount: Int = (wantedRowCount - 1) / innerPageSize
        return tombstones.left(after: passed).map { $0 + laterPageCount * (tombstones.left(after: 0) ?? 0) }
    }

    var isFull: Bool { rowCount >= pageSize || rows.count >= pageByteCount }
    package var isPageFull: Bool { isFull }

    func enterPartition(key: UnsafeRawBufferPointer, staticRow: UnsafeRawBufferPointer) throws {
        // Copied, because the partition is left only when the cursor already stands on what follows.
        held.hold(key: key, staticRow: staticRow)
        try position.enterPartition(key: held.key, staticRow: held.staticRow, now: now)
        isInPartition = true
        isSuspended = false
        hasPassedPartition = false
        let isResumed: Bool = resumedKey.map { held.hasKey($0) } ?? false
        partitionHasRows = isResumed
        if !isResumed { remainingInPartition = perPartitionLimit }
        resumedKey = nil
        tombstoneCount += position.statics.tombstoneCount
    }

    /// Goes on with the partition in which the last cursor ended.
    private func resume(_ cursor: ReadCursor) {
        isSuspended = false
        if hasPassedPartition { cursor.skipPartition() } else { noteRanges(of: cursor) }
    }

    private func passPartition(_ cursor: ReadCursor) {
        hasPassedPartition = true
        rangesAhead = []
        cursor.skipPartition()
    }

    /// Forgets the rows that are kept for sorting, and their tombstones, since they are going to be read again.
    func forgetKept() { (sorted, sortedByteCount, tombstoneCount, earlierTombstoneCount) = ([], 0, 0, 0) }

    /// Whether the last cursor has ended inside of a partition, and the next one may go on in it.
    var isInsidePartition: Bool { isSuspended }

    /// Whether the rest of the partition in which a cursor has ended can be left unread.
    var needsNoMoreOfPartition: Bool { isSuspended && (hasPassedPartition || remainingInPartition <= 0) }

    /// Ends the partition in which the last cursor ended, because there is nothing more of it.
    func endPartition() throws {
        isSuspended = false
        try leavePartition()
    }

    /// Takes one row; false when the page or the limit is full.
    func takeRow(_ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer, _ cursor: ReadCursor) throws
        -> Bool
    {
        try position.enterRow(clustering: clustering, row: row, now: now)
        if !rangesAhead.isEmpty { countRanges(upTo: clustering) }
        let deadCount: Int = position.regulars.tombstoneCount
        tombstoneCount += deadCount
        if deadCount > 0 || !position.regulars.isLive {
            // A row that was deleted as a whole has no dead cells, but is one itself.
            if deadCount == 0, try position.regulars.isTombstone(at: now) { tombstoneCount += 1 }
            if checksTombstones { try tombstones.check(pageTombstoneCount) }
        }
        guard position.regulars.isLive else {
            _ = cursor.passDead(at: now)
            return true
        }
        if group != nil { countInnerPage() }
        partitionHasRows = true
        guard try passes() else { return true }
        if remainingInPartition <= 0 {
            passPartition(cursor)
            return true
        }
        if plan.isDistinct, group == nil {
            try emit()
            passPartition(cursor)
            return !isFull && !isDone
        }
        if let group {
            if plan.groupColumnCount > 0, try startsGroup(group) {
                if group.isOpen { try emitGroup(group) }
                if isFull || isDone { return false }
                if remainingInPartition <= 0 {
                    passPartition(cursor)
                    return true
                }
            }
            try add(to: group)
            // Of DISTINCT, a partition is one row, however many it holds.
            if plan.isDistinct { passPartition(cursor) }
            return true
        }
        try emit()
        if isFull || isDone { return false }
        return true
    }

    func countInnerPage(_ count: Int = 1) {
        innerPageRowCount += count
        guard innerPageRowCount >= innerPageSize else { return }
        innerPageRowCount %= innerPageSize
        earlierTombstoneCount = tombstoneCount
    }

    /// Ends the current partition: one without rows still shows its static columns.
    func leavePartition() throws {
        guard isInPartition else { return }
        if !rangesAhead.isEmpty { countRemainingRanges() }
        isInPartition = false
        isSuspended = false
        if let group, plan.groupColumnCount > 0, group.isOpen, !isFull { try emitGroup(group) }
        guard !partitionHasRows, position.statics.isLive, !plan.restrictions.restrictsClustering, !isDone, !isFull
        else {
            return
        }
        position.leaveRow()
        guard try passes() else { return }
        if let group {
            try add(to: group)
            if plan.groupColumnCount > 0 { try emitGroup(group) }
        } else {
            try emit()
        }
    }

    private func passes() throws -> Bool {
        var words: AnalyzedFilter.RowWords = []
        for (place, filter) in plan.restrictions.filters.enumerated() {
            let value: [UInt8]? = try position.array(filter.column, bindings.work)
            if let value, place < analyzedFilters.count, let analyzed = analyzedFilters[place] {
                analysisStepCount &+= value.count >> 7
                guard try analyzed.admits(value, &words) else { return false }
            } else if let value, place < membershipFilters.count, let membership = membershipFilters[place] {
                guard membership.admits(value) else { return false }
            } else {
                guard try filter.admits(value, bindings) else { return false }
            }
        }
        return true
    }

    // MARK: Output

    private func mark() {
        // Of DISTINCT, a partition is one row: what comes next is another partition.
        let isInside: Bool = position.hasRow && !plan.isDistinct
        mark(position.key, isInside ? position.clustering : UnsafeRawBufferPointer(start: nil, count: 0))
    }

    /// Remembers where the result has come to.
    func mark(_ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer) {
        lastKey.removeAll()
        lastKey.write(key)
        lastMark.removeAll()
        lastMark.write(clustering)
    }

    /// Appends the plain columns of the row that `position` stands on.
    func writeColumns(to writer: inout ByteWriter) throws {
        for index in 0..<plainSlots.count {
            if plainSlots[index] >= 0 {
                position.regulars.write(plainSlots[index], to: &writer)
            } else if let column = plan.plainColumns?[index] {
                try position.write(column, to: &writer)
            }
            // A statement may name a large column many thousand times.
            if writer.count > SelectRun.maximumByteCount { throw SelectRun.tooLarge }
        }
    }

    private func emit() throws {
        var rank: [UInt8]?
        if let ranking {
            rank = try order(by: ranking)
            if rank == nil { return }
        }
        let start: Int = rows.count
        if !plainSlots.isEmpty {
            try writeColumns(to: &rows)
        } else {
            for output in plan.outputs {
                SelectRun.write(try SelectorEvaluation.value(output.selector, position, bindings, []), to: &rows)
                if rows.count > SelectRun.maximumByteCount { throw SelectRun.tooLarge }
            }
        }
        if let rank { return try keep(from: start, order: rank) }
        if plan.sortsRows { return try keep(from: start, order: rowOrder()) }
        try countRow()
        mark()
    }

    /// Takes the row that was written last out of the result, until all are there and can be sorted.
    private func keep(from start: Int, order: [UInt8]) throws {
        let bytes = rows.withUnsafeBytes { [UInt8](UnsafeRawBufferPointer(rebasing: $0[start...])) }
        rows.truncate(to: start)
        sorted.append((order, bytes))
        sortedByteCount += bytes.count
        remainingInPartition -= 1
        if (sorted.count - internalLimit(1_000, small: 1)) / 2 > remaining { sortAndTrim() }
        // The margin keeps a result just below the limit from being sorted again for each row.
        guard plan.callsUserFunctions, sortedByteCount > SelectRun.maximumByteCount / 4 * 5 else { return }
        sortAndTrim()
        if sortedByteCount > SelectRun.maximumByteCount { throw SelectRun.tooLarge }
    }

    /// Drops the kept rows beyond the limit. The sort is stable, so equal rows stay in the order in which they were read.
    func sortAndTrim() {
        let isReversed: Bool = plan.isReversed
        sorted.sort { isReversed ? ByteOrder.precedes($1.order, $0.order) : ByteOrder.precedes($0.order, $1.order) }
        sorted.removeLast(max(0, sorted.count - max(0, remaining)))
        sortedByteCount = sorted.reduce(0) { $0 + $1.bytes.count }
    }

    /// The columns of ORDER BY, byte-comparable; empty, and so before all others, for a partition without rows.
    private func rowOrder() throws -> [UInt8] {
        position.hasRow ? try position.clusteringPrefix(plan.sortedColumnCount) : []
    }

    private func countRow() throws {
        rowCount += 1
        remaining -= 1
        remainingInPartition -= 1
        guard rows.count <= SelectRun.maximumByteCount else { throw SelectRun.tooLarge }
    }

    static var tooLarge: CQLError {
        .invalid(message: "The result is larger than \(maximumByteCount) bytes; use a smaller page size")
    }

    private static func write(_ value: [UInt8]?, to writer: inout ByteWriter) {
        guard let value else { return writer.write(Int32(-1)) }
        writer.write(Int32(truncatingIfNeeded: value.count))
        writer.write(value)
    }

    // MARK: Groups

    private func startsGroup(_ group: RowGroup) throws -> Bool {
        var prefix: Int = plan.groupColumnCount - plan.table.partitionKey.count
        var functionValue: [UInt8]?
        if let function = plan.grouping.function {
            prefix -= 1
            functionValue = try SelectorEvaluation.value(function, position, bindings, [])
        }
        return group.starts(
            key: [UInt8](position.key), clustering: try position.clusteringPrefix(prefix), functionValue: functionValue)
    }

    private func add(to group: RowGroup) throws {
        if plan.sortsRows, !group.isOpen { groupOrder = try rowOrder() }
        try group.add(position, bindings)
        mark()
    }

    private func emitGroup(_ group: RowGroup) throws {
        let start: Int = rows.count
        for value in try group.finish(bindings) { SelectRun.write(value, to: &rows) }
        if plan.sortsRows { return try keep(from: start, order: groupOrder) }
        try countRow()
    }

    /// Ends the result once every cursor has ended: the last group, the sorted rows.
    package func finish() throws {
        if let group, plan.groupColumnCount == 0 { try emitGroup(group) }
        guard plan.sortsRows else { return }
        sortAndTrim()
        for row in sorted {
            rows.write(row.bytes)
            rowCount += 1
        }
    }

    /// Where the next page starts, when this one is full.
    package var pagingState: PagingState {
        PagingState(
            partitionKey: lastKey.array(), rowMark: lastMark.array(), remaining: remaining,
            remainingInPartition: max(0, remainingInPartition))
    }
}
