/// What one reader of a feed has seen. A copy with a narrower token range takes over part of its work.
package struct FeedCursor: Sendable {
    package enum Start: String, Sendable, CaseIterable {
        case oldest, now, snapshot
        case snapshotWithTombstones = "snapshot_with_tombstones"
    }

    let table: FeedTable
    let start: Start
    package var tokens: ClosedRange<Int64> = Int64.min...Int64.max
    var position: String
    /// When it received its first position.
    var started: Moment?
    /// The time of its last change or progress row.
    var timeMilliseconds: Int64 = 0
    /// The numbers of the writes that it received as changes, and in its snapshot.
    var changes: Set<Int> = []
    var snapshot: Set<Int> = []
    /// The shards of the counter `total` that it has merged, by clustering key and shard ID.
    var counterShards: [Int: [String: (clock: String, count: Int64)]] = [:]
    /// A change from before the table was emptied. Cleared when a truncation follows it.
    var obsolete: ObservedChange?

    package init(_ table: FeedTable, from start: Start) {
        (self.table, self.start, self.position) = (table, start, start.rawValue)
    }

    var name: String { "reader of \(table.name) from '\(start.rawValue)', tokens \(tokens)" }

    /// Whether the reader has yet to receive a write that started at `invoked`.
    func lacks(_ write: FeedWrite, invoked: Moment) -> Bool {
        guard write.table == table, tokens.contains(write.token), !changes.contains(write.number) else { return false }
        if let started, started < invoked { return true }
        return switch start {
        case .oldest: table != .brief
        case .now: false
        // Compaction may have purged a tombstone.
        case .snapshot, .snapshotWithTombstones: write.operation != .delete && !snapshot.contains(write.number)
        }
    }
}
