/// The reservations of a `DiskLedger`, in the order of their turns. A pure value.
///
/// Rewrites that do not fit on the disk together take turns. A turn begins when it fits beside those ahead of it, or when
/// there are none. Small turns overtake by sharing an eighth of the limit, because writes depend on them.
struct Reservations {
    enum State { case waiting, running, overtaking }

    struct Entry {
        let id: Int
        let purpose: DiskReservation.Purpose
        /// As `keyspace.table`.
        let table: String
        var state: State
        /// What the work has yet to take from the free space.
        var remainingByteCount: Int
        /// What the work has taken. A rewrite returns it when it ends, except for `lastingByteCount`.
        var consumedByteCount: Int = 0
        /// By how much a rewrite reduces the free space for good, because snapshots keep its inputs.
        var lastingByteCount: Int = 0
    }

    private(set) var entries: [Entry] = []

    /// An ingest runs at once. Cleanup and healing free space or restore data, so they go ahead of all that wait.
    mutating func add(id: Int, _ purpose: DiskReservation.Purpose, table: String, byteCount: Int) {
        let entry: Entry = Entry(
            id: id, purpose: purpose, table: table, state: purpose == .ingest ? .running : .waiting,
            remainingByteCount: byteCount)
        entries.insert(entry, at: purpose == .compaction || purpose == .ingest ? entries.endIndex : 0)
    }

    /// Returns whether a waiting turn has begun now.
    ///
    /// - Parameter limit: what all rewrites together may take.
    mutating func begin(_ id: Int, limit: Int) -> Bool {
        guard let place = entries.firstIndex(where: { $0.id == id }) else { return false }
        var (ahead, overtaking, isAlone): (Int, Int, Bool) = (0, 0, true)
        for (index, entry) in entries.enumerated() where entry.purpose != .ingest && index != place {
            if entry.state == .overtaking {
                overtaking += entry.remainingByteCount
            } else if entry.state == .running || index < place {
                (ahead, isAlone) = (ahead + entry.remainingByteCount, false)
            }
        }
        if isAlone || ahead + entries[place].remainingByteCount <= limit {
            entries[place].state = .running
        } else if overtaking + entries[place].remainingByteCount <= limit / 8 {
            entries[place].state = .overtaking
        }
        return entries[place].state != .waiting
    }

    /// What the running rewrites ahead of one have yet to take. Nil if there are none, or if it overtakes.
    func byteCount(aheadOf id: Int) -> Int? {
        guard let place = entries.firstIndex(where: { $0.id == id }), entries[place].state == .running else {
            return nil
        }
        let ahead: [Entry] = entries[..<place].filter { $0.state == .running && $0.purpose != .ingest }
        return ahead.isEmpty ? nil : ahead.reduce(0) { $0 + $1.remainingByteCount }
    }

    mutating func update(_ id: Int, _ change: (inout Entry) -> Void) {
        if let index = entries.firstIndex(where: { $0.id == id }) { change(&entries[index]) }
    }

    mutating func remove(_ id: Int) { entries.removeAll { $0.id == id } }

    /// Adds the reservations that have begun to a balance.
    func charge(_ balance: inout DiskBalance) {
        for entry in entries where entry.state != .waiting {
            if entry.purpose == .ingest {
                balance.ingestByteCount += entry.remainingByteCount
                balance.tableByteCount += entry.consumedByteCount
            } else {
                balance.rewriteByteCount += entry.remainingByteCount
                balance.returningByteCount += max(0, entry.consumedByteCount - entry.lastingByteCount)
                balance.copyByteCount += max(0, entry.lastingByteCount - entry.consumedByteCount)
            }
        }
    }
}
