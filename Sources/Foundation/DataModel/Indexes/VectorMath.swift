internal import CVectors
internal import Primitives

/// Arithmetic on vectors in memory.
package enum VectorMath {
    /// Returns the squared distance between two vectors. `right` may be unaligned.
    ///
    /// Hot: once for each centroid that a vector is compared with.
    @inline(__always)
    package static func squaredDistance(
        _ left: UnsafePointer<Float>, _ right: UnsafeRawPointer, _ count: Int
    ) -> Float {
        unsafe martlet_squared_distance(left, right, count)
    }

    @inline(__always)
    package static func dotProduct(_ left: UnsafePointer<Float>, _ right: UnsafeRawPointer, _ count: Int) -> Float {
        unsafe martlet_dot_product(left, right, count)
    }

    /// Returns the dot product of vectors quantized to 16 and 8 bits (`VectorGroup`).
    ///
    /// Hot: once for each vector that a search visits.
    @inline(__always)
    package static func dotProduct(_ left: UnsafePointer<Int16>, _ right: UnsafePointer<Int8>, _ count: Int) -> Int32 {
        unsafe martlet_dot_product_of_bytes(left, right, count)
    }

    /// Computes the dot products of `left` with `products.count` consecutive vectors at `right`.
    package static func dotProducts(
        _ left: [Int16], _ right: UnsafePointer<Int8>, to products: UnsafeMutableBufferPointer<Int32>
    ) {
        unsafe martlet_dot_products_of_bytes(products.baseAddress, left, right, left.count, products.count)
    }

    /// Quantizes `left - right` so that the largest element is `most` steps, and also returns the step size.
    ///
    /// - Parameter right: nil for the zero vector.
    package static func quantize(_ left: [Float], less right: [Float]?, most: Float) -> (steps: [Int16], step: Float) {
        var step: Float = 0
        let steps = [Int16](unsafeUninitializedCapacity: left.count) { steps, count in
            count = left.count
            guard let start = steps.baseAddress else { return }
            if let right {
                require(right.count == left.count, "vectors of one size are compared")
                step = unsafe martlet_steps_of_difference(start, left, right, left.count, most)
            } else {
                step = unsafe martlet_steps_of_difference(start, left, nil, left.count, most)
            }
        }
        return (steps, step)
    }

    /// Decodes a vector in native protocol encoding and appends it, scaled to unit length if `isNormal`.
    package static func append(_ value: UnsafeRawBufferPointer, isNormal: Bool, to numbers: inout [Float]) {
        let start: Int = numbers.count
        let count: Int = value.count / 4
        guard count > 0, let base = value.baseAddress else { return }
        numbers.append(contentsOf: repeatElement(0, count: count))
        numbers.withUnsafeMutableBufferPointer { numbers in
            guard let vector = numbers.baseAddress.map({ unsafe $0 + start }) else { return }
            unsafe martlet_numbers_of_value(vector, base, count)
            guard isNormal else { return }
            let length: Float = unsafe martlet_dot_product(vector, vector, count).squareRoot()
            guard length > 0, length.isFinite else { return }
            for index in 0..<count { unsafe vector[index] /= length }
        }
    }

    /// Decodes a vector in native protocol encoding, scaled to unit length if `isNormal`.
    package static func numbers(_ value: UnsafeRawBufferPointer, isNormal: Bool) -> [Float] {
        var numbers: [Float] = []
        append(value, isNormal: isNormal, to: &numbers)
        return numbers
    }

    /// Encodes a vector in native protocol encoding.
    package static func value(_ numbers: some Sequence<Float>) -> [UInt8] {
        numbers.flatMap { number in
            let bits: UInt32 = number.bitPattern
            return [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: bits >> $0) }
        }
    }
}
