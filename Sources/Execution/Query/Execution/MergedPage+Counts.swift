import Coordination
import Storage

extension MergedPage {
    var byteCount: Int { pages.reduce(0) { $0 + $1.byteCount } }
    /// The size that the replicas have read, and would send after a digest mismatch.
    var storedByteCount: Int { pages.reduce(0) { $0 + $1.fragments.count + $1.savedByteCount } }
}

extension SelectRun {
    /// Counts the rows of a page as the coordinator's schema sees them.
    func rowCounts(of page: MergedPage) throws -> (live: Int, dead: Int) {
        let cursor: ReadCursor = page.cursor(isReversed: plan.isReversed)
        let slots: RowSlots = CurrentPosition(plan.table).regulars
        var counts: (live: Int, dead: Int) = (0, 0)
        while true {
            switch try cursor.step() {
            case .end: return counts
            case .blocked: return (counts.live, counts.dead + 1)
            case .partition: continue
            case .row:
                try slots.fill(cursor.row, now: now)
                if slots.isLive { counts.live += 1 } else { counts.dead += 1 }
            }
        }
    }
}
