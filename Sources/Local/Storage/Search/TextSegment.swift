import DataModel
import Primitives

/// A part of a full-text index: documents numbered from 0, and a posting list for each of their terms.
protocol TextSegment: AnyObject {
    /// Whether the documents are sorted by row key, without duplicates.
    var isOrdered: Bool { get }
    /// The error to throw for a malformed posting list.
    var corruption: StorageError { get }

    /// Returns a range that includes all documents within `slice`. It is exact for an ordered segment.
    func documents(in slice: ClusteringSlice) async throws(StorageError) -> Range<Int>

    /// Returns a document's row key, or nil if the segment is unordered and the document is outside `slice`.
    func rowKey(of document: Int, in slice: ClusteringSlice) async throws(StorageError) -> [UInt8]?

    /// - Parameter term: encoded by `StoredTerm`.
    func postings(of term: [UInt8]) async throws(StorageError) -> RetainedBytes?

    /// Calls `consumer` with the posting list of each term that starts with `prefix`, unless the search is aborted.
    func forEachPostings(
        withPrefix prefix: [UInt8], _ budget: inout TextSearchBudget, _ consumer: (UnsafeRawBufferPointer) -> Int
    ) async throws(StorageError)

    func statistics(of terms: [[UInt8]], in tokens: TokenRanges) async throws(StorageError) -> TextStatistics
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
