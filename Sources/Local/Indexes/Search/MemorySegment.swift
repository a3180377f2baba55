import CommitLog
import DataModel
import Primitives
import Tables
import TextAnalysis

/// A growing segment, either that of a memtable or one that is about to be written to a file.
///
/// It is confined to its shard's event loop. Documents are only appended, so a search can suspend while more arrive.
package final class MemorySegment: TextSegment {
    /// The memory overhead of a term, excluding its bytes and postings.
    private static let termByteCount: Int = 96

    private struct Content {
        var documents: DocumentList = DocumentList()
        var terms: TermTable = TermTable()
        var lists: [PostingListBuilder] = []
        var listsByteCount: Int = 0
    }

    private let analyzer: Analyzer
    private var content: Content = Content()
    /// The newest document for each row key hash. Nil if row keys never repeat.
    private var newest: [UInt64: Int]?
    /// Documents whose row was written again. They stay searchable, since a later write can have an older timestamp, but
    /// they do not count in the statistics.
    private var overwritten: Set<Int> = []
    /// By document, up to the last one that expires.
    private(set) var expiries: [IndexExpiry] = []

    init(_ analyzer: Analyzer, hasOverwrites: Bool) {
        self.analyzer = analyzer
        self.newest = hasOverwrites ? [:] : nil
    }

    var documents: DocumentList { content.documents }
    var documentCount: Int { content.documents.count }
    var corruption: StorageError { .decoding(.invalid(offset: 0, what: "an invalid posting list in memory")) }

    var byteCount: Int {
        content.documents.byteCount + content.terms.byteCount + content.listsByteCount
            + content.lists.count * MemorySegment.termByteCount + 32 * (newest?.count ?? 0) + 16 * overwritten.count
            + IndexExpiry.byteCount * expiries.capacity
    }

    /// Hot: once per text that is written, flushed or compacted.
    func add(_ text: UnsafeRawBufferPointer, at rowKey: UnsafeRawBufferPointer, expiry: IndexExpiry = .never) {
        guard MemorySegment.add(text, at: rowKey, analyzer, to: &content) else { return }
        if expiry != .never {
            expiries += repeatElement(.never, count: documentCount - 1 - expiries.count)
            expiries.append(expiry)
        }
        guard newest != nil else { return }
        let hash: UInt64 = Murmur3.hash(unsafe RawSpan(_unsafeBytes: rowKey)).low
        if let earlier = newest?.updateValue(documentCount - 1, forKey: hash) { overwritten.insert(earlier) }
    }

    /// Returns false for a text without terms, which is not added as a document.
    private static func add(
        _ text: UnsafeRawBufferPointer, at rowKey: UnsafeRawBufferPointer, _ analyzer: Analyzer,
        to content: inout Content
    ) -> Bool {
        let document: Int = content.documents.count
        var length: Int = 0
        analyzer.forEachToken(in: text) { (token: TextToken) in
            let term: Int =
                token.term.count <= StoredTerm.byteLimit
                ? content.terms.add(token.term)
                : StoredTerm.of([UInt8](token.term)).withUnsafeBytes { content.terms.add($0) }
            if term == content.lists.count { content.lists.append(PostingListBuilder()) }
            content.listsByteCount &+= content.lists[term].add(document, content.documents)
            length &+= 1
        }
        if length > 0 { content.documents.append(rowKey, length: length) }
        return length > 0
    }

    /// Returns the term numbers, sorted by term bytes.
    func sortedTerms() async -> [Int] {
        var sorted: [Int] = []
        for group in content.terms.groups() {
            sorted += content.terms.sorted(group)
            if group.count > 1_000 { await Task.yield() }
        }
        return sorted
    }

    func entry(_ term: Int) -> (term: [UInt8], postings: [UInt8]) {
        (content.terms[term], content.lists[term].encoded(content.documents))
    }

    // MARK: Searches

    func documents(in slice: ClusteringSlice) -> Range<Int> { 0..<documentCount }

    func rowKey(of document: Int, in slice: ClusteringSlice) -> [UInt8]? {
        content.documents.isInside(document, slice) ? content.documents.rowKey(of: document) : nil
    }

    func documents(of rows: RowSet) -> [UInt64]? { nil }

    func isRow(of document: Int, in rows: RowSet) -> Bool {
        content.documents.withRowKey(of: document) { rows.admits($0) }
    }

    func loadExpiries() {}

    func expiry(of document: Int) -> IndexExpiry { document < expiries.count ? expiries[document] : .never }

    func loadRowKeys(from document: Int) -> Int { document + 1_024 }

    func add(_ document: Int, in slice: ClusteringSlice, to found: inout IndexMatches) -> Bool {
        if content.documents.isInside(document, slice) {
            _ = content.documents.withRowKey(of: document) { found.add($0) }
        }
        return true
    }

    func postings(of term: [UInt8]) -> RetainedBytes? {
        number(of: term).map { RetainedBytes(copying: content.lists[$0].encoded(content.documents)) }
    }

    func forEachPostings(
        withPrefix prefix: [UInt8], _ budget: inout SearchBudget, _ consumer: (UnsafeRawBufferPointer) -> Int
    ) async {
        for term in 0..<content.terms.count {
            if budget.isAborted { return }
            if content.terms.withTerm(term, { $0.starts(with: prefix) }) {
                await budget.countExpansion(content.lists[term].encoded(content.documents).withUnsafeBytes(consumer))
            } else if term % 1_024 == 1_023 {
                await budget.count(1_024)
            }
        }
    }

    func statistics(of terms: [[UInt8]], in tokens: TokenRanges) async -> TextStatistics {
        var statistics: TextStatistics = TextStatistics(termCount: terms.count)
        guard overwritten.isEmpty, tokens == .all else {
            return await count(terms, in: tokens)
        }
        (statistics.documentCount, statistics.tokenCount) = (documentCount, content.documents.tokenCount)
        statistics.frequencies = terms.map { number(of: $0).map { content.lists[$0].count } ?? 0 }
        return statistics
    }

    private func count(_ terms: [[UInt8]], in tokens: TokenRanges) async -> TextStatistics {
        var statistics: TextStatistics = TextStatistics(termCount: terms.count)
        let isCounted: [Bool] = countedDocuments(in: tokens, &statistics)
        for (index, term) in terms.enumerated() {
            guard let list = postings(of: term) else { continue }
            let cursors: PostingCursors = PostingCursors([list])
            var cursor: PostingCursor = unsafe cursors.all[0]
            cursor.seek(0)
            while cursor.document < isCounted.count {
                if isCounted[cursor.document] { statistics.frequencies[index] += 1 }
                cursor.seek(cursor.document + 1)
            }
            if cursor.count > 1_000 { await Task.yield() }
            withExtendedLifetime(cursors) {}
        }
        return statistics
    }

    private func countedDocuments(in tokens: TokenRanges, _ statistics: inout TextStatistics) -> [Bool] {
        let documents: DocumentList = content.documents
        var isCounted: [Bool] = (0..<documents.count).map { tokens.contains(documents.token(of: $0)) }
        for document in overwritten { isCounted[document] = false }
        for document in isCounted.indices where isCounted[document] {
            statistics.documentCount += 1
            statistics.tokenCount += documents.length(of: document)
        }
        return isCounted
    }

    private func number(of term: [UInt8]) -> Int? { term.withUnsafeBytes { content.terms.number(of: $0) } }
}
