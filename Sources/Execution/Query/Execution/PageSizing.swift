import Coordination
import Storage

/// Chooses the row limits of replica requests when a SELECT uses only the first rows of each partition, and enlarges the pages
/// of one that returns little of what it reads.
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
    /// How many ordinary pages the next one covers.
    private(set) var growth: Int = 1
    private var mayGrow: Bool = true

    init(_ plan: SelectPlan, perPartitionLimit: Int, isRange: Bool) {
        let quota: Int = plan.isDistinct ? 1 : perPartitionLimit
        guard quota < Int(Int32.max), !plan.table.clustering.isEmpty else {
            self.quota = nil
            return
        }
        self.quota = quota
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

    /// Lets pages cover more rows while their responses stay small, so that a count or a filter takes few round trips.
    ///
    /// - Parameters:
    ///   - sentByteCount: the size of the last response.
    ///   - byteLimit: that of an ordinary page, which the next response should not exceed.
    mutating func grow(sentByteCount: Int, byteLimit: Int, upTo limit: Int) {
        guard mayGrow, quota == nil else { return }
        growth = max(1, min(4 * growth, limit, growth * byteLimit / max(1, sentByteCount)))
    }

    /// Enlarges the first page, because earlier parts were large and returned little.
    mutating func begin(withGrowth factor: Int) { if quota == nil { growth = factor } }

    /// Returns to ordinary pages: for good after a larger one has failed, and otherwise for the next page.
    mutating func endGrowth(hasFailed: Bool) { (growth, mayGrow) = (1, mayGrow && !hasFailed) }

    private mutating func shrink() {
        if let quota { rowLimit = quota + PageSizing.spareRowCount }
    }
}

extension SelectRun {
    /// Returns the unread remainder of a command, or nil if there is none.
    func rest(of command: ReadCommand, after covered: ReadMark?) -> ReadCommand? {
        guard var mark = covered else { return nil }
        if canSkipRestOfPartition, mark.key.withUnsafeBytes({ held.hasKey($0) }) { mark.clustering = nil }
        if case .one = command.partitions, mark.clustering == nil { return nil }
        let rest: ReadCommand = command.after(mark)
        if case .one = rest.partitions { return rest.slices.isEmpty ? nil : rest }
        return rest.partitions.start < rest.partitions.end ? rest : nil
    }
}
