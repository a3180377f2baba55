import DataModel
import Environment

/// The vectors that an index has in memory, in the order in which they were written. One that was replaced stays: whoever
/// finds a row looks at it.
struct VectorBatch {
    /// Vectors that lie side by side. A search that goes on while one is added holds up to one chunk apart.
    struct Chunk {
        fileprivate(set) var numbers: [Float] = []
        fileprivate(set) var places: [[UInt8]] = []
    }

    private static var chunkNumberCount: Int { internalLimit(64 << 10, small: 8) }
    /// Fewer vectors than this are compared one by one.
    private static var clusteredCount: Int { internalLimit(2_048, small: 4) }

    private(set) var chunks: [Chunk] = []
    /// They stand for the first chunks, the largest first.
    private(set) var clusters: [VectorCluster] = []
    private(set) var dimension = 0
    private(set) var byteCount = 0

    /// The chunks that no cluster stands for.
    var unclustered: ArraySlice<Chunk> { chunks.dropFirst(clusters.reduce(0) { $0 + $1.chunkCount }) }

    /// The chunks that are worth a new cluster: the full ones without one, and those of clusters that are not larger. So a vector
    /// is clustered again only when its cluster doubles.
    var chunksToCluster: ArraySlice<Chunk>? {
        let full: ArraySlice<Chunk> = unclustered.dropLast()
        // Groups count dimensions in 16 bits.
        guard full.count * (full.first?.places.count ?? 0) >= VectorBatch.clusteredCount, dimension <= Int(UInt16.max)
        else { return nil }
        var start: Int = full.startIndex
        for cluster in clusters.reversed() {
            guard cluster.chunkCount <= full.endIndex - start else { break }
            start -= cluster.chunkCount
        }
        return chunks[start..<full.endIndex]
    }

    /// Replaces the clusters from the chunk `start` on.
    mutating func use(_ cluster: VectorCluster, from start: Int) {
        while unclustered.startIndex > start { clusters.removeLast() }
        if unclustered.startIndex == start, start + cluster.chunkCount <= chunks.count { clusters.append(cluster) }
    }

    /// - Parameter isNormal: whether vectors get the length 1.
    mutating func add(_ value: UnsafeRawBufferPointer, isNormal: Bool, at place: [UInt8]) {
        if dimension == 0 { dimension = value.count / 4 }
        guard value.count == dimension * 4, dimension > 0 else { return }
        if chunks.last.map({ $0.numbers.count + dimension > VectorBatch.chunkNumberCount }) ?? true {
            chunks.append(Chunk())
        }
        let last: Int = chunks.count - 1
        VectorMath.append(value, isNormal: isNormal, to: &chunks[last].numbers)
        chunks[last].places.append(place)
        // The second half is for spare capacity and for a cluster.
        byteCount += 2 * value.count + place.count + 64
    }
}
