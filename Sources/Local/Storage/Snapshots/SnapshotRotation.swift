/// Predicts how much the node writes until a table's next snapshot, from what it wrote between the last two. A pure value.
///
/// Its arguments are readings of `DiskLedger.flushedByteCount`.
struct SnapshotRotation {
    private var flushedByteCountAtSnapshot: Int?
    private var intervalByteCount: Int?

    var isKnown: Bool { intervalByteCount != nil }

    /// - Parameter leastByteCount: a snapshot after fewer writes is an extra one, and says nothing about the schedule.
    mutating func noteSnapshot(flushedByteCount: Int, leastByteCount: Int) {
        if let last = flushedByteCountAtSnapshot {
            guard flushedByteCount - last > leastByteCount else { return }
            intervalByteCount = flushedByteCount - last
        }
        flushedByteCountAtSnapshot = flushedByteCount
    }

    /// Returns the bytes still to come, with a margin of a quarter. Nil if no rotation was seen, or the next one is overdue.
    func expectedByteCount(flushedByteCount: Int) -> Int? {
        guard let last = flushedByteCountAtSnapshot, let intervalByteCount,
            flushedByteCount - last <= 2 * intervalByteCount
        else { return nil }
        return max(0, intervalByteCount / 4 * 5 - (flushedByteCount - last))
    }
}
