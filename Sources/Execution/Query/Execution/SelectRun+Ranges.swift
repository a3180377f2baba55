import DataModel
import Storage

/// A cursor has all range tombstones of a partition at once, but only those that a page reaches count against its limit.
extension SelectRun {
    /// Takes the range tombstones of the partition that a cursor has entered.
    func noteRanges(of cursor: ReadCursor) {
        if rangesAhead.isEmpty, cursor.rangeDeletions.isEmpty { return }
        let graceStart: Int64 = position.regulars.graceStart(at: now)
        rangesAhead = cursor.rangeDeletions.filter { $0.deletion.localSeconds >= graceStart }
        if !plan.isReversed { rangesAhead.reverse() }
    }

    func countRanges(upTo clustering: UnsafeRawBufferPointer) {
        guard remainingInPartition > 0 else { return }
        while rangesAhead.last?.isReached(at: clustering, isReversed: plan.isReversed) == true {
            rangesAhead.removeLast()
            tombstoneCount += 1
        }
    }

    /// Counts those after the last row, unless PER PARTITION LIMIT has ended the partition.
    func countRemainingRanges() {
        if remainingInPartition > 0 { tombstoneCount += rangesAhead.count }
        rangesAhead = []
    }
}
