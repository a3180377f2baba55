import DataModel

/// The tokens of a table that a shard owns, and the SSTables that are corrupt or may hold other tokens.
struct TableRangeState {
    /// The tokens that the node owns; nil for all.
    var owned: TokenRanges?
    /// The generations of SSTables that may contain unowned partitions and have not been checked yet.
    var cleanupCandidates: Set<UInt64> = []
    /// The corrupt SSTables by generation, including those that cannot be opened and so are not live.
    var corruptSSTables: [UInt64: CorruptSSTable] = [:] {
        didSet {
            let sorted: [CorruptSSTable] = corruptSSTables.values.sorted { $0.entry.generation < $1.entry.generation }
            lostFiles = sorted.filter { !$0.isReadable }
            sstablesRejectingReads = sorted.filter { !$0.refused.isEmpty }
        }
    }
    /// The corrupt SSTables that cannot be opened. Their contents are unknown.
    private(set) var lostFiles: [CorruptSSTable] = []
    /// The corrupt SSTables that make all reads of some tokens fail.
    private(set) var sstablesRejectingReads: [CorruptSSTable] = []
}
