public import DataModel
package import Environment
public import Primitives

/// The storage of one shard: its tables, its place in the commit log, and the entry points for writes and reads.
///
///     apply ─▶ commit log ─▶ memtable ─▶ (budget, age, command) ─▶ frozen ─▶ SSTable ─▶ manifest ─▶ log released
///                                                                              └────▶ compaction ─▶ manifest
///
/// Everything else belongs to its parts: `WriteBudget` and `Backpressure` limit writes, `ShardDirectory` has the manifest and
/// the files, `ShardBackups` links them, and `ShardMaintenance` runs the background work.
///
/// `Sendable` is unchecked because everything in it is used on its loop only. The engine runs its `async` work there
/// (`LoopCall`, `Background`), and the callers of `apply`, `table` and the reads are on that loop already; `index`
/// and `loop` never change.
public final class ShardStore: @unchecked Sendable {
    public let index: Int
    package let loop: any Loop
    let host: Host
    /// That of the host, which all shards share: whoever goes through it retains it.
    let time: any TimeSource
    let options: StorageOptions
    /// Nil only while the engine opens: what an earlier process logged is flushed before there is a new log.
    private var attachedLog: CommitLogShard?
    let cache: BlockCache
    /// Counts requests by partition, while somebody wants to know.
    var sampler: PartitionSampler?
    /// Set while continuous archiving is on.
    package var observer: (any ShardObserver)?

    /// For reads of single rows.
    var rows = RowScratch()
    /// The strongest deletion of the partition or of a range that the last single-row read met over its row, whether
    /// anything of the row was left or not: what other replicas' versions of the row have to be held against.
    public internal(set) var lastShadow: Deletion = .none
    /// How many files the last single-row read looked into.
    var lastFileCount = 0
    /// The last place in the log of what the last single-row read has found.
    public internal(set) var lastReadPosition: LogPosition = .start
    /// The tokens of this shard's partitions.
    let tokens: ClosedRange<Token>
    /// How many shards the node has.
    let shardCount: Int

    private(set) var tables: [UUID: TableStore] = [:]
    /// The one that was asked for last: hashing an id takes a twentieth of a replica's write.
    private var lastTableID: UUID?
    private var lastTable: TableStore?
    /// Ids of all tables, ascending.
    private(set) var tableIDs: [UUID] = []

    /// Limits how fast compactions write, those of all shards together.
    let throttle: CompactionThrottle
    /// Limits how fast data is hashed, by all shards together.
    package let hashThrottle: CompactionThrottle
    /// Set by the anchor itself.
    weak var anchor: ShardAnchor?
    private(set) var isClosed = false
    /// Is told what no request hears of.
    let health: StorageHealth

    /// Inline, because every write uses it.
    var budget: WriteBudget
    /// Queues the writes that exceed the budget.
    package private(set) lazy var backpressure: Backpressure = Backpressure(self)
    let directory: ShardDirectory
    let backups: ShardBackups
    private(set) lazy var maintenance: ShardMaintenance = ShardMaintenance(self)

    /// What limits all shards together.
    struct Throttles {
        let compaction: CompactionThrottle
        let hashes: CompactionThrottle

        init(_ options: StorageOptions, _ time: any TimeSource) {
            compaction = CompactionThrottle(bytesPerSecond: options.compactionByteCountPerSecond, time: time)
            hashes = CompactionThrottle(bytesPerSecond: options.hashByteCountPerSecond, time: time)
        }
    }

    init(
        index: Int, host: Host, options: StorageOptions, folder: String, manifest: ShardManifest, shardCount: Int,
        throttles: Throttles, health: StorageHealth
    ) {
        self.health = health
        self.index = index
        self.loop = host.loops[index]
        self.host = host
        self.time = host.time
        self.options = options
        self.throttle = throttles.compaction
        self.hashThrottle = throttles.hashes
        self.shardCount = shardCount
        self.tokens = ShardSlices(count: shardCount).tokens(of: index)
        self.cache = BlockCache(byteLimit: options.blockCacheByteCount / shardCount)
        self.budget = WriteBudget(
            MemoryPace(
                limitByteCount: max(1 << 20, options.memtableByteCount / shardCount),
                flushThreshold: options.flushThreshold))
        self.directory = ShardDirectory(
            folder: folder, manifest: manifest, tokens: tokens, options: options, cache: cache, host: host, loop: loop)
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

    /// Whether nothing is left of earlier logs. Before that nothing but the replay and flushes may change files.
    var isOpen: Bool { attachedLog != nil && !keepsReplayed }

    /// Whether there is a new log: before that an earlier one is replayed.
    var hasLog: Bool { attachedLog != nil }

    /// Whether an earlier process's log is still needed, since what was replayed could not be written to files. Flushes
    /// record no position then, and nothing is merged: what a merge purges could come back from that log.
    var keepsReplayed = false

    /// Where the log is; its start while there is none.
    var lastLogged: LogPosition { attachedLog?.lastPosition ?? .start }

    /// Whether what the last single-row read has found may be shown: it is as durable as what is acknowledged.
    ///
    /// Hot: once per such read.
    public var isLastReadDurable: Bool { isDurable(lastReadPosition) }

    /// Whether what is at a place of the log may be acknowledged, and shown.
    public func isDurable(_ position: LogPosition) -> Bool {
        guard let attachedLog else { return true }
        return position <= attachedLog.acknowledgeable
    }

    /// Whether it never will be, as far as the log goes: that has failed before it had it.
    public var isLastReadDoubtful: Bool { !isLastReadDurable && log.failure != nil }

    /// Checks, in debug builds and in the simulator, that the caller is on the shard's loop. While the engine opens, one
    /// task has all shards.
    @inline(__always)
    func mustBeOnLoop(file: StaticString = #fileID, line: UInt = #line) {
        expensively { if attachedLog != nil { loop.mustBeCurrent(file: file, line: line) } }
    }

    func attach(_ log: CommitLogShard) {
        attachedLog = log
    }

    /// Tells the log what it need not keep.
    func logFlushed(_ table: UUID, upTo position: LogPosition) {
        attachedLog?.markFlushed(table, upTo: position)
    }

    /// The store of a table; nil when the engine does not have it.
    public func table(_ id: UUID) -> TableStore? {
        mustBeOnLoop()
        if lastTableID != id { (lastTableID, lastTable) = (id, tables[id]) }
        return lastTable
    }

    /// Says that a partition will be written or read a few requests later, which is faster then. Hot.
    public func expect(_ token: Token, in id: UUID) {
        table(id)?.memtable?.expect(token)
    }

    // MARK: Writes

    /// Called when a table has gained rows that were not applied as mutations.
    package var onFilesAdded: ((TableStore) -> Void)?

    /// Logs a mutation and applies it: from then on reads find it. It may be acknowledged, and what reads have found
    /// may be shown, once `log.acknowledgeable` has reached the returned position.
    ///
    /// Hot: once per write.
    ///
    /// - Throws: `.overloaded` when it has to wait for its turn, or why memory cannot be freed; `.tooLarge`,
    ///   `.decoding`, `.closed` for a dropped table, or what the log throws; the mutation was then not applied.
    public func apply(_ mutation: RawSpan, to table: TableStore) throws(StorageError) -> LogPosition {
        mustBeOnLoop()
        if budget.isLimited { try admit(mutation.byteCount) }
        if isClosed || table.isDropped { throw .closed }
        let weight: UInt64 = TableMeters.weight(of: table.writeCount &+ 1)
        if weight != 0 || sampler != nil { return try measure(mutation, to: table, weight) }
        return try put(mutation, into: table)
    }

    /// Logs mutations of this shard's tokens as one record and applies them in one step. Reads and the replay after a
    /// crash find all of them or none, except in tables that are not logged. The cluster must write formats 5.
    ///
    /// - Throws: as `apply`; none of them was applied then.
    package func apply(together writes: [(mutation: [UInt8], table: TableStore)]) throws(StorageError) -> LogPosition {
        mustBeOnLoop()
        require(directory.writesRecords, "a record has several mutations only from formats 5 on")
        let byteCount: Int = writes.reduce(0) { $0 + $1.mutation.count }
        if budget.isLimited { try admit(byteCount) }
        if isClosed || writes.contains(where: { $0.table.isDropped }) { throw .closed }
        do throws(DecodingError) {
            for (mutation, table) in writes {
                table.memtable?.expect(mutation: mutation.span.bytes)
                try MutationReader.validate(mutation.span.bytes)
            }
        } catch { throw .decoding(error) }
        let isMeasured: Bool =
            sampler != nil || writes.contains { TableMeters.weight(of: $0.table.writeCount &+ 1) != 0 }
        let start: UInt64 = isMeasured ? host.time.monotonicNanoseconds : 0
        let position: LogPosition = try log.append(group: writes, byteCount: byteCount)
        // No flush begins in between: it would mark the record as flushed before all of it is in memtables.
        var grown = 0
        defer { memoryGrew(by: grown) }
        for (mutation, table) in writes {
            let memtable: Memtable = table.memtable ?? table.makeMemtable()
            let before: Int = memtable.byteCount
            try store(mutation.span.bytes, at: position, in: memtable, of: table)
            grown += memtable.byteCount - before
            if isMeasured {
                record(mutation.span.bytes, in: table, TableMeters.weight(of: table.writeCount), since: start)
            }
        }
        return position
    }

    /// Makes the attempt of a write that has been called, or of one that has not.
    package func attempt<Value, Failure>(
        hasTurn: Bool, _ write: () throws(Failure) -> Value
    ) throws(Failure) -> Value {
        budget.hasTurn = hasTurn
        defer { budget.hasTurn = false }
        return try write()
    }

    /// Lets a write in while not all are. While the disk takes nothing that is why it is refused.
    @inline(never)
    private func admit(_ byteCount: Int) throws(StorageError) {
        if budget.takenByteCount >= budget.memory.calmByteCount {
            // A memtable that is being written will make room: more small files would not help.
            if maintenance.flusher.flushQueue.isEmpty || budget.takenByteCount >= budget.memory.limitByteCount {
                flushLargest()
            }
            if let flushFailure = maintenance.flusher.flushFailure {
                health.refuse(.shard(index), flushFailure)
                throw flushFailure
            }
            if budget.takenByteCount >= budget.memory.limitByteCount { throw .overloaded }
        }
        guard !budget.hasTurn, let bytesPerSecond = budget.bytesPerSecond else { return }
        guard backpressure.admits(byteCount, bytesPerSecond: bytesPerSecond) else { throw .overloaded }
    }

    /// A write that stands for others in the statistics.
    @inline(never)
    private func measure(
        _ mutation: RawSpan, to table: TableStore, _ weight: UInt64
    ) throws(StorageError) -> LogPosition {
        let start: UInt64 = host.time.monotonicNanoseconds
        let position: LogPosition = try put(mutation, into: table)
        record(mutation, in: table, weight, since: start)
        return position
    }

    private func record(_ mutation: RawSpan, in table: TableStore, _ weight: UInt64, since start: UInt64) {
        sampler?.noteWrite(table.id, mutation)
        if weight != 0 { table.meters.writeNanoseconds.record(host.time.monotonicNanoseconds &- start, times: weight) }
        if let memtable = table.memtable { table.dead.noteDeletions(memtable.statistics.tombstoneCount) }
    }

    @inline(__always)
    private func put(_ mutation: RawSpan, into table: TableStore) throws(StorageError) -> LogPosition {
        let memtable: Memtable = table.memtable ?? table.makeMemtable()
        let before: Int = memtable.byteCount
        memtable.expect(mutation: mutation)
        let position: LogPosition = table.isLogged ? try log.append(mutation) : .start
        try store(mutation, at: position, in: memtable, of: table)
        let grown: Int = memtable.byteCount &- before
        if grown != 0 { memoryGrew(by: grown) }
        return position
    }

    @inline(__always)
    private func store(
        _ mutation: RawSpan, at position: LogPosition, in memtable: Memtable, of table: TableStore
    ) throws(StorageError) {
        try memtable.apply(mutation, at: position)
        observer?.applied(mutation, to: table)
        table.writeCount &+= 1
        budget.mutationApplied(mutation.byteCount)
        if table.dead.isWatching, table.dead.wrote(mutation) { table.searchDeadRows() }
    }

    private func memoryGrew(by byteCount: Int) {
        budget.memtableGrew(by: byteCount)
        if budget.needsFlush { flushLargest() }
    }

    /// Sends the table with the most memory to the disk. Where all are small it takes many, for a file of each costs an edit
    /// of the manifest and a look at every table.
    @inline(never)
    private func flushLargest() {
        var sizes: [(byteCount: Int, table: TableStore)] = []
        for id in tableIDs {
            if let table = tables[id], let memtable = table.memtable, !memtable.isEmpty {
                sizes.append((memtable.byteCount, table))
            }
        }
        guard let largest = sizes.max(by: { $0.byteCount < $1.byteCount }) else { return }
        let wanted: Int = budget.memory.flushByteCount / 16
        if largest.byteCount >= wanted { return maintenance.flusher.requestFlush(largest.table) }
        sizes.sort { $0.byteCount > $1.byteCount }
        var freed = 0
        for next in sizes where freed < wanted {
            freed += next.byteCount
            maintenance.flusher.requestFlush(next.table)
        }
    }

    // MARK: Tables

    /// Takes in a table; the engine has checked that it is not there.
    func addTable(_ table: TableStore) {
        lastTableID = nil
        if tables.updateValue(table, forKey: table.id) != nil { return }
        tableIDs.insert(table.id, at: place(of: table.id))
    }

    func removeTable(_ id: UUID) {
        (lastTableID, lastTable) = (nil, nil)
        if tables.removeValue(forKey: id) != nil { tableIDs.remove(at: place(of: id)) }
    }

    /// Where an id stands among those of the tables, or would.
    private func place(of id: UUID) -> Int {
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

    /// Ends the writing. Background work ends at its next look.
    func markClosed() {
        isClosed = true
    }

    /// Ends the shard: what is in memory goes to files as far as the disk lets it, and background work ends.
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
        let made = Memtable(table: id, freesDeletedRows: definition.options.gcGraceSeconds == 0)
        if !indexes.isEmpty { made.indexes = MemtableIndexes(indexes) }
        memtable = made
        firstWriteSeconds = shard.host.time.wallSeconds
        let period = Int64(definition.options.memtableFlushPeriodMilliseconds)
        if period > 0 {
            let (id, wanted): (UUID, ObjectIdentifier) = (id, ObjectIdentifier(made))
            _ = shard.schedule(after: .milliseconds(period)) { shard in
                guard let table = shard.table(id), let memtable = table.memtable, shard.hasLog,
                    ObjectIdentifier(memtable) == wanted
                else { return }
                shard.maintenance.flusher.requestFlush(table)
            }
        }
        return made
    }
}
