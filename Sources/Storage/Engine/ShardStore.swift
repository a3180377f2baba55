public import DataModel
package import Environment
public import Primitives

/// The storage of one shard: its tables, its memory budget, its place in the commit log, its files.
///
///     apply ─▶ commit log ─▶ memtable ─▶ (budget, age, command) ─▶ frozen ─▶ SSTable ─▶ manifest ─▶ log released
///                                                                              └────▶ compaction ─▶ manifest
///
/// `Sendable` is unchecked because everything in it is used on its loop only. The engine runs its `async` work there
/// (`LoopCall`, `Background`), and the callers of `apply`, `table` and the reads are on that loop already; `index`,
/// `loop` and the folder never change.
public final class ShardStore: @unchecked Sendable {
    public let index: Int
    package let loop: any Loop
    let host: Host
    /// That of the host, which all shards share: whoever goes through it retains it.
    let time: any TimeSource
    let options: StorageOptions
    /// Where the shard's files are.
    let folder: String
    /// Nil only while the engine opens: what an earlier process logged is flushed before there is a new log.
    private var attachedLog: CommitLogShard?
    let cache: BlockCache
    /// Where flushed files get a second name; nil when that is not wanted.
    var backupFolder: String?
    /// How tables are written as statements, for snapshots.
    let tableText = Hook<@Sendable (TableDefinition) -> String>()
    /// Whether the manifest may have what formats 5 add.
    var writesRecords: Bool
    /// Counts requests by partition, while somebody wants to know.
    var sampler: PartitionSampler?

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
    /// What is on the disk, as the last edit left it.
    var manifest: ShardManifest
    let manifestFile: ManifestFile
    /// One edit of the manifest at a time.
    let manifestGate = SerialGate()
    /// Whether the manifest is known to be on the disk.
    private var hasManifest = false
    var nextGeneration: UInt64

    /// Memory of memtables that take writes, and of those on their way to the disk.
    private(set) var activeByteCount = 0
    private(set) var frozenByteCount = 0
    var takenByteCount: Int { activeByteCount &+ frozenByteCount }
    /// How fast writes are taken while memory is short.
    var memory: MemoryPace
    private var flushByteCount: Int { memory.flushByteCount }
    /// Writes that were not taken at once; each is told whether it has its turn.
    var line = WriteLine<(Bool) -> Void>()
    var isLineWatched = false
    /// Whether the write at hand has stood in the line.
    var hasTurn = false
    /// Bytes of all mutations since the start.
    private(set) var mutationByteCount = 0
    /// How fast writes are taken while merges lag.
    var pace = WritePace()
    var paceTimer: (any LoopTimer)?
    var lastPaceByteCount = 0

    /// Held while a memtable is written, and by whoever needs that none is.
    let flushGate = SerialGate()
    /// Memtables waiting to be written, oldest first, with their tables.
    var flushQueue: [(table: TableStore, memtable: FrozenMemtable)] = []
    var isFlushing = false
    /// Limits how fast compactions write, those of all shards together.
    let throttle: CompactionThrottle
    /// Which tombstones compactions keep, however old they are; nil for the grace alone.
    var purgeRule: PurgeRule?
    /// Limits how fast data is hashed, by all shards together.
    package let hashThrottle: CompactionThrottle
    /// Held by the one who saves hashes.
    let hashGate = SerialGate()
    /// Names the file of hashes that the manifest speaks of; 0 before the first.
    var hashSaveNumber: UInt64 = 0
    var savedHashByteCount = 0
    var hashSaver: (any BackgroundWork)?
    var compactionQueue: [TableStore] = []
    /// Told of every compaction that has ended well.
    var whenCompacted: (@Sendable (CompactionRecord) -> Void)?
    /// What the shard merges by itself.
    var mergers: [UUID: Merger] = [:]
    /// Set by the anchor itself.
    weak var anchor: ShardAnchor?
    /// Looks at tables again of which nothing is flushed.
    var lookTimer: (any LoopTimer)?
    /// Whether nothing has been flushed for a while.
    var isQuiet = false
    var quietTimer: (any LoopTimer)?
    /// Makes what files of indexes are missing, of these tables.
    var indexQueue: [TableStore] = []
    var indexer: (any BackgroundWork)?
    /// Searches for rows that are dead, by table.
    var deadRowSearches: [UUID: any BackgroundWork] = [:]
    /// Work that runs in the background and that `close` waits for.
    var flusher: (any BackgroundWork)?
    private(set) var isClosed = false
    /// Is told what no request hears of.
    let health: StorageHealth
    /// Why the last attempt to write a memtable failed; nil when it did not.
    private(set) var flushFailure: StorageError?
    /// Reads all files again and again; nil before the engine is open.
    var patrol: FilePatrol?
    /// The form in which files are written from now on.
    var fileForm: SSTableForm
    /// Output of merges of which the disk may or may not have the manifest that lists it.
    var strays: [UInt64] = []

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
        self.fileForm = options.fileForm
        self.writesRecords = options.writesRecords
        self.backupFolder = options.hasIncrementalBackups ? options.dataDirectory + "/backups" : nil
        self.folder = folder
        self.manifest = manifest
        self.manifestFile = ManifestFile(
            path: folder + "/manifest", magic: ShardManifest.magic, disk: host.disk, hasCopy: true)
        self.nextGeneration = manifest.nextGeneration
        self.throttle = throttles.compaction
        self.hashThrottle = throttles.hashes
        self.shardCount = shardCount
        self.tokens = ShardSlices(count: shardCount).tokens(of: index)
        self.cache = BlockCache(byteLimit: options.blockCacheByteCount / shardCount)
        self.memory = MemoryPace(
            limitByteCount: max(1 << 20, options.memtableByteCount / shardCount), flushThreshold: options.flushThreshold
        )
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

    /// Logs a mutation and applies it: from then on reads find it. It may be acknowledged, and what reads have found
    /// may be shown, once `log.acknowledgeable` has reached the returned position.
    ///
    /// Hot: once per write.
    ///
    /// - Throws: `.overloaded` when it has to wait for its turn, or why memory cannot be freed; `.tooLarge`,
    ///   `.decoding`, `.closed` for a dropped table, or what the log throws; the mutation was then not applied.
    public func apply(_ mutation: RawSpan, to table: TableStore) throws(StorageError) -> LogPosition {
        mustBeOnLoop()
        if takenByteCount >= memory.calmByteCount || pace.bytesPerSecond != nil { try admit(mutation.byteCount) }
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
        require(writesRecords, "a record has several mutations only from formats 5 on")
        try admit(writes.reduce(0) { $0 + $1.mutation.count })
        if isClosed || writes.contains(where: { $0.table.isDropped }) { throw .closed }
        do throws(DecodingError) {
            for write in writes { try MutationReader.validate(write.mutation.span.bytes) }
        } catch { throw .decoding(error) }
        let logged: [[UInt8]] = writes.filter { $0.table.isLogged }.map(\.mutation)
        let position: LogPosition = logged.isEmpty ? .start : try log.append(group: logged)
        // No flush begins in between: it would mark the record as flushed before all of it is in memtables.
        var grown = 0
        defer { memoryGrew(by: grown) }
        for (mutation, table) in writes {
            let memtable: Memtable = table.memtable ?? table.makeMemtable()
            let before: Int = memtable.byteCount
            try store(mutation.span.bytes, at: position, in: memtable, of: table)
            grown += memtable.byteCount - before
        }
        return position
    }

    /// A write that stands for others in the statistics.
    @inline(never)
    private func measure(
        _ mutation: RawSpan, to table: TableStore, _ weight: UInt64
    ) throws(StorageError) -> LogPosition {
        sampler?.noteWrite(table.id, mutation)
        let start: UInt64 = host.time.monotonicNanoseconds
        let position: LogPosition = try put(mutation, into: table)
        if weight != 0 { table.meters.writeNanoseconds.record(host.time.monotonicNanoseconds &- start, times: weight) }
        if let memtable = table.memtable { table.dead.noteDeletions(memtable.statistics.tombstoneCount) }
        return position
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
        table.writeCount &+= 1
        mutationByteCount &+= mutation.byteCount
        if table.dead.isWatching, table.dead.wrote(mutation) { table.searchDeadRows() }
    }

    /// Takes note of how an attempt to write a memtable has ended.
    func flushEnded(_ table: TableStore, _ failure: StorageError?) {
        flushFailure = failure
        if let failure {
            health.report(.flushFailed(table: table.title, failure))
        } else {
            health.refuse(.shard(index), nil)
        }
    }

    private func memoryGrew(by byteCount: Int) {
        activeByteCount &+= byteCount
        if activeByteCount > flushByteCount { flushLargest() }
    }

    func memtableFroze(_ byteCount: Int) {
        activeByteCount -= byteCount
        frozenByteCount += byteCount
    }

    func memtableVanished(_ memtable: FrozenMemtable) {
        frozenByteCount -= memtable.byteCount
    }

    /// Counts a memtable that was filled without `apply`: at the start, from the log.
    func memtableReplayed(_ byteCount: Int) {
        activeByteCount += byteCount
    }

    /// Whether the log's replay should pause to flush.
    var isReplayFull: Bool { activeByteCount > flushByteCount }

    /// Sends the table with the most memory to the disk. Where all are small it takes many, for a file of each costs an edit
    /// of the manifest and a look at every table.
    func flushLargest() {
        var sizes: [(byteCount: Int, table: TableStore)] = []
        for id in tableIDs {
            if let table = tables[id], let memtable = table.memtable, !memtable.isEmpty {
                sizes.append((memtable.byteCount, table))
            }
        }
        guard let largest = sizes.max(by: { $0.byteCount < $1.byteCount }) else { return }
        let wanted: Int = flushByteCount / 16
        if largest.byteCount >= wanted { return requestFlush(largest.table) }
        sizes.sort { $0.byteCount > $1.byteCount }
        var freed = 0
        for next in sizes where freed < wanted {
            freed += next.byteCount
            requestFlush(next.table)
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

    // MARK: Manifest

    /// Changes the manifest, durably. When it throws, the shard goes on with the old one, and the disk has either.
    func editManifest(_ edit: (inout ShardManifest) -> Void) async throws(StorageError) {
        mustBeOnLoop()
        await manifestGate.enter()
        defer { manifestGate.leave() }
        var next: ShardManifest = manifest
        edit(&next)
        next.nextGeneration = nextGeneration
        // Which leaves have changed is durable with what has changed them.
        next.hashSave = hashSave
        if next == manifest { return }
        try await manifestFile.write(next.encoded(withRecords: writesRecords))
        manifest = next
        hasManifest = true
        await removeStrays()
    }

    /// Makes the manifest before the first file of the shard, so that files without one are a sign of damage.
    func ensureManifest() async throws(StorageError) {
        if hasManifest { return }
        await manifestGate.enter()
        defer { manifestGate.leave() }
        if hasManifest { return }
        try await manifestFile.write(manifest.encoded(withRecords: writesRecords))
        hasManifest = true
    }

    /// Says whether the manifest may have what formats 5 add, and writes what was only in memory so far.
    func setWritesRecords(_ isAllowed: Bool) async throws(StorageError) {
        await manifestGate.enter()
        defer { manifestGate.leave() }
        if isAllowed, !writesRecords { try await manifestFile.write(manifest.encoded(withRecords: true)) }
        writesRecords = isAllowed
    }

    /// The generation of the next file.
    func takeGeneration() -> UInt64 {
        nextGeneration += 1
        return nextGeneration - 1
    }
}

extension TableStore {
    func makeMemtable() -> Memtable {
        let made = Memtable(table: id)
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
                shard.requestFlush(table)
            }
        }
        return made
    }
}
