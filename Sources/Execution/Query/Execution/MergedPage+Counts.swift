import Coordination
import Storage

extension MergedPage {
    var byteCount: Int { pages.reduce(0) { $0 + $1.byteCount } }
    /// The size that the replicas have read, and would send after a digest mismatch.
    var storedByteCount: Int { pages.reduce(0) { $0 + $1.fragments.count + $1.savedByteCount } }
}

extension SelectRun {
    /// Counts the rows of a page as the coordinator's schema sees them.
    ///
    /// - Parameter enter: called for each partition, with the number of live rows before it.
    func rowCounts(of page: MergedPage, enter: (ReadCursor, Int) -> Void = { _, _ in }) throws -> (live: Int, dead: Int)
    {
        let cursor: ReadCursor = page.cursor(isReversed: plan.isReversed)
        let slots: RowSlots = CurrentPosition(plan.table).regulars
        var counts: (live: Int, dead: Int) = (0, 0)
        while true {
            switch try cursor.step() {
            case .end: return counts
            case .blocked: return (counts.live, counts.dead + 1)
            case .partition: enter(cursor, counts.live)
            case .row:
                try slots.fill(cursor.row, now: now)
                if slots.isLive { counts.live += 1 } else { counts.dead += 1 }
            }
        }
    }
}
