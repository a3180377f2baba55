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
        var counts: (live: Int, dead: Int) = (0, 0)
        try visitRows(of: page) { _ in
        } row: { _, isLive in
            if isLive { counts.live += 1 } else { counts.dead += 1 }
        }
        return counts
    }

    /// - Parameter row: also receives whether the row is live by the coordinator's schema.
    func visitRows(of page: MergedPage, partition: (ReadCursor) -> Void, row: (ReadCursor, Bool) -> Void) throws {
        let cursor: ReadCursor = page.cursor(isReversed: plan.isReversed)
        let slots: RowSlots = CurrentPosition(plan.table).regulars
        while true {
            switch try cursor.step() {
            case .end: return
            case .blocked: preconditionFailure("a cursor over pages in memory never blocks")
            case .partition: partition(cursor)
            case .row:
                try slots.fill(cursor.row, now: now)
                row(cursor, slots.isLive)
            }
        }
    }
}
