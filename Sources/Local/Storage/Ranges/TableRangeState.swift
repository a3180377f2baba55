import DataModel

/// The range states of a table on one shard, with the token sets that hot code derives from them.
struct TableRangeState {
    /// The states in the manifest.
    var stored: RangeMap<ReplicaState> = RangeMap(.complete) {
        didSet { derive() }
    }
    /// The corrupt SSTables by generation, including those that cannot be opened and so are not live.
    var corruptSSTables: [UInt64: CorruptSSTable] = [:] {
        didSet { derive() }
    }
    /// The roles in the last assignment.
    var roles: RangeMap<RangeAssignment.Role> = RangeMap(.owner(mayStartEmpty: true))
    /// What made `stored` incomplete, if that happened in this process.
    var cause: StorageError?
    /// Counts the events after which an earlier fetch may not be enough to fill a range.
    var lossCount: Int = 0
    /// The generations of SSTables that may contain unowned partitions and have not been checked yet.
    var cleanupCandidates: Set<UInt64> = []
    /// The generations of SSTables that cleanup has not rewritten, because a snapshot would keep the original.
    var pinned: Set<UInt64> = []

    /// `stored`, with the losses of the corrupt SSTables.
    private(set) var states: RangeMap<ReplicaState> = RangeMap(.complete)
    private(set) var incomplete: TokenRanges = .none
    /// The tokens on whose rows the cluster depends.
    private(set) var needed: TokenRanges = .wholeRing
    /// The tokens that do not permit `serve`.
    private(set) var unserved: TokenRanges = .none
    /// The tokens in which all reads fail. In other incomplete ones, only those that meet a corrupt block do.
    private(set) var refused: TokenRanges = .none
    /// The tokens whose tombstones must stay, because older rows may still arrive here or elsewhere.
    private(set) var unpurgeable: TokenRanges = .none
    /// The tokens whose rows must not be deleted; nil for all.
    private(set) var owned: TokenRanges?
    /// The corrupt SSTables that cannot be opened. Their contents are unknown.
    private(set) var lostFiles: [CorruptSSTable] = []

    private mutating func derive() {
        let files: [CorruptSSTable] = corruptSSTables.values.sorted { $0.entry.generation < $1.entry.generation }
        states = stored
        for file in files { states.apply(.missedData(.lost, atSeconds: file.foundSeconds), to: file.missing) }
        incomplete = states.incomplete
        needed = stored.tokens(where: \.isNeeded)
        unserved = states.tokens(denying: .serve)
        unpurgeable = states.tokens(denying: .purgeTombstones)
        lostFiles = files.filter { !$0.isReadable }
        refused = lostFiles.reduce(stored.incomplete) { $0.union($1.missing) }
        let kept: TokenRanges = stored.tokens(denying: .deleteRows)
        owned = kept == .wholeRing ? nil : kept.union(TokenRanges([Token.minimum...Token.minimum]))
    }
}
