import DataModel
import Environment
import Primitives

/// Keeps the writes of one shard above the floor of the disk.
///
/// A write does not ask the ledger. The shard gets its share of the writable space as a credit, and renews it in the
/// background when half of it is spent, after each flush, and whenever the pressure changes.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
final class DiskBackpressure: @unchecked Sendable {
    /// Below this share, flushes would consist mostly of metadata.
    private static let leastShareByteCount: Int = 128 << 10
    /// System tables take writes on a full disk while they are smaller than this, because a node needs them to start and to
    /// truncate a table.
    private static let systemTableByteLimit: Int = 4 << 20
    private static let deletionFlushNanoseconds: UInt64 = 30_000_000_000

    private unowned let shard: ShardStore
    private var pressure: DiskBalance.Pressure = .none
    private var refusal: StorageError?
    /// Whether writes wait at the floor for a compaction.
    private var isPaused: Bool = false
    /// These three are values of `WriteBudget.mutationByteCount`.
    private var (renewalByteCount, creditEndByteCount, flushedByteCount): (Int, Int, Int) = (.max, .max, 0)
    /// Whether the shard has taken only deletions at some time since its last flush. They are flushed before the polling ends.
    private var mayHoldDeletions: Bool = false
    private var lastFlushNanoseconds: UInt64 = 0
    private var isRenewing: Bool = false
    private var timer: (any LoopTimer)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Obtains the first credit, before any write. If the disk cannot tell, the first renewal tries again and reports it.
    func start() async {
        if let balance = try? await shard.ledger.measure() { adopt(balance) }
    }

    /// Follows the pressure from now on. A renewal can start compactions.
    func startObserving() {
        shard.ledger.observePressure { [loop = shard.loop, weak anchor = shard.anchor] in
            guard let anchor else { return }
            loop.execute { anchor.shard.maintenance.disk.requestRenewal() }
        }
        requestRenewal()
    }

    /// - Throws: `.outOfSpace` below the floor, and `.overloaded` while the credit is being renewed.
    func admit(_ mutation: RawSpan, to table: TableStore) throws(StorageError) {
        #if PLANTS
        if InjectedBug.isEnabled(.writesTakeFloor) { return }
        #endif
        guard shard.budget.mutationByteCount >= renewalByteCount || refusal != nil else { return }
        if isExempt(table) { return }
        if isPaused, ShardStore.onlyDeletes(mutation) { return }
        if let refusal, pressure == .full || !ShardStore.onlyDeletes(mutation) { throw refusal }
        guard shard.budget.mutationByteCount >= renewalByteCount else { return }
        if !isRenewing, timer == nil, shard.maintenance.flusher.flushFailure == nil { requestRenewal() }
        guard shard.budget.mutationByteCount >= creditEndByteCount else { return }
        guard let failure = shard.maintenance.flusher.flushFailure else { throw .overloaded }
        shard.health.setWriteRejection(.shard(shard.index), failure)
        throw failure
    }

    func isExempt(_ table: TableStore) -> Bool {
        let keyspace: String = table.definition.keyspace
        // A suspect may be the only trace of a refused view update. Their number is bounded.
        if keyspace == "system", table.definition.name == "view_suspects" { return true }
        return (keyspace == "system" || keyspace.hasPrefix("system_"))
            && table.memtables.reduce(table.sstableByteCount) { $0 + $1.byteCount }
                < DiskBackpressure.systemTableByteLimit
    }

    func requestRenewal() {
        guard !shard.isClosed, shard.hasLog else { return }
        isRenewing = true
        shard.maintenance.tasks.start("check the disk space", on: shard.loop) { [self, shard] in
            if !shard.isClosed { await renew() }
            isRenewing = false
        }
    }

    private func renew() async {
        let flusher: MemtableFlusher = shard.maintenance.flusher
        do throws(StorageError) {
            var balance: DiskBalance = try await measure()
            if needsFlush(at: balance) {
                adopt(balance)
                lastFlushNanoseconds = shard.time.monotonicNanoseconds
                let written: Int = shard.budget.mutationByteCount
                // The flusher reports a failure, and requests a renewal once its retry has succeeded.
                guard (try? await flusher.flushAll()) != nil else { return }
                (flushedByteCount, mayHoldDeletions) = (written, false)
                balance = try await measure()
            }
            adopt(balance)
            shard.maintenance.scheduler.noteBalance(balance)
        } catch {
            // A disk that cannot report its space is no reason to stop writes. If it fails them, the flush says so.
            if !shard.isClosed { shard.health.report(.spaceIsUnknown(path: shard.ledger.directory, error)) }
            creditEndByteCount = .max
            renewalByteCount = shard.budget.mutationByteCount + DiskBackpressure.leastShareByteCount
            if refusal == nil { shard.budget.limitForDisk(from: renewalByteCount, bytesPerSecond: nil) }
            scheduleRenewal()
        }
    }

    /// If writes are limited or the memtables may not fit, this warns and evicts automatic snapshots.
    private func measure() async throws(StorageError) -> DiskBalance {
        let balance: DiskBalance = try await shard.settledBalance(needing: 1, of: \.writableByteCount)
        guard balance.pressure != .none || balance.writableByteCount < shard.options.memtableByteCount,
            shard.ledger.takeEvictionTurn()
        else { return balance }
        shard.health.report(.spaceIsLow(path: shard.ledger.directory, freeByteCount: balance.freeByteCount))
        await shard.backups.reclaimDiskSpace(
            for: balance.floorByteCount + (balance.pressure == .slowed ? balance.throttledByteCount : 0))
        return try await shard.ledger.measure()
    }

    /// Memtables take their disk space only later, and may take much less than their size. Deletions free space only once they
    /// are flushed.
    private func needsFlush(at balance: DiskBalance) -> Bool {
        guard balance.pressure != .full, shard.maintenance.flusher.flushFailure == nil else { return false }
        return unflushedByteCount >= share(of: balance) / 2
            || mayHoldDeletions && balance.pressure == .none
            || balance.pressure == .onlyDeletions && unflushedByteCount > 0
                && shard.time.monotonicNanoseconds - lastFlushNanoseconds >= DiskBackpressure.deletionFlushNanoseconds
    }

    /// At most this much is in the memtables, as measured by mutations and by memory.
    private var unflushedByteCount: Int {
        min(shard.budget.usedByteCount, shard.budget.mutationByteCount - flushedByteCount)
    }

    private func share(of balance: DiskBalance) -> Int {
        let byteCount: Int = max(balance.writableByteCount, balance.floorByteCount / 32)
        return max(DiskBackpressure.leastShareByteCount, byteCount / shard.slices.count)
    }

    private func adopt(_ balance: DiskBalance) {
        pressure = balance.pressure
        if pressure == .onlyDeletions { mayHoldDeletions = true }
        isPaused = pressure == .slowed && balance.writableByteCount <= 0
        let credit: Int = isPaused ? 0 : max(0, share(of: balance) - unflushedByteCount)
        renewalByteCount = shard.budget.mutationByteCount + credit / 2
        creditEndByteCount = shard.budget.mutationByteCount + credit
        refusal =
            !pressure.refusesWrites
            ? nil
            : .outOfSpace(
                "\(shard.ledger.directory): the last \(balance.freeByteCount) bytes are kept for compaction; "
                    + "clear snapshots, delete data or add space")
        shard.health.setWriteRejection(.disk(shard.index), refusal)
        // The share lasts for as long as compaction takes to write a quarter of the disk, within limits.
        let compactionRate: Int = shard.throttle.bytesPerSecond
        let seconds: Int = compactionRate > 0 ? min(600, balance.diskByteCount / 4 / compactionRate) : 0
        shard.budget.limitForDisk(
            from: pressure == .none ? renewalByteCount : 0,
            bytesPerSecond: pressure == .slowed ? Double(max(credit, share(of: balance) / 2) / max(2, seconds)) : nil)
        scheduleRenewal()
    }

    /// Nothing announces that an operator has freed space, so the disk is polled while writes are limited.
    private func scheduleRenewal() {
        guard pressure != .none, timer == nil, !shard.isClosed else { return }
        timer = shard.schedule(after: .milliseconds(pressure == .slowed ? 250 : 1_000)) { shard in
            shard.maintenance.disk.timer = nil
            shard.maintenance.disk.requestRenewal()
        }
    }
}
