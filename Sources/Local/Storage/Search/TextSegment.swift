import DataModel
import Primitives

/// A part of a full-text index: documents numbered from 0, and a posting list for each of their terms.
protocol TextSegment: AnyObject {
    /// Whether the documents are in the order of their places, and no place comes twice.
    var isOrdered: Bool { get }
    /// What to throw when a posting list is malformed.
    var corruption: StorageError { get }

    /// Documents among which are all with places in a slice. In an ordered segment there are no others.
    func documents(in slice: ClusteringSlice) async throws(StorageError) -> Range<Int>

    /// Nil for a document of an unordered segment that is outside of the slice.
    func place(of document: Int, in slice: ClusteringSlice) async throws(StorageError) -> [UInt8]?

    /// - Parameter term: as `StoredTerm` gives it.
    func postings(of term: [UInt8]) async throws(StorageError) -> HeldBytes?

    /// Calls `take` with the posting list of each term that has a prefix, unless the search gives up.
    func forEachPostings(
        withPrefix prefix: [UInt8], _ turn: inout SearchTurn, _ take: (UnsafeRawBufferPointer) -> Int
    ) async throws(StorageError)

    func statistics(of terms: [[UInt8]], in tokens: TokenRanges) async throws(StorageError) -> TextStatistics
}

/// A term as a full-text index stores it: a long one is shortened, and ends with a hash of all of it.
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

    /// What the stored forms of all terms with a prefix begin with.
    static func prefix(_ prefix: [UInt8]) -> [UInt8] { Array(prefix.prefix(keptByteCount)) }
}
