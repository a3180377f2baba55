import CommitLog
import DataModel
import Primitives
import Tables

/// A part of a full-text index: documents numbered from 0, and a posting list for each of their terms.
protocol TextSegment: AnyObject {
    /// The error to throw for a malformed posting list.
    var corruption: StorageError { get }

    /// Returns a range that includes all documents within `slice`. It is exact for an ordered segment.
    func documents(in slice: ClusteringSlice) async throws(StorageError) -> Range<Int>

    /// Returns a document's row key, or nil if the segment is unordered and the document is outside `slice`.
    func rowKey(of document: Int, in slice: ClusteringSlice) async throws(StorageError) -> [UInt8]?

    /// Returns the documents of a set's rows, or nil if the caller must test the row key of each document.
    func documents(of rows: RowSet) async throws(StorageError) -> [UInt64]?

    /// Prepares the segment for `expiry`.
    func loadExpiries() async throws(StorageError)

    func expiry(of document: Int) -> IndexExpiry

    /// Prepares some documents for `add`, and returns the one after the last.
    func loadRowKeys(from document: Int) async throws(StorageError) -> Int

    /// Adds a document's row if it is within `slice`. Returns false if no later document is needed.
    func add(_ document: Int, in slice: ClusteringSlice, to found: inout IndexMatches) throws(StorageError) -> Bool

    /// - Parameter term: encoded by `StoredTerm`.
    func postings(of term: [UInt8]) async throws(StorageError) -> RetainedBytes?

    /// Calls `consumer` with the posting list of each term that starts with `prefix`, unless the search is aborted.
    func forEachPostings(
        withPrefix prefix: [UInt8], _ budget: inout SearchBudget, _ consumer: (UnsafeRawBufferPointer) -> Int
    ) async throws(StorageError)

    func statistics(of terms: [[UInt8]], in tokens: TokenRanges) async throws(StorageError) -> TextStatistics
}

extension TextSegment {
    /// Merges the posting lists of all terms with a prefix, and sums their frequencies.
    func postings(withPrefix prefix: [UInt8], in documents: Range<Int>, _ budget: inout SearchBudget)
        async throws(StorageError) -> RetainedBytes?
    {
        var frequencies: [UInt32] = [UInt32](repeating: 0, count: documents.upperBound)
        var (lengths, isCorrupt): ([UInt32], Bool) = (frequencies, false)
        try await forEachPostings(withPrefix: StoredTerm.prefix(prefix), &budget) { list in
            PostingCursor.forEachPosting(of: list, in: documents, &isCorrupt) { cursor in
                frequencies[cursor.document] &+= UInt32(truncatingIfNeeded: cursor.frequency)
                lengths[cursor.document] = UInt32(truncatingIfNeeded: cursor.length)
            }
        }
        if isCorrupt { throw corruption }
        let all: DocumentList = DocumentList(lengths: lengths)
        var merged: PostingListBuilder = PostingListBuilder()
        for document in documents where frequencies[document] > 0 {
            _ = merged.add(document, all, frequency: UInt64(frequencies[document]))
        }
        return merged.count == 0 ? nil : RetainedBytes(copying: merged.encoded(all))
    }
}

/// The stored encoding of a full-text term. A long term is truncated and ends with a hash of the entire term.
enum StoredTerm {
    static let byteLimit: Int = 255
    private static let keptByteCount: Int = byteLimit - 15

    static func of(_ term: [UInt8]) -> [UInt8] {
        guard term.count > byteLimit else { return term }
        let hash: (low: UInt64, high: UInt64) = Murmur3.hash(term.span.bytes)
        var stored: [UInt8] = Array(term.prefix(keptByteCount))
        stored.appendLittleEndian(hash.low)
        stored.appendLittleEndian(hash.high)
        return stored
    }

    /// Returns the common stored prefix of all terms that start with `prefix`.
    static func prefix(_ prefix: [UInt8]) -> [UInt8] { Array(prefix.prefix(keptByteCount)) }
}
