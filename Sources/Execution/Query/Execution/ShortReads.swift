import Coordination
import DataModel
import Storage

/// Keeps a replica's row limit from dividing a partition between two reads, which could see half of a write.
///
/// A limit may end a replica's page inside a partition only if the client's page ends there too. It does not if the replica
/// has counted rows that the coordinator does not return. That is a *short read*.
struct ShortReads {
    private let run: SelectRun

    init(_ run: SelectRun) {
        self.run = run
    }

    /// Returns the number of rows to ask for.
    func rowLimit(for command: ReadCommand, _ sizing: PageSizing) -> Int {
        var count: Int = run.rowCountToFetch
        // A replica counts a resumed partition again: up to its whole quota, or its static row if no other row is left.
        // The quota matters only if it ends before the page does.
        if command.firstPartitionSlices != nil {
            let quota: Int? = run.limits.remainingInPartition < count ? sizing.partitionRowLimit : nil
            count += quota ?? (run.plan.table.statics.isEmpty ? 0 : 1)
        }
        return min(
            count < SelectRun.maximumInnerPageSize ? count : SelectRun.maximumInnerPageSize * sizing.growth.factor,
            sizing.rowLimit)
    }

    /// Whether a request may read beyond the rows that are needed, even if its replicas agree.
    func mayExceed(_ neededCount: Int, in request: PageRequest) -> Bool {
        guard neededCount < SelectRun.maximumInnerPageSize else { return false }
        if request.rowLimit > neededCount { return true }
        guard case .range = request.command.partitions else { return false }
        return rejectsStaticRows
    }

    /// A partition with only a static row counts on a replica, but fails a condition on clustering columns.
    private var rejectsStaticRows: Bool { !run.plan.table.statics.isEmpty && run.plan.restrictions.restrictsClustering }

    /// Returns a page, or its leading whole partitions. Returns nil if it must be read again with a higher limit.
    ///
    /// - Parameter target: the row limit of the first attempt.
    func usablePart(of page: MergedPage, for request: PageRequest, target: Int) throws -> MergedPage? {
        guard request.rowLimit < SelectRun.maximumInnerPageSize, let covered = page.covered, page.summary == nil,
            page.pages.contains(where: { $0.liveRowCount >= request.rowLimit })
        else { return page }
        guard case .one = request.command.partitions else {
            return try usablePart(ofRange: page, upTo: covered, for: request, target: target)
        }
        guard covered.clustering != nil, mayHaveHiddenRows(page) else { return page }
        return try run.rowCounts(of: page).live < target ? nil : page
    }

    private func usablePart(ofRange page: MergedPage, upTo covered: ReadMark, for request: PageRequest, target: Int)
        throws -> MergedPage?
    {
        let endsInside: Bool = covered.clustering != nil && !run.plan.table.clustering.isEmpty
        let quota: Int = run.limits.perPartitionLimit
        let exceedsQuota: Bool = quota < Int(Int32.max) && request.partitionRowLimit == nil
        guard rejectsStaticRows || endsInside && (exceedsQuota || mayHaveHiddenRows(page)) else { return page }
        let tallies: [ShortPartitions.Tally] = try ShortPartitions.tallies(
            of: page, limit: request.partitionRowLimit, quota: request.partitionRowLimit ?? .max, run)
        // A short partition is read again, and may have no rows by then.
        let liveCount: Int = tallies.reduce(0) { $0 + ($1.isShort ? 0 : $1.liveCount) }
        let lastWhole: ReadMark? = tallies.last { $0.key != covered.key }?.end
        let lastCount: Int = tallies.last.flatMap { $0.key == covered.key && !$0.isShort ? $0.liveCount : nil } ?? 0
        // Otherwise a small limit would take a round trip for every few partitions.
        if rejectsStaticRows, 2 * liveCount < target { return nil }
        let fillsPage: Bool = liveCount >= target && (!exceedsQuota || lastWhole == nil)
        if !endsInside || fillsPage || lastCount >= quota { return page }
        // Omitted tombstones are counted for the whole page, and those of a partition that is cut off are read again. So they
        // do not count toward the limit. If they are many, reading the page again costs little beside them.
        if let limit = request.tombstoneLimit, page.reportedTombstoneCount > limit / 16 { return nil }
        guard let lastWhole else { return nil }
        var trimmed: MergedPage = page
        trimmed.shorten(to: lastWhole)
        return trimmed
    }

    /// Whether a replica may have counted rows that are not live for the coordinator.
    private func mayHaveHiddenRows(_ page: MergedPage) -> Bool {
        page.pages.count > 1 || mayHaveDroppedCells || run.plan.table.views.isView
    }

    /// A table restored from a snapshot does not list all its dropped columns, but their IDs stay reserved.
    private var mayHaveDroppedCells: Bool {
        let table: CompiledTable = run.plan.table
        return !table.definition.droppedColumns.isEmpty
            || Int(table.definition.nextColumnID) > table.statics.count + table.regulars.count + 1
    }
}
