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
    /// Sorted by descending priority, and then by age.
    var claims: [SSTableClaim] = [] {
        didSet { invalidateRequests() }
    }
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
    /// The generations that automatic compactions leave alone, because their copies would not fit.
    var keptBySnapshots: Set<UInt64> = [] {
        didSet { invalidateRequests() }
    }
    /// How often such copies were refused, and the space and the garbage of the last ones.
    var refusedCopies: (count: Int, byteCount: Int, garbageShare: Double) = (0, 0, 0)
    /// Exists while `garbagecollect` runs.
    weak var tombstones: TombstoneCache?
    /// See `CompactionContext.idleCreditByteCount`.
    private(set) var idleCreditByteCount: Int = 0
    /// For SSTables whose blocks a cleanup has copied, the generation that first had those blocks.
    private var origins: [UInt64: UInt64] = [:]
    private var barrierCount = 0

    /// Whether a barrier prevents compactions from starting.
    var isBlocked: Bool { barrierCount != 0 }

    /// The generations of SSTables that are being rewritten.
    var granted: Set<UInt64> { Set(claims.filter(\.isGranted).flatMap(\.generations)) }
    /// Also those that are about to be.
    var claimed: Set<UInt64> { Set(claims.filter(\.excludesAutomaticWork).flatMap(\.generations)) }

    func origin(of generation: UInt64) -> UInt64 { origins[generation] ?? generation }

    mutating func noteCopy(of generation: UInt64, as copies: [UInt64], live: [UInt64]) {
        let first: UInt64 = origin(of: generation)
        origins = origins.filter { live.contains($0.key) }
        for copy in copies { origins[copy] = first }
    }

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
