import Primitives

/// The batches that one loop iteration has collected for other loops, and a pool of spare ones.
struct CrossShardOutbox {
    private var batches: [CrossShardBatch?] = []
    private var spareBatches: [CrossShardBatch] = []
    private(set) var hasBatches = false

    /// The open batch for a loop.
    @inline(__always)
    subscript(loopIndex: Int) -> CrossShardBatch? { loopIndex < batches.count ? batches[loopIndex] : nil }

    mutating func openBatch(for loopIndex: Int) -> CrossShardBatch {
        let batch: CrossShardBatch = spareBatches.popLast() ?? CrossShardBatch()
        while batches.count <= loopIndex { batches.append(nil) }
        batches[loopIndex] = batch
        hasBatches = true
        return batch
    }

    /// Returns the loop indices to call `dequeue` for.
    mutating func beginSending() -> Range<Int> {
        hasBatches = false
        return batches.indices
    }

    mutating func dequeue(for loopIndex: Int) -> CrossShardBatch? { batches[loopIndex].take() }

    /// Empties a delivered batch and keeps it for reuse.
    mutating func recycle(_ batch: CrossShardBatch) {
        batch.entries.removeAll(keepingCapacity: batch.entries.capacity <= 1_024)
        batch.bodies.removeAll(keepingAtMost: CrossShardBatch.kept.byteCount)
        if spareBatches.count < CrossShardBatch.kept.count { spareBatches.append(batch) }
    }
}
