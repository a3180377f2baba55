import DataModel

/// A subset of a memtable's vectors, divided into lists and quantized like those of an index file.
struct VectorCluster: Sendable {
    /// The number of vectors sampled to compute the centroids.
    private static let sampleCount: Int = 16_384

    /// The number of chunks of its batch that the cluster covers.
    let chunkCount: Int
    let lists: VectorLists
    /// For each list, its encoded groups.
    let groups: [[[UInt8]]]

    /// Yields periodically to other tasks on the event loop.
    init(_ chunks: ArraySlice<VectorBatch.Chunk>, dimension: Int, _ similarity: VectorSimilarity, seed: UInt64) async {
        let count: Int = chunks.reduce(0) { $0 + $1.rowKeys.count }
        var sample: [Float] = []
        await VectorCluster.visit(chunks, dimension, similarity, every: 1 + count / VectorCluster.sampleCount) {
            vector, _, _ in
            sample += vector
        }
        if sample.isEmpty { sample = [Float](repeating: 0, count: dimension) }
        let lists: VectorLists = await VectorLists(
            of: sample, dimension: dimension, count: VectorLists.count(of: count), seed: seed)
        var sorter: VectorSorter = VectorSorter(lists, await VectorGroup.Form.chosen(for: sample, in: lists))
        await VectorCluster.visit(chunks, dimension, similarity, every: 1) { sorter.add($0, at: $1, expiry: $2) }
        (self.chunkCount, self.lists, self.groups) = (
            chunks.count, lists, sorter.removeGroups().map { $0.map(\.value) }
        )
    }

    /// Skips invalid vectors, which no search returns.
    private static func visit(
        _ chunks: ArraySlice<VectorBatch.Chunk>, _ dimension: Int, _ similarity: VectorSimilarity, every stride: Int,
        _ consumer: ([Float], [UInt8], IndexExpiry) -> Void
    ) async {
        var number: Int = 0
        for chunk in chunks {
            for (index, rowKey) in chunk.rowKeys.enumerated() {
                number += 1
                if number % (64 * stride) == 0 { await Task.yield() }
                guard number % stride == 0 else { continue }
                let vector: [Float] = Array(chunk.numbers[(index * dimension)..<((index + 1) * dimension)])
                let squaredLength: Float = unsafe VectorMath.dotProduct(vector, vector, dimension)
                if squaredLength.isFinite, similarity != .cosine || squaredLength > 0 {
                    consumer(vector, rowKey, chunk.expiries[index])
                }
            }
        }
    }
}
