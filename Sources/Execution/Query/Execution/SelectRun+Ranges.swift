import DataModel
import Storage

/// A cursor exposes all of a partition's range tombstones, but only those that a page reaches count against its limit.
extension SelectRun {
    /// Records the range tombstones of the partition that the cursor has entered.
    func recordRangeTombstones(of cursor: ReadCursor) {
        if rangesAhead.isEmpty, cursor.rangeDeletions.isEmpty { return }
        let graceStart: Int64 = position.regulars.graceStart(at: now)
        rangesAhead = cursor.rangeDeletions.filter { $0.deletion.localSeconds >= graceStart }
        if !plan.isReversed { rangesAhead.reverse() }
    }

    /// Reports a deleted partition of a scan. It cannot fail the read.
    func countPartitionTombstone(_ deletion: Deletion) {
        if plan.isScan, deletion.localSeconds >= position.regulars.graceStart(at: now) { tombstones.searchedCount += 1 }
    }

    func countRanges(upTo clustering: UnsafeRawBufferPointer) {
        guard !limits.isPartitionDone else { return }
        while rangesAhead.last?.isReached(at: clustering, isReversed: plan.isReversed) == true {
            countNextRange()
        }
    }

    /// Counts the range tombstones after the last row, unless PER PARTITION LIMIT has ended the partition.
    func countRemainingRanges() {
        while !limits.isPartitionDone, !rangesAhead.isEmpty { countNextRange() }
        rangesAhead = []
    }

    private func countNextRange() {
        let range: RangeDeletion = rangesAhead.removeLast()
        tombstones.add(1)
        if range.hasTwoBounds(beside: rangesAhead.last) { tombstones.searchedCount += 1 }
    }
}
