public import DataModel
package import Environment
public import Primitives

/// The storage of one shard: its tables, its part of the commit log, and the entry points for writes and reads.
///
///     apply ─▶ commit log ─▶ memtable ─▶ (budget, age, command) ─▶ frozen ─▶ SSTable ─▶ manifest ─▶ log released
///                                                                              └────▶ compaction ─▶ manifest
///
/// Components do the rest: `WriteBudget` and `Backpressure` limit writes, `ShardDirectory` owns the manifest and the
/// files, `ShardBackups` links them, and `ShardMaintenance` runs the background work.
///
/// `Sendable` is unchecked because all state is used only on the shard's event loop. The engine runs its `async` work
/// there (`LoopCall`, `Background`), and callers of `apply`, `table` and the reads are already on that loop. `index`
/// and `loop` are immutable.
public final class ShardStore: @unchecked Sendable {
    public let index: Int
    package let loop: any Loop
    package let host: Host
    /// The host's time source, cached because each access through `host` would retain an object that all shards share.
    let time: any TimeSource
    let options: StorageOptions
    /// Nil only while the engine opens. The old commit log is replayed and flushed before the new one exists.
    private var attachedLog: CommitLogShard?
    package let cache: BlockCache
    package let loader: BlockLoader
    package let reads: ReadScheduler
    /// Counts requests by partition. Non-nil only while sampling is requested.
    var sampler: PartitionSampler?
    var recentRequests: RecentRequests = RecentRequests()
    /// Set while continuous archiving is on.
    package var observer: (any ShardObserver)?

    /// Scratch buffers for single-row reads.
    var rows = RowScratch()
    /// The newest partition or range deletion that covered the row of the last single-row read, whether or not any of
    /// the row survived. It must be applied to other replicas' versions of the row.
    public internal(set) var lastShadow: Deletion = .none
    /// The number of SSTables that the last single-row read consulted.
    var lastFileCount = 0
    /// The highest commit log position of the data that the last single-row read found.
    public internal(set) var lastReadPosition: LogPosition = .start
    /// The shard has the partitions that are in both this range and this stripe.
    let tokens: ClosedRange<Token>
    package let stripe: TokenStripe
    package let slices: ShardSlices
    /// The same in all shards.
    package let ledger: DiskLedger
    let sharedFiles: SharedSSTables
    private(set) var tables: [UUID: TableStore] = [:]
    /// Caches the last two table lookups, because hashing an ID costs about 5% of a replica write. Paxos, batches and views
    /// alternate between two tables.
    private var lastTableID: UUID?
    private var lastTable: TableStore?
    private var formerTableID: UUID?
    private var formerTable: TableStore?
    /// The IDs of all tables, ascending.
    private(set) var tableIDs: [UUID] = []

    /// Limits the combined compaction output rate of all shards.
    var throttle: ByteThrottle { rates.compaction }
    /// Limits the combined hashing rate of all shards.
    package var hashThrottle: ByteThrottle { rates.hashes }
    let rates: BackgroundRates
    /// This shard's memory for compaction and index builds.
    package var backgroundByteCount: Int { options.backgroundByteCount / slices.count }
    /// Set by the anchor itself.
    weak var anchor: ShardAnchor?
    package private(set) var isClosed = false
    /// Receives background failures that no request would report.
    let health: StorageHealth

    /// Inline, because every write uses it.
    var budget: WriteBudget
    /// Queues the writes that exceed the budget.
    package private(set) lazy var backpressure: Backpressure = Backpressure(self)
    let directory: ShardDirectory
    let backups: ShardBackups
    private(set) lazy var maintenance: ShardMaintenance = ShardMaintenance(self)

    /// The limits and files shared by all shards.
    struct Throttles {
        let rates: BackgroundRates
        let reads: ReadScheduler
        let ledger: DiskLedger
        let sharedFiles: SharedSSTables = SharedSSTables()

        init(_ options: StorageOptions, _ host: Host) {
            reads = ReadScheduler(byteLimit: options.readByteCount, host: host)
            rates = BackgroundRates(options, host.time)
            ledger = DiskLedger(directory: options.dataDirectory, disk: host.disk, time: host.time)
        }
    }

    init(
        index: Int, host: Host, options: StorageOptions, folder: String, manifest: ShardManifest, slices: ShardSlices,
        throttles: Throttles, health: StorageHealth
    ) {
        self.health = health
        self.index = index
        self.loop = host.loops[index]
        self.host = host
        self.time = host.time
        self.options = options
        self.rates = throttles.rates
        self.ledger = throttles.ledger
        self.sharedFiles = throttles.sharedFiles
        self.slices = slices
        self.tokens = slices.tokens(of: index)
        self.stripe = slices.stripe(of: index)
        self.cache = BlockCache(byteLimit: options.blockCacheByteCount / slices.count)
        self.loader = BlockLoader(cache: cache, host: host, loop: loop)
        self.reads = throttles.reads
        self.budget = WriteBudget(
            MemtableBackpressure(
                limitByteCount: max(1 << 20, options.memtableByteCount / slices.count),
                flushThreshold: options.flushThreshold))
        self.directory = ShardDirectory(
            folder: folder, manifest: manifest, tokens: tokens, stripe: stripe, options: options, cache: cache,
            ledger: ledger, host: host, loop: loop)
        self.backups = ShardBackups(shard: index, host: host, options: options, health: health)
        directory.savedHashes = { [unowned self] in
            mustBeOnLoop()
            return maintenance.hashSaver.hashSave
        }
    }

    /// The shard's part of the commit log.
    public var log: CommitLogShard {
        guard let attachedLog else { preconditionFailure("a shard has its log once the engine is open") }
        return attachedLog
    }

    /// Whether recovery from earlier commit logs is complete. Until then, only replay and flushes may change files.
    var isOpen: Bool { attachedLog != nil && !keepsReplayed }

    /// Whether the new commit log is attached. It is not while an earlier one is being replayed.
    var hasLog: Bool { attachedLog != nil }

    /// Whether an earlier process's commit log is still needed because the replayed data could not be flushed. Flushes
    /// then record no position. Compaction is suspended, because a replay could resurrect purged data.
    var keepsReplayed = false

    /// The last commit log position, or `.start` while there is no commit log.
    var lastLogged: LogPosition { attachedLog?.lastPosition ?? .start }

    /// Whether the result of the last single-row read may be returned, because it is as durable as an acknowledged
    /// write.
    ///
    /// Hot: once per single-row read.
    public var isLastReadDurable: Bool { isDurable(lastReadPosition) }

    /// Whether the write at a commit log position may be acknowledged and returned by reads.
    public func isDurable(_ position: LogPosition) -> Bool {
        guard let attachedLog else { return true }
        return position <= attachedLog.acknowledgeable
    }

    /// Whether the last single-row read found data that the commit log will never make durable, because it has failed.
    public var isLastReadNeverDurable: Bool { !isLastReadDurable && log.failure != nil }

    /// Asserts, in debug builds and the simulator, that the caller is on the shard's event loop. The check is off while
    /// the engine opens, when one task owns all shards.
    @inline(__always)
    func mustBeOnLoop(file: StaticString = #fileID, line: UInt = #line) {
        expensively { if attachedLog != nil { loop.mustBeCurrent(file: file, line: line) } }
    }

    func attach(_ log: CommitLogShard) {
        attachedLog = log
    }

    /// Notifies the commit log that a table is flushed up to `position`.
    func logFlushed(_ table: UUID, upTo position: LogPosition) {
        attachedLog?.markFlushed(table, upTo: position)
    }

    package func hasTokens(in ranges: TokenRanges) -> Bool {
        ranges.clamped(to: tokens).runs.contains(where: stripe.intersects)
    }

    /// Returns the store of a table, or nil if the table is unknown.
    public func table(_ id: UUID) -> TableStore? {
        mustBeOnLoop()
        if lastTableID != id { lookUpTable(id) }
        return lastTable
    }

    @inline(never)
    private func lookUpTable(_ id: UUID) {
        swap(&lastTableID, &formerTableID)
        swap(&lastTable, &formerTable)
        if lastTableID != id { (lastTableID, lastTable) = (id, tables[id]) }
    }

    /// Prefetches for a partition that will be written or read a few requests later. Hot.
    public func prefetch(_ token: Token, in id: UUID) {
        table(id)?.memtable?.prefetch(token)
    }

    // MARK: Writes

    /// Called when a table has gained rows that were not applied as mutations.
    package var onFilesAdded: ((TableStore) -> Void)?

    /// Logs a mutation and applies it, which makes it visible to reads. The write may be acknowledged, and reads may
    /// return it, once `log.acknowledgeable` has reached the returned position.
    ///
    /// Hot: once per write.
    ///
    /// - Throws: `.overloaded` if the write must wait for admission; the flush error if memory cannot be freed;
    ///   `.outOfSpace`; `.tooLarge`; `.decoding`; `.closed` for a dropped table; or the commit log's error. The mutation is
    ///   then not applied.
    public func apply(_ mutation: RawSpan, to table: TableStore) throws(StorageError) -> LogPosition {
        mustBeOnLoop()
        if budget.isLimited { try admit(mutation, to: table, byteCount: mutation.byteCount) }
        if isClosed || table.isDropped { throw .closed }
        let number: Int = table.counters.writeCount &+ 1
        if RecentRequests.includes(number) { sampleWrite(table.id, mutation) }
        let weight: UInt64 = TableMeters.weight(of: number)
        if weight != 0 || sampler != nil { return try applySampled(mutation, to: table, weight) }
        return try logAndApply(mutation, into: table)
    }

    /// Logs mutations of this shard's tokens as one record and applies them atomically. Reads and replay see all of
    /// them or none, except in tables that are not logged. The cluster must be writing format 5.
    ///
    /// - Throws: the same errors as `apply`. No mutation is applied in that case.
    package func apply(together writes: [(mutation: [UInt8], table: TableStore)]) throws(StorageError) -> LogPosition {
        mustBeOnLoop()
        require(directory.manifestFormat >= .records, "a record has several mutations only from formats 5 on")
        let byteCount: Int = writes.reduce(0) { $0 + $1.mutation.count }
        if budget.isLimited, let first = writes.first {
            try admit(first.mutation.span.bytes, to: first.table, byteCount: byteCount)
        }
        if isClosed || writes.contains(where: { $0.table.isDropped }) { throw .closed }
        do throws(DecodingError) {
            for (mutation, table) in writes {
                table.memtable?.prefetch(mutation: mutation.span.bytes)
                try MutationReader.validate(mutation.span.bytes)
            }
        } catch { throw .decoding(error) }
        let isMeasured: Bool =
            sampler != nil || writes.contains { TableMeters.weight(of: $0.table.counters.writeCount &+ 1) != 0 }
        let start: UInt64 = isMeasured ? host.time.monotonicNanoseconds : 0
        var group = ByteWriter(capacity: byteCount + 4 * writes.count)
        for (mutation, table) in writes where table.isLogged { MutationGroup.append(mutation.span.bytes, to: &group) }
        let position: LogPosition = group.isEmpty ? .start : try log.append(group: group.span)
        // Defer the flush check: a flush in between would mark the record as flushed before all of it is in memtables.
        var addedByteCount = 0
        defer { memoryGrew(by: addedByteCount) }
        for (mutation, table) in writes {
            let memtable: Memtable = table.memtable ?? table.makeMemtable()
            let before: Int = memtable.byteCount
            try store(mutation.span.bytes, at: position, in: memtable, of: table)
            addedByteCount += memtable.byteCount - before
            if RecentRequests.includes(table.counters.writeCount) { sampleWrite(table.id, mutation.span.bytes) }
            if isMeasured {
                record(mutation.span.bytes, in: table, TableMeters.weight(of: table.counters.writeCount), since: start)
            }
        }
        return position
    }

    /// Runs a write attempt. `hasTurn` specifies whether the backpressure queue has already admitted the write.
    package func attempt<Value, Failure>(
        hasTurn: Bool, _ write: () throws(Failure) -> Value
    ) throws(Failure) -> Value {
        budget.isAdmitted = hasTurn
        defer { budget.isAdmitted = false }
        return try write()
    }

    /// Admission control while writes are limited. If flushes are failing, the write is rejected with the flush error.
    ///
    /// - Parameter byteCount: includes the mutations that are derived from this one.
    @inline(never)
    private func admit(_ mutation: RawSpan, to table: TableStore, byteCount: Int) throws(StorageError) {
        try maintenance.disk.admit(mutation, to: table)
        if budget.usedByteCount >= budget.memory.throttleByteCount {
            // A flush in progress will free memory, so more small SSTables would not help.
            if maintenance.flusher.flushQueue.isEmpty || budget.usedByteCount >= budget.memory.limitByteCount {
                flushLargest()
            }
            if let flushFailure = maintenance.flusher.flushFailure {
                health.setWriteRejection(.shard(index), flushFailure)
                throw flushFailure
            }
            if budget.usedByteCount >= budget.memory.limitByteCount { throw .overloaded }
        }
        guard !budget.isAdmitted, let bytesPerSecond = budget.bytesPerSecond else { return }
        if budget.isLimitedOnlyByDisk, maintenance.disk.isExempt(table) { return }
        guard backpressure.admits(byteCount, bytesPerSecond: bytesPerSecond) else { throw .overloaded }
    }

    /// Applies a sampled write, which represents `weight` writes in the statistics.
    @inline(never)
    private func applySampled(
        _ mutation: RawSpan, to table: TableStore, _ weight: UInt64
    ) throws(StorageError) -> LogPosition {
        let start: UInt64 = host.time.monotonicNanoseconds
        let position: LogPosition = try logAndApply(mutation, into: table)
        record(mutation, in: table, weight, since: start)
        return position
    }

    private func record(_ mutation: RawSpan, in table: TableStore, _ weight: UInt64, since start: UInt64) {
        sampler?.recordWrite(table.id, mutation)
        if weight != 0 { table.meters.writeNanoseconds.record(host.time.monotonicNanoseconds &- start, times: weight) }
        if let memtable = table.memtable { table.dead.noteDeletions(memtable.statistics.tombstoneCount) }
    }

    @inline(__always)
    private func logAndApply(_ mutation: RawSpan, into table: TableStore) throws(StorageError) -> LogPosition {
        let memtable: Memtable = table.memtable ?? table.makeMemtable()
        let before: Int = memtable.byteCount
        memtable.prefetch(mutation: mutation)
        let position: LogPosition = table.isLogged ? try log.append(mutation) : .start
        try store(mutation, at: position, in: memtable, of: table)
        let addedByteCount: Int = memtable.byteCount &- before
        if addedByteCount != 0 { memoryGrew(by: addedByteCount) }
        return position
    }

    @inline(__always)
    private func store(
        _ mutation: RawSpan, at position: LogPosition, in memtable: Memtable, of table: TableStore
    ) throws(StorageError) {
        try memtable.apply(mutation, at: position)
        observer?.applied(mutation, to: table)
        table.counters.writeCount &+= 1
        budget.mutationApplied(mutation.byteCount)
        if table.dead.isWatching, table.dead.wrote(mutation) { table.searchDeadRows() }
    }

    private func memoryGrew(by byteCount: Int) {
        budget.memtableGrew(by: byteCount)
        if budget.needsFlush { flushLargest() }
    }

    /// Flushes the largest memtable. If all are small, flushes several together, because each separate flush costs a
    /// manifest edit and a scan of all tables.
    @inline(never)
    private func flushLargest() {
        var sizes: [(byteCount: Int, table: TableStore)] = []
        for id in tableIDs {
            if let table = tables[id], let memtable = table.memtable, !memtable.isEmpty {
                sizes.append((memtable.byteCount, table))
            }
        }
        guard let largest = sizes.max(by: { $0.byteCount < $1.byteCount }) else { return }
        let targetByteCount: Int = budget.memory.flushByteCount / 16
        if largest.byteCount >= targetByteCount { return maintenance.flusher.requestFlush(largest.table) }
        sizes.sort { $0.byteCount > $1.byteCount }
        var freed = 0
        for next in sizes where freed < 3 * targetByteCount {
            freed += next.byteCount
            maintenance.flusher.requestFlush(next.table)
        }
    }

    // MARK: Tables

    /// Adds a table. The engine has checked that it does not exist yet.
    func addTable(_ table: TableStore) {
        (lastTableID, formerTableID) = (nil, nil)
        if tables.updateValue(table, forKey: table.id) != nil { return }
        tableIDs.insert(table.id, at: insertionIndex(of: table.id))
    }

    func removeTable(_ id: UUID) {
        (lastTableID, lastTable, formerTableID, formerTable) = (nil, nil, nil, nil)
        if tables.removeValue(forKey: id) != nil { tableIDs.remove(at: insertionIndex(of: id)) }
    }

    /// Returns the index or insertion point of an ID in `tableIDs`.
    private func insertionIndex(of id: UUID) -> Int {
        var range: Range<Int> = 0..<tableIDs.count
        while !range.isEmpty {
            let middle: Int = range.lowerBound + range.count / 2
            let other: UUID = tableIDs[middle]
            range =
                (other.high, other.low) < (id.high, id.low)
                ? (middle + 1)..<range.upperBound : range.lowerBound..<middle
        }
        return range.lowerBound
    }

    /// Rejects further writes. Background work stops at its next check.
    func markClosed() {
        isClosed = true
    }

    /// Shuts the shard down: flushes the memtables as far as the disk allows, and stops background work.
    func close() async {
        markClosed()
        maintenance.scheduler.cancelTimers()
        backpressure.cancelTimer()
        await maintenance.stop()
        for id in tableIDs {
            for file in table(id)?.sstables ?? [] { await file.table.close() }
            for index in table(id)?.indexes ?? [] {
                for file in index.files.values { await file.close() }
            }
        }
    }
}

extension TableStore {
    func makeMemtable() -> Memtable {
        let created = Memtable(table: id, freesDeletedRows: definition.options.gcGraceSeconds == 0)
        if !indexes.isEmpty { created.indexes = MemtableIndexes(indexes) }
        memtable = created
        firstWriteSeconds = shard.host.time.wallSeconds
        if shard.isOpen { shard.maintenance.scheduler.watchMemtable(of: self) }
        let period = Int64(definition.options.memtableFlushPeriodMilliseconds)
        if period > 0 {
            let (id, identity): (UUID, ObjectIdentifier) = (id, ObjectIdentifier(created))
            _ = shard.schedule(after: .milliseconds(period)) { shard in
                guard let table = shard.table(id), let memtable = table.memtable, shard.hasLog,
                    ObjectIdentifier(memtable) == identity
                else { return }
                shard.maintenance.flusher.requestFlush(table)
            }
        }
        return created
    }
}
