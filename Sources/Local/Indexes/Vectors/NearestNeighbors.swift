import CommitLog
import DataModel
import Primitives
import Tables
import TextAnalysis

typealias NeighborCandidate = (distance: Float, rowKey: IndexedRowKey)

/// Collects the nearest distinct row keys that a search finds.
struct NearestNeighbors {
    let limit: Int
    /// Whether the same row may be added more than once.
    let hasDuplicates: Bool
    /// Row keys outside this range are ignored.
    private let slice: ClusteringSlice
    /// Assigns a number to each row key that was accepted.
    private var rowKeys: TermTable = TermTable()
    /// For each number, its smallest distance and whether it is in `kept`.
    private var distances: [Float] = []
    private var isKept: [Bool] = []
    private var kept: [Int] = []
    /// Candidates beyond this distance are rejected.
    private(set) var bound: Float = .infinity
    /// Whether any candidate was dropped.
    var isTruncated: Bool = false

    init(limit: Int, in slice: ClusteringSlice, hasDuplicates: Bool) {
        (self.limit, self.slice, self.hasDuplicates) = (limit, slice, hasDuplicates)
    }

    var isFull: Bool { kept.count >= limit }

    var stripe: TokenStripe = .all
    var filter: RowSet?

    /// Whether a candidate at this distance would be among the nearest so far.
    @inline(__always)
    mutating func accepts(_ distance: Float) -> Bool {
        if distance < bound || !isFull { return true }
        isTruncated = true
        return false
    }

    /// Returns whether the row key is within the slice and among the nearest so far.
    @discardableResult
    mutating func add(_ distance: Float, _ rowKey: UnsafeRawBufferPointer) -> Bool {
        guard accepts(distance), stripe.contains(rowKey: rowKey), filter?.admits(rowKey) != false,
            slice.start.withUnsafeBytes({ ByteOrder.compare($0, rowKey) }) <= 0,
            slice.end.withUnsafeBytes({ ByteOrder.compare(rowKey, $0) }) < 0
        else { return false }
        let number: Int = rowKeys.add(rowKey)
        if number == distances.count {
            distances.append(distance)
            isKept.append(false)
        }
        // A row that was overwritten is added once for each of its vectors.
        distances[number] = min(distances[number], distance)
        if !isKept[number] { kept.append(number) }
        isKept[number] = true
        if kept.count >= 2 * limit { sort() }
        return true
    }

    private mutating func sort() {
        var ordered: [(distance: Float, number: Int)] = kept.map { (distances[$0], $0) }
        ordered.sort { $0.distance < $1.distance }
        kept = ordered.prefix(limit).map(\.number)
        guard ordered.count > limit else { return }
        for dropped in ordered[limit...] { isKept[dropped.number] = false }
        bound = ordered[limit - 1].distance
        isTruncated = true
    }

    /// Returns the retained candidates, nearest first.
    mutating func nearest() throws(StorageError) -> [NeighborCandidate] {
        sort()
        var found: [NeighborCandidate] = []
        do throws(DecodingError) {
            for number in kept {
                let rowKey: [UInt8] = rowKeys[number]
                found.append((distances[number], try IndexedRowKey(rowKey.span.bytes)))
            }
        } catch { throw .decoding(error) }
        return found
    }
}
