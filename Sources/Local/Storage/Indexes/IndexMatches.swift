import DataModel
import Primitives

/// Collects the first `limit` distinct row keys that a search finds, in ring order.
struct IndexMatches {
    let limit: Int
    private var rowKeys: [[UInt8]] = []
    /// The exclusive upper bound for further row keys. It is set once there are more than `limit` matches.
    private var end: [UInt8]?

    init(limit: Int) {
        self.limit = limit
    }

    mutating func add(_ rowKey: [UInt8]) {
        if let end, !ByteOrder.precedes(rowKey, end) { return }
        rowKeys.append(rowKey)
        if rowKeys.count > 4 * limit + 1_000 { sort() }
    }

    /// Adds a row key if it is within `slice`, and returns whether it is.
    mutating func add(_ rowKey: [UInt8], from slice: ClusteringSlice) -> Bool {
        guard !ByteOrder.precedes(rowKey, slice.start), ByteOrder.precedes(rowKey, slice.end) else { return false }
        add(rowKey)
        return true
    }

    private mutating func sort() {
        rowKeys.sort { ByteOrder.precedes($0, $1) }
        var kept: [[UInt8]] = []
        for rowKey in rowKeys where kept.last != rowKey {
            if kept.count == limit {
                end = rowKey
                break
            }
            kept.append(rowKey)
        }
        rowKeys = kept
    }

    mutating func answer() throws(DecodingError) -> IndexResponse {
        sort()
        var found: [IndexedRowKey] = []
        for rowKey in rowKeys { found.append(try IndexedRowKey(rowKey.span.bytes)) }
        return .places(found, isComplete: end == nil)
    }
}
