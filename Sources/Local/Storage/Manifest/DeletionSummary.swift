/// What the tombstones of an SSTable can shadow. The manifest keeps it, so that it is known when the SSTable is lost.
package struct DeletionSummary: Equatable, Sendable {
    /// No tombstone shadows anything with a greater timestamp.
    package var maxTimestamp: Int64
    /// When the oldest tombstone was created or the first cell expires, in seconds; `.max` if there is neither.
    package var firstDeletionSeconds: Int64

    package static let none = DeletionSummary(maxTimestamp: .min, firstDeletionSeconds: .max)
    /// Assumes the worst.
    package static let unknown = DeletionSummary(maxTimestamp: .max, firstDeletionSeconds: .min)

    package init(maxTimestamp: Int64, firstDeletionSeconds: Int64) {
        self.maxTimestamp = maxTimestamp
        self.firstDeletionSeconds = firstDeletionSeconds
    }

    init(_ statistics: SSTableStatistics) {
        guard statistics.tombstoneCount > 0 else {
            self = .none
            return
        }
        self.init(maxTimestamp: statistics.maxTimestamp, firstDeletionSeconds: statistics.minLocalDeletionSeconds)
    }

    /// Includes the tombstones that later writes have replaced in the memtable.
    init(_ statistics: MemtableStatistics) {
        let first: Int64 = statistics.minimumDeletionSeconds
        self.init(maxTimestamp: first == .max ? .min : statistics.maximumTimestamp, firstDeletionSeconds: first)
    }

    /// The summary if it comes from the statistics of SSTables, and `none` if it is an assumption.
    var measured: DeletionSummary { self == .unknown ? .none : self }

    func merged(with other: DeletionSummary) -> DeletionSummary {
        DeletionSummary(
            maxTimestamp: max(maxTimestamp, other.maxTimestamp),
            firstDeletionSeconds: min(firstDeletionSeconds, other.firstDeletionSeconds))
    }
}
