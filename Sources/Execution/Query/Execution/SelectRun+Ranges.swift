import DataModel
import Storage

/// Only the range tombstones that a page reaches count against its limit.
extension SelectRun {
    /// Records the range tombstones of the partition that the cursor has entered.
    func recordRangeTombstones(of cursor: ReadCursor) {
        (ranges, passedRangeCount) = (cursor.ranges, 0)
    }

    /// Reports a deleted partition of a scan. It cannot fail the read.
    func countPartitionTombstone(_ deletion: Deletion) {
        if plan.isScan, deletion.localSeconds >= position.regulars.graceStart(at: now) { tombstones.searchedCount += 1 }
    }

    func countRanges(upTo clustering: UnsafeRawBufferPointer) {
        guard !limits.isPartitionDone else { return }
        while let range = nextRange, range.isReached(at: clustering, isReversed: plan.isReversed) { pass(range) }
    }

    /// Counts the range tombstones after the last row, unless PER PARTITION LIMIT has ended the partition.
    func countRemainingRanges() {
        while !limits.isPartitionDone, let range = nextRange { pass(range) }
        ranges = nil
    }

    private var nextRange: RangeDeletion? {
        guard let all = ranges?.merged.ranges, passedRangeCount < all.count else { return nil }
        return all[plan.isReversed ? all.count - 1 - passedRangeCount : passedRangeCount]
    }

    private func pass(_ range: RangeDeletion) {
        passedRangeCount += 1
        let graceStart: Int64 = position.regulars.graceStart(at: now)
        guard range.deletion.localSeconds >= graceStart else { return }
        tombstones.add(1)
        let neighbor: RangeDeletion? = nextRange.flatMap { $0.deletion.localSeconds >= graceStart ? $0 : nil }
        if range.hasTwoBounds(beside: neighbor) { tombstones.searchedCount += 1 }
    }
}
