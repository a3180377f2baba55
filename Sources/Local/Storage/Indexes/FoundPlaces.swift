import DataModel
import Primitives

/// Collects the first `limit` distinct row keys that a search finds, in ring order.
struct FoundPlaces {
    let limit: Int
    private var places: [[UInt8]] = []
    /// The exclusive upper bound for further row keys. It is set once there are more than `limit` matches.
    private var end: [UInt8]?

    init(limit: Int) {
        self.limit = limit
    }

    mutating func add(_ place: [UInt8]) {
        if let end, !ByteOrder.precedes(place, end) { return }
        places.append(place)
        if places.count > 4 * limit + 1_000 { sort() }
    }

    /// Adds a row key if it is within `slice`, and returns whether it is.
    mutating func add(_ place: [UInt8], from slice: ClusteringSlice) -> Bool {
        guard !ByteOrder.precedes(place, slice.start), ByteOrder.precedes(place, slice.end) else { return false }
        add(place)
        return true
    }

    private mutating func sort() {
        places.sort { ByteOrder.precedes($0, $1) }
        var kept: [[UInt8]] = []
        for place in places where kept.last != place {
            if kept.count == limit {
                end = place
                break
            }
            kept.append(place)
        }
        places = kept
    }

    mutating func answer() throws(DecodingError) -> IndexAnswer {
        sort()
        var found: [IndexPlace] = []
        for place in places { found.append(try IndexPlace(place.span.bytes)) }
        return .places(found, isComplete: end == nil)
    }
}
