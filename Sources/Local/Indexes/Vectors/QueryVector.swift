import DataModel

/// The query vector of a nearest-neighbor search. A smaller distance means more similar.
///
/// For cosine similarity both vectors are normalized, so Euclidean distance gives the same order as the cosine.
struct QueryVector {
    let similarity: VectorSimilarity
    let numbers: [Float]

    init(_ value: [UInt8], _ similarity: VectorSimilarity) {
        self.similarity = similarity
        self.numbers = value.withUnsafeBytes { VectorMath.numbers($0, isNormal: similarity == .cosine) }
    }

    /// - Parameter other: has the same dimension, and is normalized for cosine similarity.
    @inline(__always)
    func distance(to other: UnsafeRawPointer) -> Float {
        let distance: Float = numbers.withUnsafeBufferPointer { numbers in
            guard let start = numbers.baseAddress else { return 0 }
            return similarity == .dotProduct
                ? unsafe -VectorMath.dotProduct(start, other, numbers.count)
                : unsafe VectorMath.squaredDistance(start, other, numbers.count)
        }
        return distance.isNaN ? .infinity : distance
    }

    /// Returns the distances to vectors that are stored contiguously.
    func distances(to others: [Float], where isWanted: [Bool]? = nil) -> [Float] {
        others.withUnsafeBytes { (bytes: UnsafeRawBufferPointer) -> [Float] in
            guard let start = bytes.baseAddress, !numbers.isEmpty else { return [] }
            let byteCount: Int = 4 * numbers.count
            return (0..<(bytes.count / byteCount)).map {
                isWanted?[$0] == false ? .infinity : distance(to: unsafe start + $0 * byteCount)
            }
        }
    }

    /// How much `QueryResidual` may understate a distance: its allowance plus 2.5 standard deviations of rounding.
    func quantizationError(at distance: Float, step: Float) -> Float {
        guard step > 0 else { return 0 }
        if similarity == .dotProduct {
            let squaredLength: Float = numbers.reduce(0) { $0 + $1 * $1 }
            return 1.44 * squaredLength.squareRoot() * step
        }
        let allowance: Float = Float(numbers.count) / 6 * step * step
        return allowance + 1.44 * distance.squareRoot() * step
    }

    /// Prepares the query for a list, whose vectors are stored as residuals from its centroid.
    func residual(_ centroid: [Float]) -> QueryResidual {
        QueryResidual(self, centroid)
    }
}

/// The quantized residual of a query vector from a list's centroid.
struct QueryResidual {
    private let isDotProduct: Bool
    /// The distance to the centroid.
    private let base: Float
    private let step: Float
    private let steps: [Int16]
    /// The error that rounding may add to a distance, for a step of 1. It is linear in the step for dot products, and
    /// quadratic otherwise.
    private let allowance: Float

    fileprivate init(_ query: QueryVector, _ centroid: [Float]) {
        self.isDotProduct = query.similarity == .dotProduct
        self.base = centroid.withUnsafeBytes { centroid in
            centroid.baseAddress.map { query.distance(to: $0) } ?? 0
        }
        // Each component's RMS error is step / √12. Allow for 2.5 standard deviations, or twice the mean square.
        self.allowance =
            query.similarity == .dotProduct
            ? 0.72 * query.numbers.reduce(0) { $0 + $1 * $1 }.squareRoot() : Float(query.numbers.count) / 6
        // Limit the range so that the sum of products cannot overflow.
        let most = Float(min(32_767, Int(Int32.max) / (127 * max(1, query.numbers.count))))
        (steps, step) = VectorMath.quantize(query.numbers, less: isDotProduct ? nil : centroid, most: most)
    }

    /// Appends the vectors of a quantized group whose approximate distance is at most `bound`, and returns the smallest
    /// distance of the rest. It underestimates, so that a search goes deeper where rounding obscures the order.
    ///
    /// Hot: runs over all vectors that a search examines.
    func append(_ group: VectorGroup, within bound: Float, to near: inout [(index: Int, distance: Float)]) -> Float {
        var minimum: Float = .infinity
        withUnsafeTemporaryAllocation(of: Int32.self, capacity: 256) { (buffer: UnsafeMutableBufferPointer<Int32>) in
            for first in stride(from: 0, to: group.count, by: 256) {
                guard let vectors = group.steps(first) else { return }
                let sums: UnsafeMutableBufferPointer<Int32> = .init(rebasing: buffer[..<min(256, group.count - first)])
                unsafe VectorMath.dotProducts(steps, vectors, to: sums)
                for offset in sums.indices {
                    let distance: Float = distance(unsafe sums[offset], group.scale(first &+ offset))
                    if distance > bound {
                        minimum = distance < minimum ? distance : minimum
                        continue
                    }
                    near.append(
                        (first + offset, clamped(distance)))
                }
            }
        }
        return minimum
    }

    /// Returns the approximate distance to one vector of a quantized group.
    func distance(to index: Int, of group: VectorGroup) -> Float {
        guard let vector = group.steps(index) else { return .infinity }
        return clamped(distance(unsafe VectorMath.dotProduct(steps, vector, steps.count), group.scale(index)))
    }

    @inline(__always)
    private func distance(_ sum: Int32, _ scale: (step: Float, squaredLength: Float)) -> Float {
        let product: Float = Float(sum) * step * scale.step
        return isDotProduct
            ? base - product - allowance * scale.step
            : base + scale.squaredLength - 2 * product - allowance * scale.step * scale.step
    }

    private func clamped(_ distance: Float) -> Float {
        distance.isNaN ? .infinity : isDotProduct ? distance : max(0, distance)
    }
}
