import CQL

/// A shard's LRU cache of prepared statements, keyed by statement ID.
///
/// It is bounded in count and in bytes. Entries are stored in an array and linked from most to least recently used, so
/// lookup, insertion and eviction take constant time, and eviction depends only on the order of use.
///
/// Hot: one `find` per EXECUTE, without allocation.
package struct StatementCache {
    private struct Entry {
        var statement: PreparedStatement?
        let identity: ObjectIdentifier
        /// A statement may have two IDs: with and without the session's keyspace.
        var ids: [StatementID]
        var byteCount: Int
        var newer: Int32
        var older: Int32
    }

    /// The default maximum number of statements.
    package static let countLimit = 10_000
    private static let none: Int32 = -1

    package let countLimit: Int
    package let byteLimit: Int
    /// The estimated memory size of the statements.
    package private(set) var byteCount = 0
    private var entryIndexes: [StatementID: Int32] = [:]
    private var entries: [Entry] = []
    private var free: [Int32] = []
    private var newest: Int32 = none
    private var oldest: Int32 = none
    /// Recent lookups, indexed by the low bits of the ID. Most requests use a few statements, and hashing an ID costs
    /// more than the rest of the lookup.
    private var memoIDs = InlineArray<8, StatementID>(repeating: .zero)
    private var memoIndexes = InlineArray<8, Int32>(repeating: StatementCache.none)

    package init(byteLimit: Int, countLimit: Int = StatementCache.countLimit) {
        self.byteLimit = byteLimit
        self.countLimit = countLimit
    }

    package var count: Int { entries.count - free.count }

    /// Returns the statement with this ID and marks it as recently used.
    package mutating func find(_ id: StatementID) -> PreparedStatement? {
        guard let index = touch(id) else { return nil }
        return entries[index].statement
    }

    /// Like `find`, but does not retain the statement, whose reference count is shared by all shards.
    mutating func identity(of id: StatementID) -> ObjectIdentifier? {
        guard let index = touch(id) else { return nil }
        return entries[index].identity
    }

    @inline(__always)
    private mutating func touch(_ id: StatementID) -> Int? {
        let slot = Int(truncatingIfNeeded: id.low & 7)
        var index: Int32 = memoIndexes[slot]
        if index == StatementCache.none || memoIDs[slot] != id {
            guard let known = entryIndexes[id] else { return nil }
            index = known
            memoIDs[slot] = id
            memoIndexes[slot] = known
        }
        if index != newest {
            unlink(index)
            linkAsNewest(index)
        }
        return Int(index)
    }

    /// Inserts a statement as the most recently used, and returns the evicted statements, oldest first.
    ///
    /// It replaces any statement with one of the same IDs. A statement larger than the entire cache is not inserted.
    package mutating func insert(_ statement: PreparedStatement, _ ids: [StatementID]) -> [PreparedStatement] {
        for id in ids { remove(id) }
        let size: Int = StatementCache.byteCount(of: statement)
        guard size <= byteLimit, countLimit > 0 else { return [] }
        var evicted: [PreparedStatement] = []
        while count >= countLimit || byteCount + size > byteLimit, oldest != StatementCache.none {
            if let statement = entries[Int(oldest)].statement { evicted.append(statement) }
            remove(at: oldest)
        }
        let entry = Entry(
            statement: statement, identity: ObjectIdentifier(statement), ids: ids, byteCount: size,
            newer: StatementCache.none, older: StatementCache.none)
        let index: Int32
        if let reused = free.popLast() {
            index = reused
            entries[Int(index)] = entry
        } else {
            index = Int32(truncatingIfNeeded: entries.count)
            entries.append(entry)
        }
        byteCount += size
        for id in ids { entryIndexes[id] = index }
        linkAsNewest(index)
        return evicted
    }

    package mutating func keepOnly(_ isIncluded: (PreparedStatement) -> Bool) {
        var index: Int32 = oldest
        while index != StatementCache.none {
            let next: Int32 = entries[Int(index)].newer
            if let statement = entries[Int(index)].statement, !isIncluded(statement) { remove(at: index) }
            index = next
        }
    }

    /// A generous estimate: the plan grows with the text, and the columns with their names and types.
    package static func byteCount(of statement: PreparedStatement) -> Int {
        let columns: Int = statement.markers.columns.count + statement.result.columns.count
        return 1_024 + 4 * statement.text.utf8.count + 256 * columns
    }

    private mutating func remove(_ id: StatementID) {
        if let index = entryIndexes[id] { remove(at: index) }
    }

    private mutating func remove(at entryIndex: Int32) {
        unlink(entryIndex)
        for slot in memoIndexes.indices where memoIndexes[slot] == entryIndex {
            memoIndexes[slot] = StatementCache.none
        }
        for id in entries[Int(entryIndex)].ids { entryIndexes[id] = nil }
        byteCount -= entries[Int(entryIndex)].byteCount
        entries[Int(entryIndex)].statement = nil
        entries[Int(entryIndex)].ids = []
        free.append(entryIndex)
    }

    private mutating func unlink(_ entryIndex: Int32) {
        let newer: Int32 = entries[Int(entryIndex)].newer
        let older: Int32 = entries[Int(entryIndex)].older
        if newer == StatementCache.none { newest = older } else { entries[Int(newer)].older = older }
        if older == StatementCache.none { oldest = newer } else { entries[Int(older)].newer = newer }
    }

    private mutating func linkAsNewest(_ entryIndex: Int32) {
        entries[Int(entryIndex)].newer = StatementCache.none
        entries[Int(entryIndex)].older = newest
        if newest == StatementCache.none { oldest = entryIndex } else { entries[Int(newest)].newer = entryIndex }
        newest = entryIndex
    }
}
