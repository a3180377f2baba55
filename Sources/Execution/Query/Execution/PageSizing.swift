/// Chooses the row limits of replica requests when a SELECT uses only the first rows of each partition.
///
///     one partition ─▶ request the rows needed ─▶ too few after the merge ─▶ retry with a larger limit
///     a range ─▶ replicas limit each partition ─▶ too few rows of some after the merge ─▶ `ShortPartitions`
///                                                └─▶ they cannot ─▶ small pages while partitions are large
///
/// A pure value, one per partition or range read. Pages without `partitionRowLimit` record how far they are complete,
/// so their size affects only the cost of a read.
struct PageSizing: Sendable {
    /// The number of rows that cost about as much as one more request.
    private static let spareRowCount = 128
    private static let maximumRowLimit = 1 << 20

    /// The maximum number of result rows per partition, or nil for no limit.
    private let quota: Int?
    /// The maximum number of live rows per page.
    private(set) var rowLimit: Int = .max
    /// The maximum number of live rows per partition in a page.
    private(set) var partitionRowLimit: Int?
    /// The per-partition limit with which short partitions are first read again.
    var refillLimit: Int = 0
    /// Whether an earlier page of the partition or range has been read.
    private(set) var isContinued: Bool = false
    var growth: PageGrowth = PageGrowth()

    init(_ plan: SelectPlan, perPartitionLimit: Int, isRange: Bool) {
        let quota: Int = plan.isDistinct ? 1 : perPartitionLimit
        guard quota < Int(Int32.max), !plan.table.clustering.isEmpty else {
            self.quota = nil
            return
        }
        self.quota = quota
        growth.forbid()
        // Replicas neither filter nor group. The filters of DISTINCT match all rows of a partition or none.
        guard plan.isDistinct || !plan.isAggregate && plan.restrictions.filters.isEmpty else { return }
        if isRange { partitionRowLimit = quota } else { rowLimit = quota }
    }

    /// Stops asking replicas to limit partitions.
    mutating func disablePartitionLimit() {
        partitionRowLimit = nil
        shrink()
    }

    /// Sizes the next page from the last one.
    ///
    /// - Parameters:
    ///   - rowCount: the number of result rows that the page produced.
    ///   - skipsRest: whether the page ended inside a partition whose remaining rows are not needed.
    mutating func record(rowCount: Int, skipsRest: Bool) {
        isContinued = true
        refillLimit /= 2
        guard let quota, partitionRowLimit == nil else { return }
        if skipsRest, rowCount <= 2 * quota { return shrink() }
        rowLimit = 4 * min(rowLimit, PageSizing.maximumRowLimit)
    }

    private mutating func shrink() {
        if let quota { rowLimit = quota + PageSizing.spareRowCount }
    }
}
