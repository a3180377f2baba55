import CQL
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Filters and aggregates a page on its replica (docs/decisions/reads.md).
///
///     a row that fails a filter       is counted
///     the first rows of each group    are kept, and open the group on the coordinator
///     its further rows                become partial aggregates: a fold
///     any other match                 is kept
///
/// The coordinator evaluates the kept rows itself, so limits, paging and masks need no code here.
///
/// Hot: once per row of a page.
final class PageReducer: PageReduction {
    private let page: ReadPage
    private let cursor: ReadCursor
    /// Decodes the rows, evaluates the filters and counts tombstones. It produces no result.
    private let run: SelectRun
    /// The open fold, or nil if matches are not aggregated.
    private let group: RowGroup?
    private let output: ReducedFragments
    private var summary = PageSummary()
    private var missingMatchCount: Int
    /// The page ends once the kept rows have this size. The rows of an enlarged one may suddenly all match.
    private let keptByteLimit: Int
    /// Further matches of a partition are counted like rows that fail a filter.
    private let partitionMatchLimit: Int
    /// The number of matches that are kept before a fold. A fold for a small group would be larger than its rows.
    private let keptLimit: Int
    /// The matches of the current group that were kept since anything else was.
    private var keptCount: Int = 0
    private var foldByteCount: Int = 0
    private var hasFoldedRows: Bool = false
    private var isFirstPartition: Bool = true
    private var partition: Partition?

    private struct Partition {
        /// Whether its first live row is kept even if it is rejected or aggregated. If another page has the rest of the
        /// partition, the coordinator could otherwise take it for one with only static columns.
        var needsWitness: Bool
        /// Where the page ends, if that is inside the partition.
        var end: [UInt8]?
        var hasLiveRow: Bool = false
        var isKept: Bool = false
        var matchCount: Int = 0
    }

    init?(_ page: ReadPage, _ request: PageRequest, in catalog: Catalog) {
        guard let statement = try? PushedStatement(decoding: request.pushdown?.statement ?? []),
            let run = statement.makeRun(in: catalog, table: request.table, nowSeconds: request.nowSeconds)
        else { return nil }
        self.page = page
        self.run = run
        self.cursor = MergedPage(pages: [page], covered: page.covered).cursor(isReversed: request.command.isReversed)
        self.group = statement.aggregates && run.group?.isMergeable == true ? run.group : nil
        self.output = ReducedFragments(table: request.table)
        self.missingMatchCount = statement.matchLimit
        self.keptByteLimit = request.isEnlarged && group == nil ? PageRequest.defaultByteLimit : .max
        self.partitionMatchLimit = statement.partitionMatchLimit
        self.keptLimit = run.plan.groupColumnCount > 0 ? internalLimit(4, small: 1) : 1
        group?.beginFold(run.bindings)
    }

    func step() -> ReadPage? {
        do {
            let isComplete: Bool = try advance()
            // Each fold repeats a static row, and can have many large values.
            guard output.byteCount + foldByteCount <= page.fragments.count else { return page }
            return isComplete ? try finish() : nil
        } catch {
            // The coordinator meets the same error in the whole page, unless the statement ends before that row.
            return page
        }
    }

    /// Returns true at the end of the page.
    private func advance() throws -> Bool {
        var stepCount: Int = 0
        run.analysisStepCount = 0
        while stepCount &+ run.analysisStepCount < SelectRun.stepsPerYield, summary.end == nil {
            stepCount &+= 1 &+ run.drainWorkSteps()
            if run.batchSchedule.isDue, run.batchRowLimit > 0 {
                stepCount &+= try consumeBatch()
                continue
            }
            run.batchSchedule.countStep()
            switch try cursor.step() {
            // A page is in memory.
            case .blocked: throw CancellationError()
            case .end: return true
            case .row: try consume(cursor.clustering, cursor.row)
            case .partition:
                try endPartition()
                try beginPartition(key: cursor.key, staticRow: cursor.staticRow)
                run.recordRangeTombstones(of: cursor)
                if !cursor.partitionDeletion.isNone { run.countPartitionTombstone(cursor.partitionDeletion) }
            }
        }
        return summary.end != nil
    }

    /// Returns the cost of the batch in cursor steps.
    private func consumeBatch() throws -> Int {
        let batch: RowBatch = run.batch
        try cursor.fill(batch, limit: min(run.batchRowLimit, run.batchSchedule.rowLimit(isBrief: false)), now: run.now)
        var rows: UnsafeBufferPointer<RowBatch.Row> = batch.rows
        run.batchSchedule.recordAttempt(rowCount: rows.count)
        if let last = rows.last { run.batchSchedule.rowByteCount = last.body.count }
        var stepCount: Int = 0
        while let first = rows.first, summary.end == nil {
            if batch.arePartitions { try endPartition() }
            let count: Int = try consumeInBulk(rows, arePartitions: batch.arePartitions)
            if count == 0 {
                if batch.arePartitions {
                    try beginPartition(key: first.key, staticRow: UnsafeRawBufferPointer(start: nil, count: 0))
                }
                try consume(first.clustering, first.body)
            }
            stepCount &+= 1 &+ count / 8 &+ run.drainWorkSteps()
            rows = UnsafeBufferPointer(rebasing: rows[max(1, count)...])
        }
        return stepCount
    }

    /// Consumes the leading rows that are rejected or aggregated without being decoded, and returns their number.
    private func consumeInBulk(_ rows: UnsafeBufferPointer<RowBatch.Row>, arePartitions: Bool) throws -> Int {
        guard partition?.needsWitness != true else { return 0 }
        var count: Int = run.prefilter?.countRejected(rows) ?? 0
        summary.rejectedRowCount &+= count
        if let group, run.plan.aggregatesStoredRows, keptCount >= keptLimit {
            count = try group.add(leading: rows)
            if count > 0 { noteFolded(arePartitions ? rows[count - 1].key : run.held.key, rows[count - 1].clustering) }
        }
        summary.rowCount &+= count
        if count > 0 { partition?.hasLiveRow = true }
        return count
    }

    private func beginPartition(key: UnsafeRawBufferPointer, staticRow: UnsafeRawBufferPointer) throws {
        run.held.hold(key: key, staticRow: staticRow)
        try run.position.enterPartition(key: run.held.key, staticRow: run.held.staticRow, now: run.now)
        let end: [UInt8]? = page.covered.flatMap { run.held.hasKey($0.key) ? $0.clustering : nil }
        partition = Partition(
            needsWitness: (isFirstPartition || end != nil) && !run.plan.table.statics.isEmpty, end: end)
        isFirstPartition = false
    }

    private func consume(_ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer) throws {
        try run.position.enterRow(clustering: clustering, row: row, now: run.now)
        guard run.position.regulars.isLive else { return run.tombstones.add(run.position.regulars.tombstoneCount) }
        let isWitness: Bool = partition?.needsWitness == true
        partition?.needsWitness = false
        partition?.hasLiveRow = true
        let isMatch: Bool = try (partition?.matchCount ?? 0) < partitionMatchLimit && run.matchesFilters()
        if isMatch, let group, run.plan.groupColumnCount > 0, try run.startsGroup(group) { keptCount = 0 }
        if isWitness || isMatch && (group == nil || keptCount < keptLimit) {
            return keep(clustering, row, isMatch: isMatch)
        }
        summary.rowCount &+= 1
        run.tombstones.add(run.position.regulars.tombstoneCount)
        guard isMatch else {
            summary.rejectedRowCount &+= 1
            return
        }
        try group?.add(rowOf: run)
        noteFolded(run.held.key, clustering)
    }

    private func noteFolded(_ key: UnsafeRawBufferPointer, _ clustering: UnsafeRawBufferPointer) {
        hasFoldedRows = true
        run.last.set(key, clustering)
    }

    private func keep(_ clustering: UnsafeRawBufferPointer, _ row: UnsafeRawBufferPointer, isMatch: Bool) {
        keepPartition()
        output.add(clustering, row)
        keptCount = isMatch ? keptCount + 1 : 0
        if isMatch {
            missingMatchCount -= 1
            partition?.matchCount += 1
        }
        guard missingMatchCount <= 0 || isMatch && output.byteCount >= keptByteLimit else { return }
        let key: UnsafeRawBufferPointer = run.held.key
        summary.end = ReadMark(token: Token(ofKey: key.bytes), key: [UInt8](key), clustering: [UInt8](clustering))
        partition?.end = [UInt8](clustering)
    }

    private func keepPartition() {
        endFold()
        output.begin(run.held)
        partition?.isKept = true
    }

    private func endFold() {
        guard hasFoldedRows, let group else { return }
        output.end()
        let state: [UInt8] = run.encodeFold(of: group)
        summary.folds.append(PageSummary.Fold(offset: output.byteCount, state: state))
        foldByteCount += state.count
        group.beginFold(run.bindings)
        hasFoldedRows = false
    }

    private func endPartition() throws {
        guard let current = partition else { return }
        if !current.hasLiveRow, run.position.statics.isLive, !run.plan.restrictions.restrictsClustering {
            // Only the coordinator knows whether another page has rows of the partition.
            run.position.leaveRow()
            if try run.matchesFilters() {
                keepPartition()
                keptCount = 0
            }
        }
        if partition?.isKept == false { run.tombstones.add(run.position.statics.tombstoneCount) }
        if let end = current.end { end.withUnsafeBytes(run.countRanges(upTo:)) } else { run.countRemainingRanges() }
        output.end()
        (partition, run.ranges) = (nil, nil)
    }

    private func finish() throws -> ReadPage {
        try endPartition()
        endFold()
        (summary.tombstoneCount, summary.searchedCount) = (run.tombstones.count, run.tombstones.searchedCount)
        var reduced: ReadPage = page
        reduced.savedByteCount += max(0, page.fragments.count - output.byteCount)
        (reduced.fragments, reduced.summary) = (output.encoded, summary)
        return reduced
    }
}
