import DataModel
import Primitives

typealias NearPlace = (distance: Float, place: IndexPlace)

/// The nearest of the places that a search comes to, each once.
struct NearestPlaces {
    let limit: Int
    /// Whether a row may come more than once.
    let hasDoubles: Bool
    /// Others are not wanted.
    private let slice: ClusteringSlice
    /// Numbers all places that were wanted when they came.
    private var places: TermTable = TermTable()
    /// For each number, its least distance, and whether it is in `kept`.
    private var distances: [Float] = []
    private var isKept: [Bool] = []
    private var kept: [Int] = []
    /// What is farther is not wanted any more.
    private(set) var bound: Float = .infinity
    /// Whether something was left out.
    var isCut: Bool = false

    init(limit: Int, in slice: ClusteringSlice, hasDoubles: Bool) {
        (self.limit, self.slice, self.hasDoubles) = (limit, slice, hasDoubles)
    }

    var isFull: Bool { kept.count >= limit }

    /// Whether a place at this distance would be among the nearest so far.
    @inline(__always)
    mutating func wants(_ distance: Float) -> Bool {
        if distance < bound || !isFull { return true }
        isCut = true
        return false
    }

    /// Whether the place is wanted, and one of the nearest so far.
    @discardableResult
    mutating func add(_ distance: Float, _ place: UnsafeRawBufferPointer) -> Bool {
        guard wants(distance), slice.start.withUnsafeBytes({ ByteOrder.compare($0, place) }) <= 0,
            slice.end.withUnsafeBytes({ ByteOrder.compare(place, $0) }) < 0
        else { return false }
        let number: Int = places.add(place)
        if number == distances.count {
            distances.append(distance)
            isKept.append(false)
        }
        // A row that was written several times comes with each of its vectors.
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
        isCut = true
    }

    /// All that were kept, the nearest first.
    mutating func nearest() throws(StorageError) -> [NearPlace] {
        sort()
        var found: [NearPlace] = []
        do throws(DecodingError) {
            for number in kept {
                let place: [UInt8] = places[number]
                found.append((distances[number], try IndexPlace(place.span.bytes)))
            }
        } catch { throw .decoding(error) }
        return found
    }
}
