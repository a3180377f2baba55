/// The compactions of one table on one shard: those that run, those that are due, and what prevents others.
///
/// Changing the strategy or the SSTables that it may select invalidates the cached requests.
struct CompactionState {
    /// Whether automatic compaction is enabled (`nodetool disableautocompaction`).
    var isAutoCompactionEnabled = true
    /// The cached compaction requests, or nil if they must be recomputed.
    var cachedRequests: [CompactionRequest]?
    private(set) var strategy: any CompactionStrategy = UnifiedStrategy()
    private(set) var active: [ActiveCompaction] = []
    /// The generations of SSTables that are being compacted or are about to be.
    private(set) var claimed: Set<UInt64> = []
    /// The generations of SSTables that are excluded from compaction while a corrupt one is healed.
    private(set) var held: Set<UInt64> = []
    /// The error that kept the last compaction from starting or finishing, or nil if it succeeded.
    private(set) var failure: StorageError?
    /// The result of the last survey.
    var garbage: GarbageEstimate? {
        didSet { invalidateRequests() }
    }
    var remainders: Remainders.State = Remainders.State() {
        didSet { invalidateRequests() }
    }
    /// Lets requested compactions run one after another. Two would otherwise keep yielding the table's lock to each other, and no
    /// automatic compaction could start.
    let commandLock: CompactionLock = CompactionLock {}
    /// Exists while `garbagecollect` runs.
    weak var tombstones: TombstoneCache?
    /// The claimed SSTables that are no backlog: throttling writes would not shorten their long compaction.
    private(set) var settled: Set<UInt64> = []
    /// See `CompactionContext.idleCreditByteCount`.
    private(set) var idleCreditByteCount: Int = 0
    private var barrierCount = 0

    /// Whether a barrier prevents compactions from starting.
    var isBlocked: Bool { barrierCount != 0 }

    mutating func addBarrier() { barrierCount += 1 }
    mutating func removeBarrier() { barrierCount -= 1 }

    mutating func invalidateRequests() { cachedRequests = nil }

    mutating func addIdleCredit(_ byteCount: Int) {
        idleCreditByteCount += byteCount
        invalidateRequests()
    }

    func hasSurveyed(_ generations: [UInt64]) -> Bool { garbage?.generations == generations.sorted() }

    mutating func setStrategy(_ strategy: any CompactionStrategy) {
        self.strategy = strategy
        invalidateRequests()
    }

    /// Prevents SSTables from being selected for another compaction.
    mutating func claim(_ generations: [UInt64], settled: [UInt64] = []) {
        self.settled.formUnion(settled)
        claimed.formUnion(generations)
        invalidateRequests()
    }

    mutating func unclaim(_ generations: [UInt64]) {
        claimed.subtract(generations)
        settled.subtract(generations)
        invalidateRequests()
    }

    /// Excludes SSTables from all compactions until they are released.
    mutating func hold(_ generations: [UInt64]) {
        held.formUnion(generations)
        invalidateRequests()
    }

    mutating func release(_ generations: Set<UInt64>) {
        held.subtract(generations)
        invalidateRequests()
    }

    mutating func begin(_ compaction: ActiveCompaction) { active.append(compaction) }
    mutating func end(_ compaction: ActiveCompaction) { active.removeAll { $0 === compaction } }

    mutating func recordFailure(_ error: StorageError) {
        failure = error
        invalidateRequests()
    }

    mutating func clearFailure() { failure = nil }
}
