import DataModel
import Primitives
import Testing

@testable import Indexes
@testable import Storage

/// Vectors as files of indexes have them, beside the vectors themselves.
@Suite struct VectorGroupTests {
    private static func vector(_ random: inout SeededGenerator, _ dimension: Int, around centroid: Float) -> [Float] {
        (0..<dimension).map { _ in centroid + Float(random.below(2_001)) / 1_000 - 1 }
    }

    @Test(arguments: [VectorSimilarity.cosine, .dotProduct, .euclidean], [2, 63, 64, 384, 1_536])
    func distancesAreNearlyThoseOfTheVectors(similarity: VectorSimilarity, dimension: Int) throws {
        var random = SeededGenerator(seed: UInt64(dimension))
        let middle: [UInt8] = VectorMath.value(Self.vector(&random, dimension, around: 5))
        let centroid: [Float] = middle.withUnsafeBytes { VectorMath.numbers($0, isNormal: similarity == .cosine) }
        let value: [UInt8] = VectorMath.value(Self.vector(&random, dimension, around: 5))
        let query = QueryVector(value, similarity)
        var writer = VectorGroupWriter(VectorGroup.Form(dimension: dimension))
        var vectors: [[Float]] = []
        for number in 0..<20 {
            let vector: [UInt8] = VectorMath.value(Self.vector(&random, dimension, around: 5))
            vectors.append(vector.withUnsafeBytes { VectorMath.numbers($0, isNormal: similarity == .cosine) })
            writer.add(vectors[number], at: [UInt8](repeating: 7, count: number), from: centroid)
        }
        #expect(writer.byteCount > 0 && !writer.isEmpty)
        let bytes: [UInt8] = writer.finish(dimension: dimension)
        #expect(writer.isEmpty)
        let difference: QueryResidual = query.residual(centroid)
        let spread: Float = similarity == .cosine ? 0.01 : 0.02 * Float(dimension)
        try bytes.withUnsafeBytes { bytes in
            let group = try #require(VectorGroup(bytes))
            #expect(group.count == 20 && group.dimension == dimension)
            for (number, vector) in vectors.enumerated() {
                let exact: Float = vector.withUnsafeBytes {
                    $0.baseAddress.map { query.distance(to: $0) } ?? .infinity
                }
                let found: Float
                if group.form == .exact {
                    found = query.distance(to: try #require(group.numbers(number)))
                    #expect(found == exact)
                } else {
                    found = Self.distances(group, difference)[number]
                    #expect(abs(found - exact) <= spread, "\(found) instead of \(exact)")
                }
            }
            var rowKeys: [Int: Int] = [:]
            group.visitRowKeys([0, 3, 19]) { number, rowKey in rowKeys[number] = rowKey.count }
            #expect(rowKeys == [0: 0, 3: 3, 19: 19])
        }
        for end in [0, 4, 5, bytes.count / 2] {
            // What is cut off is no group, or lacks places.
            bytes[..<end].withUnsafeBytes { bytes in
                VectorGroup(bytes)?.visitRowKeys(Array(0..<20)) { _, rowKey in #expect(rowKey.allSatisfy { $0 == 7 }) }
            }
        }
    }

    private static func distances(_ group: VectorGroup, _ difference: QueryResidual) -> [Float] {
        var near: [(index: Int, distance: Float)] = []
        _ = difference.append(group, within: .infinity, to: &near)
        return near.map(\.distance)
    }

    @Test(arguments: [1, 16, 70, 128]) func productsOfManyVectorsEqualThoseOfEach(dimension: Int) {
        var random = SeededGenerator(seed: 2)
        let left = (0..<dimension).map { _ in Int16(random.below(60_001) - 30_000) }
        let right = (0..<(19 * dimension)).map { _ in Int8(random.below(255) - 127) }
        var products = [Int32](repeating: 0, count: 19)
        products.withUnsafeMutableBufferPointer { VectorMath.dotProducts(left, right, to: $0) }
        let expected = (0..<19).map {
            zip(left, right[($0 * dimension)...]).reduce(0) { $0 + Int32($1.0) * Int32($1.1) }
        }
        #expect(products == expected)
    }

    @Test func closeNeighboursFarFromTheCentroidKeepTheirOrder() throws {
        var random = SeededGenerator(seed: 1)
        let far: [Float] = Self.vector(&random, 384, around: 0).map { $0 * 10 }
        let centroid = [Float](repeating: 0, count: 384)
        let vectors: [[Float]] = (0..<20).map { _ in zip(far, Self.vector(&random, 384, around: 0)).map { $0 + $1 / 8 }
        }
        var writer = VectorGroupWriter(.quantized)
        for vector in vectors { writer.add(vector, at: [], from: centroid) }
        try writer.finish(dimension: 384).withUnsafeBytes { bytes in
            let group = try #require(VectorGroup(bytes))
            for own in vectors.indices {
                let difference = QueryVector(VectorMath.value(vectors[own]), .euclidean).residual(centroid)
                let distances = Self.distances(group, difference)
                #expect(distances.min() == distances[own])
            }
        }
    }
}
