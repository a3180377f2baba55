import Primitives

/// Tracks which segments still contain unflushed mutations. A pure value: it does no I/O.
///
/// A segment is reusable once it is sealed (no new chunk starts in it), no shard is still filling a chunk in it, no
/// table is dirty in it, and all older segments are gone. A gap between segments therefore indicates data loss.
struct LogLedger: Sendable {
    private struct Entry: Sendable {
        let segment: UInt64
        var isSealed = false
        var holderCount = 0
        /// The last position of each table in this segment.
        var dirty: [DirtyTable: LogPosition] = [:]

        var isClean: Bool { isSealed && holderCount == 0 && dirty.isEmpty }
    }

    /// Ascending by segment.
    private var entries: [Entry] = []
    /// The position up to which each table is flushed. A record may reach the log after the flush that included it.
    private var flushed: [DirtyTable: LogPosition] = [:]

    var segmentCount: Int { entries.count }
    /// Whether any segment contains unflushed mutations.
    var isDirty: Bool { entries.contains { !$0.dirty.isEmpty } }

    mutating func begin(_ segment: UInt64) {
        entries.append(Entry(segment: segment))
    }

    mutating func hold(_ segment: UInt64) {
        change(segment) { $0.holderCount += 1 }
    }

    mutating func release(_ segment: UInt64) {
        change(segment) {
            require($0.holderCount > 0, "a segment is released by those who hold it")
            $0.holderCount -= 1
        }
    }

    mutating func seal(_ segment: UInt64) {
        change(segment) { $0.isSealed = true }
    }

    func isSealed(_ segment: UInt64) -> Bool {
        entries.first { $0.segment == segment }?.isSealed ?? true
    }

    /// Whether a segment is sealed and no shard is still writing to it.
    func isSealedAndReleased(_ segment: UInt64) -> Bool {
        entries.first { $0.segment == segment }.map { $0.isSealed && $0.holderCount == 0 } ?? true
    }

    mutating func noteDirty(_ table: DirtyTable, upTo position: LogPosition, in segment: UInt64) {
        if let flushedPosition = flushed[table], position <= flushedPosition { return }
        func raise(_ known: inout LogPosition) { known = max(known, position) }
        change(segment) { raise(&$0.dirty[table, default: .start]) }
    }

    mutating func markFlushed(_ table: DirtyTable, upTo position: LogPosition) {
        flushed[table] = max(flushed[table] ?? .start, position)
        for index in entries.indices {
            if let last = entries[index].dirty[table], last <= position { entries[index].dirty[table] = nil }
        }
    }

    /// Removes the reusable segments and returns their IDs in ascending order.
    mutating func removeClean() -> [UInt64] {
        let clean: [UInt64] = entries.prefix(while: \.isClean).map(\.segment)
        entries.removeFirst(clean.count)
        return clean
    }

    /// The number of clean segments that cannot be reused yet because of older ones.
    var blockedCleanCount: Int { entries.count(where: \.isClean) }

    /// Returns the tables to flush to make the oldest dirty segment reusable, in ascending order.
    func oldestDirtyTables() -> [DirtyTable] {
        entries.first { !$0.dirty.isEmpty }.map { dirtyTables(in: $0.segment) } ?? []
    }

    /// Returns the tables with unflushed mutations in a segment, in ascending order.
    func dirtyTables(in segment: UInt64) -> [DirtyTable] {
        guard let entry = entries.first(where: { $0.segment == segment }) else { return [] }
        return entry.dirty.keys.sorted {
            ($0.shard, $0.table.high, $0.table.low) < ($1.shard, $1.table.high, $1.table.low)
        }
    }

    private mutating func change(_ segment: UInt64, _ body: (inout Entry) -> Void) {
        guard let index = entries.lastIndex(where: { $0.segment == segment }) else { return }
        body(&entries[index])
    }
}
