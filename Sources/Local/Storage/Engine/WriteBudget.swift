/// Accounts for the memtable memory of one shard, and determines the rate at which it accepts writes.
///
/// Hot: every write reads and updates it. It is stored inline in `ShardStore` and must hold no reference, so that an
/// access needs neither reference counting nor a dynamic exclusivity check.
struct WriteBudget {
    /// The memory of active memtables, and of memtables that are being flushed.
    private(set) var activeByteCount = 0
    private(set) var frozenByteCount = 0
    /// The write rate limit while memory is low.
    private(set) var memory: MemtableBackpressure
    /// The write rate limit while compaction is behind.
    private(set) var compactionBackpressure = CompactionBackpressure()
    /// The total size of all mutations since startup.
    private(set) var mutationByteCount = 0
    /// The value of `mutationByteCount` from which writes must ask `DiskBackpressure`.
    private var diskCheckByteCount: Int = .max
    /// The write rate limit while the disk is nearly full.
    private var diskBytesPerSecond: Double?
    /// Whether the current write has already been admitted by the backpressure queue.
    var isAdmitted = false

    init(_ memory: MemtableBackpressure) {
        self.memory = memory
    }

    @inline(__always)
    var usedByteCount: Int { activeByteCount &+ frozenByteCount }

    /// Whether writes must pass admission control, because memory or disk space is low or compaction is behind.
    @inline(__always)
    var isLimited: Bool {
        usedByteCount >= memory.throttleByteCount || mutationByteCount >= diskCheckByteCount
            || compactionBackpressure.bytesPerSecond != nil
    }

    /// Whether the active memtables have exceeded the flush threshold.
    @inline(__always)
    var needsFlush: Bool { activeByteCount > memory.flushByteCount }

    /// The admitted rate in mutation bytes per second, or nil if it is unlimited.
    var bytesPerSecond: Double? {
        let rate: Double = min(
            memory.bytesPerSecond(usedByteCount: usedByteCount) ?? .infinity,
            compactionBackpressure.bytesPerSecond ?? .infinity, diskBytesPerSecond ?? .infinity)
        return rate.isFinite ? rate : nil
    }

    var isLimitedOnlyByDisk: Bool {
        usedByteCount < memory.throttleByteCount && compactionBackpressure.bytesPerSecond == nil
    }

    mutating func limitForDisk(from mutationByteCount: Int, bytesPerSecond: Double?) {
        (diskCheckByteCount, diskBytesPerSecond) = (mutationByteCount, bytesPerSecond)
    }

    @inline(__always)
    mutating func mutationApplied(_ byteCount: Int) {
        mutationByteCount &+= byteCount
    }

    @inline(__always)
    mutating func memtableGrew(by byteCount: Int) {
        activeByteCount &+= byteCount
    }

    mutating func memtableFroze(_ byteCount: Int) {
        activeByteCount -= byteCount
        frozenByteCount += byteCount
    }

    /// Accounts for memtable growth from commit log replay, which bypasses `apply`.
    mutating func memtableReplayed(_ byteCount: Int) {
        activeByteCount += byteCount
    }

    mutating func memtableReleased(_ byteCount: Int) {
        frozenByteCount -= byteCount
    }

    /// Records the throughput of a flush.
    mutating func memtableWritten(byteCount: Int, nanoseconds: UInt64) {
        memory.memtableWritten(byteCount: byteCount, nanoseconds: nanoseconds)
    }

    /// Adapts the rate to the compaction backlog (`CompactionBackpressure.update`).
    mutating func updateCompactionBackpressure(depth: Int, writtenByteCount: Int) {
        compactionBackpressure.update(depth: depth, writtenByteCount: writtenByteCount)
    }
}
