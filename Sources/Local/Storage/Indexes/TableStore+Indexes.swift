import DataModel
import Environment
import Primitives

extension TableStore {
    /// Updates the indexes to match the current table definition.
    func updateIndexes() {
        let defined: [ColumnIndex] = definition.indexes
        if defined.isEmpty, indexes.isEmpty { return }
        let previous: [TableIndex] = indexes
        indexes = defined.map { column in
            // A new field can change the version of the terms, and with it the ID. The index is then rebuilt.
            let target: IndexTarget = IndexTarget(column.index, on: column.column, of: definition)
            guard let index = previous.first(where: { $0.id == target.id }) else {
                if let reason = target.analyzerFailure {
                    shard.health.report(.analyzerUnusable(table: displayName, index: column.index.name, reason: reason))
                }
                return TableIndex(column, of: definition)
            }
            // Existing entries stay valid: terms leave out trailing null fields.
            index.target = target
            return index
        }
        memtable?.indexes.updateTargets(of: indexes)
        for index in previous where !indexes.contains(where: { $0 === index }) {
            shard.directory.retire(index.remove(Array(index.files.keys)))
        }
        // The current memtable has no entries for a new index.
        let hasNewIndex: Bool = indexes.contains { index in !previous.contains { $0 === index } }
        if hasNewIndex, memtable != nil, shard.hasLog { shard.maintenance.flusher.requestFlush(self) }
        if hasNewIndex { shard.maintenance.indexBuilder.requestIndexing(self) }
    }

    /// Returns a snapshot of an index's entries, with cursors over the rows that are not indexed yet.
    func indexView(_ index: TableIndex, _ read: ReadCommand) -> IndexView {
        IndexView(
            runs: memtables.flatMap { $0.index(index.id)?.runs ?? [] },
            vectors: memtables.compactMap { $0.index(index.id)?.vectors },
            texts: memtables.compactMap { $0.index(index.id)?.texts },
            files: sstables.compactMap { file in
                index.files[file.generation].map { (file.generation, $0, file.entry.tokens) }
            },
            rows: unindexedSources(index, read), stripe: shard.stripe,
            borrowed: sstables.filter { file in
                file.table.restriction?.contains(file.table.statistics.firstToken) == false
                    && index.files[file.generation]?.generation != file.generation
            }.map(\.generation))
    }

    func byteCountWithIndexes(of file: LiveSSTable) -> Int {
        indexes.reduce(file.byteCount) { $0 + ($1.files[file.generation]?.byteCount ?? 0) }
    }

    func unindexedSSTables(_ index: TableIndex) -> [LiveSSTable] {
        sstables.filter { index.files[$0.generation] == nil }
    }

    var memtables: [Memtable] { (memtable.map { [$0] } ?? []) + frozen.map(\.memtable) }

    /// Returns cursors over the rows that are not indexed yet.
    private func unindexedSources(_ index: TableIndex, _ read: ReadCommand) -> [any SourceCursor] {
        var sources: [any SourceCursor] = []
        for memtable in memtables where memtable.index(index.id) == nil {
            sources.append(memtable.makeCursor(read))
        }
        for file in unindexedSSTables(index) where file.canHold(read, shard.cache) {
            sources.append(file.table.makeCursor(read, cache: shard.cache))
        }
        return sources + lostSources(read)
    }

    /// Searches an index for matching row keys. SSTables that have no index file yet are scanned.
    ///
    /// - Throws: read errors, except for corruption of an index file.
    package func searchIndex(_ command: IndexCommand) async throws(StorageError) -> IndexResponse {
        let pacer: SearchPacer = SearchPacer(shard, shares: command.shares)
        let response: IndexResponse = try await searchIndex(command, pacer)
        await pacer.endSlice()
        return response
    }

    private func searchIndex(_ command: IndexCommand, _ pacer: SearchPacer) async throws(StorageError) -> IndexResponse
    {
        while true {
            shard.mustBeOnLoop()
            guard let index = indexes.first(where: { $0.id == command.index }) else { return .tooMany }
            do throws(StorageError) {
                if let vector = command.nearestTo {
                    memtable?.index(index.id)?.clusterVectors(on: shard)
                    return try await NearestSearch.answer(command, vector, index, self, pacer)
                }
                if let text = command.text {
                    var search: TextIndexSearch = TextIndexSearch(command, text, index, self, pacer)
                    return try await search.run()
                }
                guard index.target.analyzers == nil else { return .tooMany }
                var search = IndexTermSearch(command, index, self, pacer)
                return try await search.run()
            } catch { try discardFile(of: index, after: error) }
        }
    }

    /// Schedules a corrupt index file for rebuilding, so that a search can retry without it. Rethrows any other error.
    func discardFile(of index: TableIndex, after error: StorageError) throws(StorageError) {
        guard case .damaged(let path, _, _) = error, IndexFileName.isFile(path) else { throw error }
        // Another search may have found it first.
        guard let corruptFile = index.files.first(where: { $0.value.path == path }) else { return }
        shard.health.report(.indexFailed(table: displayName, index: index.definition.name, error))
        shard.directory.retire(index.remove([corruptFile.key]), isReplaced: true)
        shard.maintenance.indexBuilder.requestIndexing(self)
    }
}

/// A snapshot of the sources of a search. SSTables are added, removed and indexed while a search runs, so listing the
/// sources one at a time would miss rows that move between them.
struct IndexView {
    let runs: [IndexRun]
    let vectors: [VectorBatch]
    let texts: [MemorySegment]
    let files: [(generation: UInt64, entries: SSTable, tokens: ClosedRange<Token>)]
    let rows: [any SourceCursor]
    /// The files may also have entries of other stripes.
    let stripe: TokenStripe
    /// The generations of the shared index files whose statistics another shard reports.
    let borrowed: [UInt64]
}

/// A term search over the in-memory entries, the index files and the rows that are not indexed yet.
struct IndexTermSearch {
    /// The number of cursor steps between yields to other tasks on the event loop.
    private static let stepsPerYield = 256

    let command: IndexCommand
    let index: TableIndex
    private let cache: BlockCache
    private let pacer: SearchPacer
    private let time: any TimeSource
    private let view: IndexView
    private var found: IndexMatches
    private let slice: ClusteringSlice

    init(_ command: IndexCommand, _ index: TableIndex, _ table: TableStore, _ pacer: SearchPacer) {
        self.command = command
        self.index = index
        self.cache = table.shard.cache
        self.pacer = pacer
        self.time = table.shard.host.time
        self.view = table.indexView(index, command.rows(of: index.target))
        self.found = IndexMatches(limit: max(1, command.placeLimit))
        self.slice = command.rowKeySlice
    }

    mutating func run() async throws(StorageError) -> IndexResponse {
        guard ByteOrder.precedes(slice.start, slice.end) else { return .places([], isComplete: true) }
        for (number, terms) in command.terms.enumerated() {
            guard !isOverdue, try await searchEntries(terms) else { return .tooMany }
            // A pattern is compared with every term of the index.
            if case .range(_, _, .some) = terms { await pacer.yield() }
            if (number + 1) % IndexTermSearch.stepsPerYield == 0 { await pacer.yield() }
        }
        guard try await searchRows() else { return .notReady }
        do throws(DecodingError) {
            return try found.answer()
        } catch { throw .decoding(error) }
    }

    private var isOverdue: Bool { time.monotonicNanoseconds >= command.deadlineNanoseconds }

    /// Yields to other tasks on the event loop. Returns false if the deadline has passed.
    private func yieldWithinDeadline() async -> Bool {
        await pacer.yield()
        return !isOverdue
    }

    /// Returns false if there are too many entries or the deadline has passed.
    private mutating func searchEntries(_ terms: IndexTerms) async throws(StorageError) -> Bool {
        for run in view.runs {
            guard await searchRun(run, terms) else { return false }
        }
        let read = ReadCommand(partitions: terms.partitions, slices: [slice])
        var sources: [any SourceCursor] = []
        for (_, entries, tokens) in view.files where command.partitions.intersects(tokens) {
            if case .one(let term) = terms, !entries.mightContain(IndexTerms.token(of: term), cache) { continue }
            sources.append(entries.makeCursor(read, cache: cache))
        }
        var isSingleTerm = false
        if case .one = terms { isSingleTerm = true }
        let cursor = ReadCursor(sources: sources, isReversed: false)
        var stepCount = 0
        var rowKeyCount = 0
        while true {
            switch try cursor.step() {
            case .end: return true
            case .blocked: try await cursor.load()
            case .partition: if !terms.matches(cursor.key) { cursor.skipPartition() }
            case .row:
                guard view.stripe.contains(rowKey: cursor.clustering) else { break }
                found.add([UInt8](cursor.clustering))
                rowKeyCount += 1
                // The row keys of a single term are sorted.
                if isSingleTerm, rowKeyCount > found.limit { return true }
                if !isSingleTerm, rowKeyCount > command.entryLimit { return false }
            }
            stepCount += 1
            if stepCount % IndexTermSearch.stepsPerYield == 0, await !yieldWithinDeadline() { return false }
        }
    }

    /// Like `searchEntries`, for one in-memory run.
    private mutating func searchRun(_ run: IndexRun, _ terms: IndexTerms) async -> Bool {
        guard let start = RowKeyBound(slice.start) else { return true }
        let end = RowKeyBound(slice.end)
        var next: Int = run.lowerBound(terms.start)
        var (rowKeyCount, skippedCount) = (0, 0)
        while next < run.count {
            let term: IndexRun.Item = run[next]
            guard term.withTerm({ terms.reaches($0) }) else { return true }
            guard term.withTerm({ terms.matches($0) }) else {
                next = run.end(from: next)
                skippedCount += 1
                if skippedCount % IndexTermSearch.stepsPerYield == 0, await !yieldWithinDeadline() { return false }
                continue
            }
            if term.compare(start) < 0 { next = run.index(of: start, from: next) }
            while next < run.count, run[next].compareTerm(term) == 0 {
                if let end, run[next].compare(end) >= 0 {
                    next = run.end(from: next)
                    break
                }
                // A run has an entry for each write, so it can contain adjacent duplicates.
                if next > 0, run[next].compare(run[next - 1]) == 0 {
                    #if PLANTS
                    if InjectedBug.isEnabled(.indexCountsDuplicates) { rowKeyCount += 1 }
                    #endif
                    next += 1
                    continue
                }
                found.add(run[next].rowKey)
                next += 1
                rowKeyCount += 1
                // The row keys of a single term are sorted.
                if rowKeyCount > found.limit, case .one = terms { return true }
                if rowKeyCount > command.entryLimit { return false }
                if rowKeyCount % IndexTermSearch.stepsPerYield == 0, await !yieldWithinDeadline() { return false }
            }
        }
        return true
    }

    /// Scans the rows that are not indexed yet. Returns false if there are too many or the deadline has passed.
    private mutating func searchRows() async throws(StorageError) -> Bool {
        if view.rows.isEmpty { return true }
        let cursor = ReadCursor(sources: view.rows, isReversed: false)
        var (stepCount, rowKeyCount) = (0, 0)
        var work: TermWorkBudget = TermWorkBudget()
        while true {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { return true }
            if step == .blocked { try await cursor.load() }
            let terms: [[UInt8]] = try index.target.terms(of: cursor, at: step)
            let comparisonCount: Int = terms.count * command.terms.count
            // Skip an expensive comparison: the coordinator checks each row anyway, without comparing all pairs.
            let isMatch: Bool =
                comparisonCount > TermWorkBudget.unitsPerYield
                || terms.contains { term in
                    term.withUnsafeBytes { bytes in command.terms.contains { $0.matches(bytes) } }
                }
            if isMatch, found.add(index.target.rowKey(of: cursor), from: slice) { rowKeyCount += 1 }
            // The rows are scanned in order.
            if rowKeyCount > found.limit { return true }
            stepCount += 1
            if stepCount > command.entryLimit { return false }
            if work.shouldYield(cursor, at: step, comparisonCount: comparisonCount), await !yieldWithinDeadline() {
                return false
            }
            if stepCount % IndexTermSearch.stepsPerYield == 0, await !yieldWithinDeadline() { return false }
        }
    }
}
