/// Chooses the partitions to read from the most recently written ones: `-pop read-lookback=`.
///
/// Only acknowledged writes count, so a read that finds no row is a real error. Owned by one worker's event loop.
package final class ReadLookback {
    /// The maximum number of remembered writes, at 8 bytes each.
    package static let distanceLimit: Int64 = 100_000_000

    /// The index of the operation that writes.
    let insert: Int
    /// Writes until the load ends.
    package var remainingWriteCount: Int = .max
    private let distances: ValueDistribution
    /// A ring buffer.
    private var rows: [UInt64] = []
    private var writtenCount: Int = 0

    package init(_ distances: ValueDistribution, insert: Int) {
        self.distances = distances
        self.insert = insert
    }

    func succeeded(_ operation: Int, row: UInt64) {
        guard operation == insert else { return }
        if rows.count < max(1, distances.maximum) { rows.append(row) } else { rows[writtenCount % rows.count] = row }
        writtenCount += 1
    }

    /// Returns nil before the first acknowledgement. Distance 1 is the newest row; one that is too far wraps around.
    func row(_ bits: UInt64) -> UInt64? {
        guard !rows.isEmpty else { return nil }
        let skipped: Int = Int(max(0, distances.value(bits) - 1)) % rows.count
        return rows[(writtenCount - 1 - skipped) % rows.count]
    }
}
