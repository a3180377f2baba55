import DataModel
import Environment

/// The in-memory vectors of an index, in write order. Overwritten vectors remain, because queries check every matching
/// row.
package struct VectorBatch {
    /// Contiguously stored vectors. An append during a search copies at most one chunk.
    struct Chunk {
        fileprivate(set) var numbers: [Float] = []
        fileprivate(set) var rowKeys: [[UInt8]] = []
        fileprivate(set) var expiries: [IndexExpiry] = []
    }

    private static var chunkNumberCount: Int { internalLimit(64 << 10, small: 8) }
    /// Fewer vectors than this are searched by brute force.
    private static var clusteredCount: Int { internalLimit(2_048, small: 4) }

    private(set) var chunks: [Chunk] = []
    /// Clusters that cover the leading chunks, largest first.
    private(set) var clusters: [VectorCluster] = []
    private(set) var dimension = 0
    private(set) var byteCount = 0

    /// The chunks that no cluster covers.
    var unclustered: ArraySlice<Chunk> { chunks.dropFirst(clusters.reduce(0) { $0 + $1.chunkCount }) }

    /// The chunks to combine into a new cluster: the full unclustered ones, and those of clusters that are no larger. A
    /// vector is thus reclustered only when its cluster doubles in size.
    var chunksToCluster: ArraySlice<Chunk>? {
        let full: ArraySlice<Chunk> = unclustered.dropLast()
        // Groups store the dimension in 16 bits.
        guard full.count * (full.first?.rowKeys.count ?? 0) >= VectorBatch.clusteredCount, dimension <= Int(UInt16.max)
        else { return nil }
        var start: Int = full.startIndex
        for cluster in clusters.reversed() {
            guard cluster.chunkCount <= full.endIndex - start else { break }
            start -= cluster.chunkCount
        }
        return chunks[start..<full.endIndex]
    }

    /// Replaces the clusters that cover the chunks from `start` onward.
    mutating func use(_ cluster: VectorCluster, from start: Int) {
        while unclustered.startIndex > start { clusters.removeLast() }
        if unclustered.startIndex == start, start + cluster.chunkCount <= chunks.count { clusters.append(cluster) }
    }

    /// - Parameter isNormal: whether to normalize the vector.
    mutating func add(_ value: UnsafeRawBufferPointer, isNormal: Bool, at rowKey: [UInt8], expiry: IndexExpiry) {
        if dimension == 0 { dimension = value.count / 4 }
        guard value.count == dimension * 4, dimension > 0 else { return }
        if chunks.last.map({ $0.numbers.count + dimension > VectorBatch.chunkNumberCount }) ?? true {
            chunks.append(Chunk())
        }
        let last: Int = chunks.count - 1
        VectorMath.append(value, isNormal: isNormal, to: &chunks[last].numbers)
        chunks[last].rowKeys.append(rowKey)
        chunks[last].expiries.append(expiry)
        // The value counts twice to allow for spare capacity and a cluster.
        byteCount += 2 * value.count + rowKey.count + 64
    }
}
