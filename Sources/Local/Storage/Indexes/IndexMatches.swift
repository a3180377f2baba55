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

    mutating func add(_ place: [UInt8]) {
        if let end, !ByteOrder.precedes(place, end) { return }
        rowKeys.append(place)
        if rowKeys.count > 4 * limit + 1_000 { sort() }
    }

    /// Adds a row key if it is within `slice`, and returns whether it is.
    mutating func add(_ place: [UInt8], from slice: ClusteringSlice) -> Bool {
        guard !ByteOrder.precedes(place, slice.start), ByteOrder.precedes(place, slice.end) else { return false }
        add(place)
        return true
    }

    private mutating func sort() {
        rowKeys.sort { ByteOrder.precedes($0, $1) }
        var kept: [[UInt8]] = []
        for place in rowKeys where kept.last != place {
            if kept.count == limit {
                end = place
                break
            }
            kept.append(place)
        }
        rowKeys = kept
    }

    mutating func answer() throws(DecodingError) -> IndexResponse {
        sort()
        var found: [IndexedRowKey] = []
        for place in rowKeys { found.append(try IndexedRowKey(place.span.bytes)) }
        return .places(found, isComplete: end == nil)
    }
}
