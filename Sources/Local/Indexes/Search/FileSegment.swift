import CommitLog
import DataModel
import Primitives
import Tables

/// Reads one segment of an index file through the block cache, for one search.
final class FileSegment: TextSegment {
    /// The number of documents before a row key, and their total number of text tokens.
    private typealias Boundary = (document: Int, tokenCount: Int)

    let summary: SegmentSummary
    private let file: SSTable
    private let segmentNumber: Int
    /// The tokens still served by the table's SSTable. Compaction has moved the others, which are counted in its
    /// output.
    private let visible: ClosedRange<Token>
    private let cache: BlockCache
    private var chunkTable: RetainedBytes?
    private var expiries: RetainedBytes?
    private var lastChunk: (number: Int, chunk: RetainedBytes)?

    init(
        _ file: SSTable, _ segmentNumber: Int, _ summary: SegmentSummary, within visible: ClosedRange<Token>,
        _ cache: BlockCache
    ) {
        (self.file, self.segmentNumber, self.summary, self.visible, self.cache) = (
            file, segmentNumber, summary, visible, cache
        )
    }

    var corruption: StorageError { FileSegment.corruption(of: file) }

    private static func corruption(of file: SSTable) -> StorageError {
        .damaged(file: file.path, offset: 0, reason: "a segment of a full-text index is malformed")
    }

    static func summaries(of file: SSTable, _ cache: BlockCache) async throws(StorageError) -> [SegmentSummary] {
        guard let value = try await value(TextEntries.summariesKey, TextEntries.onlyRow, of: file, cache) else {
            throw corruption(of: file)
        }
        defer { withExtendedLifetime(value) {} }
        var summaries: [SegmentSummary] = []
        for offset in stride(from: 0, to: value.bytes.count, by: SegmentSummary.byteCount) {
            guard let summary = SegmentSummary(value.bytes, at: offset),
                summaries.count < TextEntries.maximumSegmentCount
            else { throw corruption(of: file) }
            summaries.append(summary)
        }
        return summaries
    }

    static func value(
        _ key: [UInt8], _ row: [UInt8], of file: SSTable, _ cache: BlockCache
    ) async throws(StorageError) -> RetainedBytes? {
        let token: Token = IndexTerms.token(of: key)
        guard file.mightContain(token, cache) else { return nil }
        var lookup: RowLookup = RowLookup()
        let outcome: RowLookup.Outcome = try key.span.bytes.withUnsafeBytes { (key) throws(StorageError) in
            try row.span.bytes.withUnsafeBytes { (row) throws(StorageError) in
                try file.find(token: token, key: key, clustering: row, cache: cache, into: &lookup)
            }
        }
        if outcome != .blocked {
            guard let block = lookup.rowBlock else { return nil }
            return RetainedBytes(try IndexValue.value(of: lookup.row, in: file), owner: block)
        }
        let cursor: SSTableCursor = file.makeCursor(
            ReadCommand(
                partitions: .one(token: token, key: key), slices: [ClusteringSlice(start: row, end: row + [0])]),
            cache: cache)
        var isInPartition: Bool = false
        while true {
            switch isInPartition ? try cursor.nextRow() : try cursor.nextPartition() {
            case .end: return nil
            case .blocked: try await cursor.load()
            case .ready where isInPartition:
                return RetainedBytes(try IndexValue.value(of: cursor.row, in: file), owner: cursor)
            case .ready: isInPartition = true
            }
        }
    }

    // MARK: Terms

    func postings(of term: [UInt8]) async throws(StorageError) -> RetainedBytes? {
        guard !term.isEmpty else { return nil }
        return try await FileSegment.value(TextEntries.key(segmentNumber, term), TextEntries.onlyRow, of: file, cache)
    }

    func forEachPostings(
        withPrefix prefix: [UInt8], _ budget: inout SearchBudget, _ consumer: (UnsafeRawBufferPointer) -> Int
    ) async throws(StorageError) {
        // No term is empty or longer than this.
        let last: [UInt8] = prefix + repeatElement(0xFF, count: StoredTerm.byteLimit + 2)
        let terms: IndexTerms = .range(
            start: TextEntries.key(segmentNumber, prefix.isEmpty ? [0] : prefix),
            end: TextEntries.key(segmentNumber, last))
        let cursor: ReadCursor = ReadCursor(
            sources: [file.makeCursor(ReadCommand(partitions: terms.partitions), cache: cache)], isReversed: false)
        while !budget.isAborted {
            switch try cursor.step() {
            case .end: return
            case .blocked: try await cursor.load()
            case .partition: break
            case .row: await budget.countExpansion(consumer(try IndexValue.value(of: cursor.row, in: file)))
            }
        }
    }

    func statistics(of terms: [[UInt8]], in tokens: TokenRanges) async throws(StorageError) -> TextStatistics {
        var statistics: TextStatistics = TextStatistics(termCount: terms.count)
        var ranges: [Range<Int>] = []
        for run in tokens.clamped(to: summary.tokens).clamped(to: visible).runs {
            let start: Boundary =
                run.lowerBound == summary.tokens.lowerBound
                ? (0, 0) : try await boundary(IndexedRowKey.bound(.before(run.lowerBound)))
            let end: Boundary = try await boundary(IndexedRowKey.bound(.after(run.upperBound)))
            guard start.document < end.document else { continue }
            ranges.append(start.document..<end.document)
            statistics.documentCount += end.document - start.document
            statistics.tokenCount &+= end.tokenCount &- start.tokenCount
        }
        for (index, term) in terms.enumerated() where !ranges.isEmpty {
            guard let list = try await postings(of: term) else { continue }
            statistics.frequencies[index] = try count(list, in: ranges)
        }
        return statistics
    }

    private func count(_ list: RetainedBytes, in ranges: [Range<Int>]) throws(StorageError) -> Int {
        if ranges == [0..<summary.documentCount] {
            let count: Int = withExtendedLifetime(list) { PostingCursor.count(of: list.bytes) }
            guard count > 0, count <= summary.documentCount else { throw corruption }
            return count
        }
        let cursors: PostingCursors = PostingCursors([list])
        var count: Int = 0
        for range in ranges {
            unsafe cursors.all[0].seek(range.lowerBound)
            count -= unsafe cursors.all[0].rank
            unsafe cursors.all[0].seek(range.upperBound)
            count += unsafe cursors.all[0].rank
        }
        if cursors.isCorrupt { throw corruption }
        return count
    }

    // MARK: Documents

    func documents(in slice: ClusteringSlice) async throws(StorageError) -> Range<Int> {
        let start: Int = try await boundary(slice.start).document
        return start..<max(start, try await boundary(slice.end).document)
    }

    func rowKey(of document: Int, in slice: ClusteringSlice) async throws(StorageError) -> [UInt8]? {
        try await entry(of: document).rowKey
    }

    func documents(of rows: RowSet) async throws(StorageError) -> [UInt64]? {
        var documents: [UInt64] = []
        guard
            try await RowLocator(file: file, key: TextEntries.key(segmentNumber), cache: cache).locate(
                rows, &documents),
            documents.allSatisfy({ $0 < summary.documentCount })
        else { throw corruption }
        return documents
    }

    func loadExpiries() async throws(StorageError) {
        expiries = try await FileSegment.value(TextEntries.key(segmentNumber), TextEntries.expiriesRow, of: file, cache)
    }

    func expiry(of document: Int) -> IndexExpiry {
        guard let bytes = expiries?.bytes, document < bytes.count / IndexExpiry.byteCount else { return .never }
        return IndexExpiry(rawValue: bytes.littleEndian32(at: document * IndexExpiry.byteCount))
    }

    func loadRowKeys(from document: Int) async throws(StorageError) -> Int {
        _ = try await loadChunk(document / summary.documentsPerChunk)
        return (document / summary.documentsPerChunk + 1) * summary.documentsPerChunk
    }

    func add(_ document: Int, in slice: ClusteringSlice, to found: inout IndexMatches) throws(StorageError) -> Bool {
        guard let chunk = lastChunk?.chunk.bytes else { throw corruption }
        return found.add(try entry(of: document, in: chunk).rowKey)
    }

    func decodedRowKey(of document: Int) async throws(StorageError) -> IndexedRowKey {
        let bytes: [UInt8] = try await entry(of: document).rowKey
        do throws(DecodingError) {
            return try IndexedRowKey(bytes.span.bytes)
        } catch { throw corruption }
    }

    private func boundary(_ rowKey: [UInt8]) async throws(StorageError) -> Boundary {
        guard let bound = RowKeyBound(rowKey), bound.ordinal <= summary.tokens.upperBound.ordinal else {
            return (summary.documentCount, summary.tokenCount)
        }
        if bound.ordinal < summary.tokens.lowerBound.ordinal { return (0, 0) }
        let table: RetainedBytes = try await loadChunkTable()
        defer { withExtendedLifetime(table) {} }
        // Find the last chunk that starts before the row key, or the first chunk.
        var (low, high): (Int, Int) = (0, table.bytes.count / TextEntries.chunkEntryByteCount - 1)
        while low < high {
            let middle: Int = (low + high + 1) / 2
            let ordinal: UInt64 = table.bytes.littleEndian64(at: middle * TextEntries.chunkEntryByteCount)
            var isBefore: Bool = ordinal < bound.ordinal
            if ordinal == bound.ordinal {
                isBefore = ByteOrder.precedes(try await entry(of: middle * summary.documentsPerChunk).rowKey, rowKey)
            }
            if isBefore { low = middle } else { high = middle - 1 }
        }
        let before: UInt64 = table.bytes.littleEndian64(at: low * TextEntries.chunkEntryByteCount + 8)
        var found: Boundary = (low * summary.documentsPerChunk, Int(truncatingIfNeeded: before))
        let chunk: RetainedBytes = try await loadChunk(low)
        defer { withExtendedLifetime(chunk) {} }
        while found.document < min(summary.documentCount, (low + 1) * summary.documentsPerChunk) {
            let entry: (rowKey: UnsafeRawBufferPointer, length: Int) = try entry(of: found.document, in: chunk.bytes)
            guard rowKey.withUnsafeBytes({ ByteOrder.compare(entry.rowKey, $0) < 0 }) else { break }
            found = (found.document + 1, found.tokenCount &+ entry.length)
        }
        return found
    }

    private func entry(of document: Int) async throws(StorageError) -> (rowKey: [UInt8], length: Int) {
        let chunk: RetainedBytes = try await loadChunk(document / summary.documentsPerChunk)
        defer { withExtendedLifetime(chunk) {} }
        let entry: (rowKey: UnsafeRawBufferPointer, length: Int) = try entry(of: document, in: chunk.bytes)
        return ([UInt8](entry.rowKey), entry.length)
    }

    private func entry(
        of document: Int, in chunk: UnsafeRawBufferPointer
    ) throws(StorageError) -> (rowKey: UnsafeRawBufferPointer, length: Int) {
        let index: Int = document % summary.documentsPerChunk
        let rowKeysOffset: Int = 8 * min(summary.documentsPerChunk, summary.documentCount - (document - index))
        guard 8 * index < rowKeysOffset, rowKeysOffset <= chunk.count else { throw corruption }
        let start: Int = rowKeysOffset + (index == 0 ? 0 : Int(chunk.littleEndian32(at: 8 * index - 4)))
        let end: Int = rowKeysOffset + Int(chunk.littleEndian32(at: 8 * index + 4))
        guard start <= end, end <= chunk.count else { throw corruption }
        return (UnsafeRawBufferPointer(rebasing: chunk[start..<end]), Int(chunk.littleEndian32(at: 8 * index)))
    }

    private func loadChunkTable() async throws(StorageError) -> RetainedBytes {
        if let chunkTable { return chunkTable }
        let chunkCount: Int = (summary.documentCount + summary.documentsPerChunk - 1) / summary.documentsPerChunk
        guard
            let table = try await FileSegment.value(
                TextEntries.key(segmentNumber), TextEntries.onlyRow, of: file, cache),
            table.bytes.count == chunkCount * TextEntries.chunkEntryByteCount
        else { throw corruption }
        chunkTable = table
        return table
    }

    private func loadChunk(_ chunkNumber: Int) async throws(StorageError) -> RetainedBytes {
        if let lastChunk, lastChunk.number == chunkNumber { return lastChunk.chunk }
        guard
            let chunk = try await FileSegment.value(
                TextEntries.key(segmentNumber), TextEntries.chunkRow(chunkNumber), of: file, cache)
        else { throw corruption }
        lastChunk = (chunkNumber, chunk)
        return chunk
    }
}
