/// A query vector that other vectors are compared with. A smaller distance means more similar.
public struct NearVector: Sendable {
    public let similarity: VectorSimilarity
    private let numbers: [Float]
    private let squaredLength: Float
    public let byteCount: Int

    /// - Parameter value: the native protocol encoding, four bytes per element.
    /// - Returns: nil if distances are undefined: an element is not finite, or the vector is zero with cosine
    ///   similarity.
    public init?(_ value: [UInt8], _ similarity: VectorSimilarity) {
        self.similarity = similarity
        self.byteCount = value.count
        self.numbers = value.withUnsafeBytes { VectorMath.numbers($0, isNormal: false) }
        self.squaredLength = NearVector.product(numbers, numbers)
        guard squaredLength.isFinite, similarity != .cosine || squaredLength > 0 else { return nil }
    }

    private static func product(_ left: [Float], _ right: [Float]) -> Float {
        left.withUnsafeBufferPointer { left in
            right.withUnsafeBufferPointer { right in
                guard let a = left.baseAddress, let b = right.baseAddress else { return 0 }
                return unsafe VectorMath.dotProduct(a, b, min(left.count, right.count))
            }
        }
    }

    /// Returns the distance to a vector of the same dimension, or infinity if the distance is undefined.
    public func distance(to value: UnsafeRawBufferPointer) -> Float {
        guard value.count == byteCount else { return .infinity }
        let other: [Float] = VectorMath.numbers(value, isNormal: false)
        let distance: Float
        switch similarity {
        case .euclidean:
            distance = numbers.withUnsafeBufferPointer { numbers in
                other.withUnsafeBufferPointer { other in
                    guard let a = numbers.baseAddress, let b = other.baseAddress else { return 0 }
                    return unsafe VectorMath.squaredDistance(a, b, numbers.count)
                }
            }
        case .dotProduct: distance = -NearVector.product(numbers, other)
        case .cosine:
            let length: Float = NearVector.product(other, other)
            // The product of two squared lengths can exceed the range of a Float.
            let lengths: Float = Float((Double(length) * Double(squaredLength)).squareRoot())
            distance = length > 0 ? 1 - NearVector.product(numbers, other) / lengths : .infinity
        }
        return distance.isNaN ? .infinity : distance
    }

    /// Encodes a distance so that byte order matches numeric order.
    public static func order(_ distance: Float) -> [UInt8] {
        let bits: UInt32 = distance.bitPattern
        let ordered: UInt32 = bits >> 31 == 0 ? bits | 1 << 31 : ~bits
        return [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: ordered >> $0) }
    }
}
