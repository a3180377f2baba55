import Primitives

/// The batches that one loop iteration has collected for other loops, and a pool of spare ones.
struct CrossShardOutbox {
    private var batches: [LoopParcel?] = []
    private var spareBatches: [LoopParcel] = []
    private(set) var hasBatches = false

    /// The open batch for a loop.
    @inline(__always)
    subscript(loopIndex: Int) -> LoopParcel? { loopIndex < batches.count ? batches[loopIndex] : nil }

    mutating func openBatch(for loopIndex: Int) -> LoopParcel {
        let batch: LoopParcel = spareBatches.popLast() ?? LoopParcel()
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

    mutating func dequeue(for loopIndex: Int) -> LoopParcel? { batches[loopIndex].take() }

    /// Empties a delivered batch and keeps it for reuse.
    mutating func recycle(_ batch: LoopParcel) {
        batch.entries.removeAll(keepingCapacity: batch.entries.capacity <= 1_024)
        batch.bodies.removeAll(keepingAtMost: LoopParcel.kept.byteCount)
        if spareBatches.count < LoopParcel.kept.count { spareBatches.append(batch) }
    }
}
