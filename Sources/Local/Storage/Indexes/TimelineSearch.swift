package import DataModel
import Environment

/// The first rows of a *timeline*: a table whose only index is on a bigint column that equals each row's write timestamp.
package struct TimelinePage: Sendable {
    /// The rows that were found, in ascending time order. A row key can appear twice.
    package fileprivate(set) var entries: [(time: Int64, rowKey: IndexedRowKey)] = []
    /// The page is complete up to and including this time.
    package fileprivate(set) var through: Int64
}

/// Finds the oldest rows of a timeline within a time range. It reads only the index entries in that range.
private struct TimelineSearch {
    let start: Int64
    let tokens: TokenRanges
    let stripe: TokenStripe
    let limit: Int
    var page: TimelinePage

    /// The maximum number of entries read from one source, including those of other tokens.
    private static var scanLimit: Int { internalLimit(65_536, small: 40) }
    private static let stepsPerYield: Int = 512

    private var startTerm: [UInt8] { withUnsafeBytes(of: Token(start).ordinal.bigEndian) { [UInt8]($0) } }

    mutating func search(files: [SSTable], _ cache: BlockCache) async throws {
        if files.isEmpty { return }
        let read: ReadCommand = ReadCommand(partitions: IndexTerms.range(start: startTerm, end: nil).partitions)
        let cursor: ReadCursor = ReadCursor(sources: files.map { $0.makeCursor(read, cache: cache) }, isReversed: false)
        var (scanned, found): (Int, Int) = (0, 0)
        while true {
            switch try cursor.step() {
            case .end: return
            case .blocked: try await cursor.load()
            case .partition: if cursor.token.value > page.through { return }
            case .row:
                if IndexedRowKey.token(in: cursor.clustering).map({ tokens.contains($0) }) ?? true {
                    let rowKey: IndexedRowKey = try IndexedRowKey(unsafe RawSpan(_unsafeBytes: cursor.clustering))
                    if add(rowKey, at: cursor.token.value) { found += 1 }
                }
                scanned += 1
                if found > limit || scanned >= TimelineSearch.scanLimit { end(at: cursor.token.value) }
                if scanned % TimelineSearch.stepsPerYield == 0 { await Task.yield() }
            }
        }
    }

    mutating func search(_ run: IndexRun) throws {
        let first: Int = run.lowerBound(startTerm)
        var found: Int = 0
        for index in first..<run.count {
            let item: IndexRun.Item = run[index]
            let time: Int64 = Token(ordinal: item.entry.prefix).value
            if time > page.through { return }
            if tokens.contains(Token(ordinal: item.entry.ordinal)) {
                let bytes: [UInt8] = item.rowKey
                if add(try IndexedRowKey(bytes.span.bytes), at: time) { found += 1 }
            }
            if found > limit || index - first >= TimelineSearch.scanLimit { end(at: time) }
        }
    }

    /// Reads sources whose index is still being built.
    mutating func search(rows: [any SourceCursor]) async throws {
        if rows.isEmpty { return }
        let cursor: ReadCursor = ReadCursor(sources: rows, isReversed: false)
        for step in 1... {
            switch try cursor.step() {
            case .end: return
            case .blocked: try await cursor.load()
            case .partition: break
            case .row:
                let time: Int64 = try RowReader(unsafe RawSpan(_unsafeBytes: cursor.row)).baseTimestamp
                let rowKey: IndexedRowKey = IndexedRowKey(
                    token: cursor.token, key: [UInt8](cursor.key), clustering: [UInt8](cursor.clustering))
                _ = add(rowKey, at: time)
            }
            if step % TimelineSearch.stepsPerYield == 0 { await Task.yield() }
        }
    }

    /// Sorts the entries and keeps the first `limit`, plus any with the same time as the last of those.
    mutating func trim() {
        page.entries.sort { $0.time < $1.time }
        if page.entries.count > limit { end(at: page.entries[limit - 1].time) }
        while let last = page.entries.last, last.time > page.through { page.entries.removeLast() }
    }

    private mutating func end(at time: Int64) { page.through = min(page.through, time) }

    private mutating func add(_ rowKey: IndexedRowKey, at time: Int64) -> Bool {
        guard time >= start, time <= page.through, tokens.contains(rowKey.token), stripe.contains(rowKey.token) else {
            return false
        }
        page.entries.append((time, rowKey))
        if page.entries.count > 2 * limit + 1_000 { trim() }
        return true
    }
}

extension TableStore {
    /// The greatest write timestamp in the memtables and SSTables; `.min` if they are empty.
    package var newestTimestamp: Int64 {
        memtables.reduce(sstables.first?.maximumTimestamp ?? .min) { max($0, $1.statistics.maximumTimestamp) }
    }

    /// Finds about `limit` rows of a timeline, oldest first. The caller must exclude incomplete ranges.
    package func timeline(_ times: ClosedRange<Int64>, in tokens: TokenRanges, limit: Int) async throws -> TimelinePage
    {
        while true {
            guard let index = indexes.first else { throw StorageError.closed }
            let candidates: [LiveSSTable] = sstables.filter {
                $0.maximumTimestamp >= times.lowerBound || $0.table.toleratedCorruption != nil
            }
            // Capture all sources before the first suspension, because flushes and compactions move rows between them.
            let all: ReadCommand = ReadCommand(partitions: .all)
            let runs: [IndexRun] = memtables.reversed().flatMap { $0.index(index.id)?.runs ?? [] }
            var rows: [any SourceCursor] = memtables.filter { $0.index(index.id) == nil }.map { $0.makeCursor(all) }
            for file in candidates where index.files[file.generation] == nil {
                rows.append(file.table.makeCursor(all, cache: shard.cache))
            }
            var search: TimelineSearch = TimelineSearch(
                start: times.lowerBound, tokens: tokens, stripe: shard.stripe, limit: max(1, limit),
                page: TimelinePage(through: times.upperBound))
            do {
                try await search.search(files: candidates.compactMap { index.files[$0.generation] }, shard.cache)
            } catch let error as StorageError {
                try discardFile(of: index, after: error)
                continue
            }
            for run in runs { try search.search(run) }
            try await search.search(rows: rows)
            search.trim()
            return search.page
        }
    }

    /// Deletes the SSTables of a timeline that have no row after `cutoff`.
    ///
    /// - Parameter record: called first with their newest timestamp. If it throws, nothing is deleted.
    package func expireTimeline(through cutoff: Int64, record: (Int64) async throws -> Void) async throws {
        guard shard.isOpen, !shard.isClosed, !isDropped else { return }
        if let memtable, memtable.statistics.minimumTimestamp <= cutoff {
            try await shard.maintenance.flusher.flush(self)
        }
        let old: [UInt64] = compactable.filter { $0.maximumTimestamp <= cutoff }.map(\.generation)
        if old.isEmpty { return }
        let claim: SSTableClaim = await SSTableClaim(old, of: self, .urgent, followsRewrites: true)
        defer { claim.release() }
        let expired: [LiveSSTable] = compactable.filter {
            claim.generations.contains($0.generation) && $0.maximumTimestamp <= cutoff
                && $0.table.toleratedCorruption == nil
        }
        guard let newest = expired.first?.maximumTimestamp, !compaction.isBlocked else { return }
        try await record(newest)
        if shard.isClosed || isDropped { return }
        try await change(nil) { () throws(StorageError) in try await shard.maintenance.compactor.drop(expired, of: self)
        }
    }
}
