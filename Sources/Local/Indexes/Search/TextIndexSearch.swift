package import CommitLog
import Environment
import Primitives
import Tables
import TextAnalysis

/// One search of a full-text index on one shard: in the segments of its files and memtables, and in rows that are not
/// indexed yet.
package struct TextIndexSearch {
    private typealias UnindexedText = (text: [UInt8], rowKey: [UInt8])

    /// The maximum amount of unindexed text to analyze for one search, assuming one token per character. Beyond it,
    /// scanning the table is cheaper than indexing the text for each request.
    private static let unindexedByteLimit: Int = 1 << 20
    private static let unindexedMemoryLimit: Int = 8 << 20

    private let command: IndexCommand
    private let search: TextSearch
    private let index: TableIndex
    private let cache: BlockCache
    private let view: IndexView
    private let slice: ClusteringSlice
    private var budget: SearchBudget

    package init(
        _ command: IndexCommand, _ search: TextSearch, _ index: TableIndex, _ table: any IndexedTable,
        _ pacer: SearchPacer
    ) {
        (self.command, self.search, self.index) = (command, search, index)
        self.cache = pacer.shard.cache
        self.budget = SearchBudget(command, pacer.shard.host.time, pacer)
        self.view = table.indexView(index, command.rows(of: index.target), at: command.nowSeconds)
        self.slice = command.rowKeySlice
    }

    package mutating func run() async throws(StorageError) -> IndexResponse {
        let answer: IndexResponse = try await answer()
        return budget.isAborted ? .tooMany : answer
    }

    private mutating func answer() async throws(StorageError) -> IndexResponse {
        guard let analyzer = index.target.analyzers?.index else { return .tooMany }
        var sources: [[any TextSegment]] = try await fileSegments() + view.texts.map { [$0] }
        var isComplete: Bool = true
        if !view.rows.isEmpty {
            let (texts, hasAllTexts): ([UnindexedText], Bool) = try await unindexedTexts(
                byteLimit: TextIndexSearch.unindexedByteLimit / analyzer.chain.tokensPerCharacter)
            // Only a statistics request can use partial data.
            if !hasAllTexts, !search.goal.isStatistics { return .notReady }
            let unindexed: MemorySegment = MemorySegment(analyzer, hasOverwrites: false)
            isComplete = await fill(unindexed, with: texts) && hasAllTexts
            sources.append([unindexed])
        }
        switch search.goal {
        case .matches: return isComplete ? try await matches(in: sources) : .notReady
        case .best(let scoring): return isComplete ? try await best(in: sources, scoring) : .notReady
        case .statistics(let terms, let tokens):
            var statistics: TextStatistics = TextStatistics(termCount: terms.count)
            statistics.isPartial = !isComplete
            let stored: [[UInt8]] = terms.map(StoredTerm.of)
            for segment in sources.joined() {
                guard !budget.isAborted else { return .tooMany }
                statistics.add(try await segment.statistics(of: stored, in: tokens))
                await budget.count(PostingListBuilder.blockCount * terms.count)
            }
            return .statistics(statistics)
        }
    }

    /// Returns, for each index file, the segments that intersect the searched partitions, in order.
    private func fileSegments() async throws(StorageError) -> [[any TextSegment]] {
        var sources: [[any TextSegment]] = []
        // The largest file comes first, since its results bound those of the others best.
        for (generation, file, tokens) in view.files.sorted(by: { $0.entries.byteCount > $1.entries.byteCount }) {
            if case .statistics = search.goal, view.borrowed.contains(generation) { continue }
            let summaries: [SegmentSummary] = try await index.summaries(of: generation, file, cache)
            sources.append(
                summaries.enumerated().filter { command.partitions.intersects($0.element.tokens) }
                    .map { FileSegment(file, $0.offset, $0.element, within: tokens, cache) })
        }
        return sources
    }

    /// Reads the unindexed texts, up to a limit. Reading is cheap compared with analyzing them.
    private mutating func unindexedTexts(byteLimit: Int) async throws(StorageError) -> (
        [UnindexedText], hasAllTexts: Bool
    ) {
        let cursor: ReadCursor = ReadCursor(sources: view.rows, isReversed: false)
        var texts: [UnindexedText] = []
        var (stepCount, byteCount, rowKeyByteCount): (Int, Int, Int) = (0, 0, 0)
        while stepCount <= command.entryLimit, byteCount <= byteLimit,
            rowKeyByteCount <= TextIndexSearch.unindexedMemoryLimit, !budget.isAborted
        {
            let step: ReadCursor.Step = try cursor.step()
            if step == .end { return (texts, true) }
            if step == .blocked { try await cursor.load() }
            if let text = try index.target.value(of: cursor, at: step),
                try !index.target.expiry(of: cursor).hasPassed(at: command.nowSeconds)
            {
                let rowKey: [UInt8] = index.target.rowKey(of: cursor)
                texts.append(([UInt8](text), rowKey))
                byteCount += text.count
                rowKeyByteCount += rowKey.count + 96
            }
            stepCount += 1
            await budget.count(128)
        }
        return (texts, false)
    }

    /// Returns false if the texts need too much memory or time.
    private mutating func fill(_ segment: MemorySegment, with texts: [UnindexedText]) async -> Bool {
        for (text, rowKey) in texts {
            guard segment.byteCount <= TextIndexSearch.unindexedMemoryLimit, !budget.isAborted else { return false }
            text.withUnsafeBytes { text in rowKey.withUnsafeBytes { segment.add(text, at: $0) } }
            await budget.count(text.count + rowKey.count)
        }
        return true
    }

    // MARK: Matching

    private mutating func matches(in sources: [[any TextSegment]]) async throws(StorageError) -> IndexResponse {
        var found: IndexMatches = IndexMatches(command)
        for segments in sources {
            for segment in segments {
                guard !budget.isAborted else { return .tooMany }
                guard try await addMatches(of: segment, to: &found) else { break }
            }
        }
        do throws(DecodingError) {
            return try found.answer()
        } catch { throw .decoding(error) }
    }

    /// Returns false if no later segment of the same file is needed.
    private mutating func addMatches(of segment: any TextSegment, to found: inout IndexMatches)
        async throws(StorageError) -> Bool
    {
        let documents: Range<Int> = try await segment.documents(in: slice)
        guard !documents.isEmpty,
            let matcher = try await SegmentMatcher.make(
                search.clauses, command.combination.rows, segment, documents, &budget)
        else { return true }
        try await segment.loadExpiries()
        var (document, needsMore): (Int, Bool) = (matcher.firstMatch(from: documents.lowerBound), true)
        while document < documents.upperBound, needsMore, !budget.isAborted {
            let end: Int = min(documents.upperBound, try await segment.loadRowKeys(from: document))
            var stepCount: Int = 32
            while document < end, needsMore {
                if !segment.expiry(of: document).hasPassed(at: command.nowSeconds) {
                    needsMore = try segment.add(document, in: slice, to: &found)
                }
                (document, stepCount) = (matcher.firstMatch(from: document + 1), stepCount + 8)
            }
            await budget.count(stepCount)
        }
        if matcher.isCorrupt { throw segment.corruption }
        return needsMore
    }

    // MARK: Ranking

    private mutating func best(in sources: [[any TextSegment]], _ scoring: BM25) async throws(StorageError)
        -> IndexResponse
    {
        let terms: [[UInt8]] = scoring.terms.map { $0.first == BM25.prefixMark ? $0 : StoredTerm.of($0) }
        var best: BestRows = BestRows(limit: max(1, command.placeLimit))
        for segments in sources {
            // The segments of a file are ranked together, so that only the row keys of its final top documents are read.
            var documents: BestDocuments = BestDocuments(limit: best.limit, threshold: best.threshold)
            for (number, segment) in segments.enumerated() {
                guard !budget.isAborted else { return .tooMany }
                guard var ranker = try await ranker(of: segment, terms, scoring, threshold: documents.threshold) else {
                    continue
                }
                if let memory = segment as? MemorySegment {
                    await rank(memory, &ranker, &best)
                } else {
                    await rank(segment, number: number, &ranker, &documents)
                }
                if ranker.isCorrupt { throw segment.corruption }
            }
            for (document, score) in documents.all.sorted(by: { $0.document < $1.document }) {
                if let rowKey = try await segments[document >> 32].rowKey(of: document & 0xFFFF_FFFF, in: slice) {
                    best.add(score, rowKey)
                }
                await budget.count(64)
            }
            best.trim()
        }
        return .ranked(best.all)
    }

    /// Returns nil if no document of the segment can match.
    private mutating func ranker(
        of segment: any TextSegment, _ terms: [[UInt8]], _ scoring: BM25, threshold: Float
    ) async throws(StorageError) -> SegmentRanker? {
        let documents: Range<Int> = try await segment.documents(in: slice)
        guard !documents.isEmpty else { return nil }
        var matcher: SegmentMatcher?
        if case let rows = command.combination.completeRows, rows != nil || !search.clauses.isEmpty {
            matcher = try await SegmentMatcher.make(search.clauses, rows, segment, documents, &budget)
            guard matcher != nil else { return nil }
        }
        var lists: [(list: RetainedBytes, weight: Double)] = []
        for (term, weight) in zip(terms, scoring.weights) {
            let list: RetainedBytes? =
                term.first == BM25.prefixMark
                ? try await segment.postings(withPrefix: Array(term.dropFirst()), in: documents, &budget)
                : try await segment.postings(of: term)
            if let list { lists.append((list, weight)) }
            await budget.count(PostingListBuilder.blockCount)
        }
        guard !lists.isEmpty else { return nil }
        try await segment.loadExpiries()
        return SegmentRanker(lists, averageLength: scoring.averageLength, matcher, documents, threshold: threshold)
    }

    /// Ranks a segment of a file. Its number becomes the upper half of each document's.
    private mutating func rank(
        _ segment: any TextSegment, number: Int, _ ranker: inout SegmentRanker, _ documents: inout BestDocuments
    ) async {
        while !ranker.isAtEnd, !budget.isAborted {
            let stepCount: Int = ranker.run { (document: Int, score: Float) -> Float in
                if segment.expiry(of: document).hasPassed(at: command.nowSeconds) { return documents.threshold }
                documents.add(number << 32 | document, score)
                return documents.threshold
            }
            await budget.count(stepCount)
        }
    }

    private mutating func rank(_ segment: MemorySegment, _ ranker: inout SegmentRanker, _ best: inout BestRows) async {
        let (slice, rows): (ClusteringSlice, RowSet?) = (self.slice, command.combination.completeRows)
        while !ranker.isAtEnd, !budget.isAborted {
            let stepCount: Int = ranker.run { (document: Int, score: Float) -> Float in
                if segment.expiry(of: document).hasPassed(at: command.nowSeconds) { return best.threshold }
                if let rows, !segment.isRow(of: document, in: rows) { return best.threshold }
                if let rowKey = segment.rowKey(of: document, in: slice) { best.add(score, rowKey) }
                return best.threshold
            }
            await budget.count(stepCount)
        }
    }
}

/// The highest-scoring distinct rows so far.
private struct BestRows {
    let limit: Int
    private(set) var all: [RankedRowKey] = []
    /// A row with exactly this score can still win by its ring position.
    private(set) var threshold: Float = 0
    private var isTrimmed: Bool = true

    init(limit: Int) {
        self.limit = limit
    }

    mutating func add(_ score: Float, _ rowKey: [UInt8]) {
        all.append(RankedRowKey(score: score, rowKey: rowKey))
        isTrimmed = false
        if all.count >= 2 * limit { trim() }
    }

    mutating func trim() {
        if isTrimmed { return }
        isTrimmed = true
        all = RankedRowKey.best(all, limit: limit)
        if all.count == limit { threshold = all[limit - 1].score }
    }
}
