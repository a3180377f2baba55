import DataModel
import Primitives

/// The inverted lists of a vector index, each with a centroid. A search probes the lists with the nearest centroids.
///
/// Centroids are computed by two-level k-means: first groups, then lists within each group. Assigning a vector to one
/// of n lists thus takes about 2√n comparisons. Only outliers are compared with all centroids.
struct VectorLists: Sendable {
    /// Up to this many vectors form a single list.
    static let smallestCount = 2_000
    /// The approximate minimum size of a list. Scanning this many vectors is cheaper than locating another list.
    private static let minimumListSize = 300
    private static let rounds = 6
    /// The number of points processed between yields.
    private static let pointsPerYield = 64
    /// The number of points sampled per list to estimate the typical distance to a centroid.
    private static let measuredCount: Int = 16

    let dimension: Int
    /// The centroids, stored contiguously.
    private(set) var centroids: [Float] = []
    /// The median magnitude of the centroids.
    private(set) var medianLength: Float = 0
    private var groupCentroids: [Float] = []
    private var groups: [Range<Int>] = []
    /// A vector farther than this from all centroids of its nearest groups is an outlier.
    private var outlierDistance: Float = .infinity

    var count: Int { dimension == 0 ? 0 : centroids.count / dimension }

    func centroid(_ list: Int) -> [Float] { Array(centroids[(list * dimension)..<((list + 1) * dimension)]) }

    /// The number of lists to use for `vectorCount` vectors.
    static func count(of vectorCount: Int) -> Int {
        vectorCount <= smallestCount ? 1 : min(vectorCount / minimumListSize, Int(Double(vectorCount).squareRoot()))
    }

    /// Restores the lists from stored centroids.
    init(dimension: Int, centroids: [Float]) {
        self.dimension = dimension
        self.centroids = centroids
        measureCentroids()
    }

    /// Computes centroids from a sample of contiguously stored vectors.
    init(of sample: [Float], dimension: Int, count: Int, seed: UInt64) async {
        self.dimension = dimension
        let points = Array(0..<(sample.count / max(1, dimension)))
        let listCount: Int = max(1, min(count, points.count / 8))
        var generator = SeededGenerator(seed: seed)
        let groupCount: Int = max(1, Int(Double(listCount).squareRoot()))
        let top = await VectorLists.cluster(sample, points, dimension, groupCount, &generator)
        var distances: [Float] = []
        for members in top.members where !members.isEmpty {
            let share: Int = max(1, listCount * members.count / max(1, points.count))
            let lists = await VectorLists.cluster(sample, members, dimension, share, &generator)
            let start: Int = self.count
            for (index, points) in lists.members.enumerated() where !points.isEmpty {
                let centroid: [Float] = Array(lists.centroids[(index * dimension)..<((index + 1) * dimension)])
                centroids += centroid
                distances += points.prefix(VectorLists.measuredCount).map { (point: Int) -> Float in
                    let vector: [Float] = Array(sample[(point * dimension)..<((point + 1) * dimension)])
                    return unsafe VectorMath.squaredDistance(vector, centroid, dimension)
                }
            }
            groups.append(start..<self.count)
            groupCentroids += VectorLists.mean(sample, members, dimension)
        }
        measureCentroids()
        distances = distances.filter(\.isFinite).sorted()
        guard !distances.isEmpty else { return }
        outlierDistance = max(1.25 * distances[distances.count / 2], distances[distances.count * 9 / 10])
    }

    private mutating func measureCentroids() {
        let lengths: [Float] = (0..<count).map { VectorLists.length(of: centroid($0)) }.filter(\.isFinite).sorted()
        if !lengths.isEmpty { medianLength = lengths[lengths.count / 2] }
    }

    static func length(of vector: [Float]) -> Float {
        unsafe VectorMath.dotProduct(vector, vector, vector.count).squareRoot()
    }

    // MARK: Assignment

    /// Returns the index of the list that a vector belongs to.
    func list(of vector: UnsafePointer<Float>) -> Int {
        if count <= 1 { return 0 }
        return centroids.withUnsafeBufferPointer { centroids in
            groupCentroids.withUnsafeBufferPointer { groupCentroids in
                // The nearest list may be in the second nearest group.
                var (first, second): ((Float, Int), (Float, Int)) = ((.infinity, 0), (.infinity, 0))
                for group in groups.indices {
                    guard let centroid = groupCentroids.baseAddress else { break }
                    let distance: Float = unsafe VectorMath.squaredDistance(
                        vector, centroid + group * dimension, dimension)
                    if distance < first.0 {
                        (second, first) = (first, (distance, group))
                    } else if distance < second.0 {
                        second = (distance, group)
                    }
                }
                var (best, nearest): (Float, Int) = (.infinity, 0)
                func compare(_ lists: Range<Int>) {
                    for list in lists {
                        guard let centroid = centroids.baseAddress else { break }
                        let distance: Float = unsafe VectorMath.squaredDistance(
                            vector, centroid + list * dimension, dimension)
                        if distance < best { (best, nearest) = (distance, list) }
                    }
                }
                compare(groups[first.1])
                compare(groups[second.1])
                // The groups are a poor guide for an outlier, and a search would not look for it in them.
                if best > outlierDistance { compare(0..<count) }
                return nearest
            }
        }
    }

    // MARK: Clustering

    private static func mean(_ sample: [Float], _ points: [Int], _ dimension: Int) -> [Float] {
        var sum = [Float](repeating: 0, count: dimension)
        for point in points {
            for index in 0..<dimension { sum[index] += sample[point * dimension + index] }
        }
        return sum.map { $0 / Float(max(1, points.count)) }
    }

    private static func cluster(
        _ sample: [Float], _ points: [Int], _ dimension: Int, _ count: Int, _ generator: inout SeededGenerator
    ) async -> (centroids: [Float], members: [[Int]]) {
        var centroids: [Float] = []
        for _ in 0..<count {
            let point: Int = points[Int(generator.next() % UInt64(points.count))]
            centroids += sample[(point * dimension)..<((point + 1) * dimension)]
        }
        var members: [[Int]] = []
        for _ in 0..<rounds {
            members = Array(repeating: [], count: count)
            for (index, point) in points.enumerated() {
                members[nearest(sample, point, centroids, dimension, count)].append(point)
                if index % pointsPerYield == 0 { await Task.yield() }
            }
            for (index, clusterPoints) in members.enumerated() where !clusterPoints.isEmpty {
                centroids.replaceSubrange(
                    (index * dimension)..<((index + 1) * dimension), with: mean(sample, clusterPoints, dimension))
                await Task.yield()
            }
        }
        return (centroids, members)
    }

    private static func nearest(
        _ sample: [Float], _ point: Int, _ centroids: [Float], _ dimension: Int, _ count: Int
    ) -> Int {
        sample.withUnsafeBufferPointer { sample in
            centroids.withUnsafeBufferPointer { centroids in
                guard let start = sample.baseAddress, let centroid = centroids.baseAddress else { return 0 }
                let vector: UnsafePointer<Float> = unsafe start + point * dimension
                var (best, nearest): (Float, Int) = (.infinity, 0)
                for index in 0..<count {
                    let distance: Float = unsafe VectorMath.squaredDistance(
                        vector, centroid + index * dimension, dimension)
                    if distance < best { (best, nearest) = (distance, index) }
                }
                return nearest
            }
        }
    }
}
