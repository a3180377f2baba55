public import DataModel
import Environment
public import Primitives

/// One table on one shard: the memtable that takes its writes, those that are being flushed, and its SSTables.
///
/// `Sendable` is unchecked because every use is on the loop of its shard: requests come through `ShardStore`, which
/// others reach only by running on that loop.
public final class TableStore: @unchecked Sendable {
    public internal(set) var definition: TableDefinition
    /// Whether writes go into the commit log (`durable_writes` of the keyspace).
    public internal(set) var isLogged: Bool { didSet { if isLogged != oldValue { noteLogging() } } }
    /// Part of the counter id. It is not stored, because unlogged counts can be lost without a trace.
    private(set) var unloggedSalt: UInt64 = 0
    /// False if the memtables may have writes that the commit log lacks, even though `isLogged` is true by now.
    private(set) var wasAlwaysLogged: Bool
    /// Whether the table is not in the schema that the engine was given: its data is kept, nobody asks for it.
    public internal(set) var isOrphan: Bool
    /// Whether the table is being dropped, or has been. It takes no writes then.
    public internal(set) var isDropped = false

    /// What takes the writes; made by the first one.
    var memtable: Memtable?
    /// Nothing in the memtable reached this node before this second.
    var firstWriteSeconds: Int64 = .min
    /// Being written to files, oldest first.
    var frozen: [FrozenMemtable] = []
    /// Newest data first: descending by the greatest timestamp.
    private(set) var sstables: [LiveSSTable] = []
    /// The damaged ones of the files, by generation; also those that are not among `sstables` since they cannot be opened.
    var damaged: [UInt64: DamagedFile] = [:] {
        didSet {
            lostFiles = damaged.values.filter { !$0.isReadable }.sorted { $0.entry.generation < $1.entry.generation }
            refusingFiles = damaged.values.filter { !$0.refused.isEmpty }.sorted {
                $0.entry.generation < $1.entry.generation
            }
            forgetPlans()
        }
    }
    /// Those that cannot be opened: nobody knows what was in them.
    private(set) var lostFiles: [DamagedFile] = []
    /// Those that make all reads of some tokens fail.
    private(set) var refusingFiles: [DamagedFile] = []
    /// `TableDefinition.incarnation`. Hot: once per write.
    public private(set) var incarnation: UInt64 = 0
    /// Generations of files that no merge may have while a damaged one is mended.
    var held: Set<UInt64> = []
    unowned let shard: ShardStore

    /// Whether every regular column has one cell a row, and none counts.
    private(set) var isMultiCellFree: Bool = false
    /// Ids of the regular columns of one cell, ascending; reads of these alone may stop early.
    private(set) var simpleColumns: [UInt16] = []
    /// Set by the layer that maintains materialized views.
    public var readsBeforeWriting: Bool = false
    /// Set for a table with a change feed and for its change log, by the layer that maintains them.
    public var capturesChanges: Bool = false

    var writeCount = 0
    var readCount = 0
    /// Reads of ranges of partitions.
    var rangeCount = 0
    /// Files that reads of one partition looked into, and those of them that had nothing of it.
    var filterPassCount = 0
    var filterMistakeCount = 0
    var meters = TableMeters()
    var flushCount = 0
    var compactionCount = 0
    /// How often the table was emptied since the start.
    var truncationCount = 0
    /// Bytes that compactions have written.
    var compactedByteCount = 0
    /// Bytes that flushes have written.
    var flushedByteCount = 0
    /// Whether files are merged in the background (`nodetool disableautocompaction`).
    var isCompactedByItself = true
    /// Shared by the merges that run, and held by whoever needs that none does.
    let mergeGate: MergeGate
    /// The merges that run now.
    var merges: [ActiveCompaction] = []
    /// Generations of files that a merge has, or is about to have.
    var claimed: Set<UInt64> = []
    /// What the table wants to be merged, while that is known.
    var knownWishes: [MergeWish]?
    /// Why the last merge did not begin or end; nil when it did.
    var postponed: StorageError?
    /// How the table's files are chosen for merges.
    private(set) var strategy: any CompactionStrategy = UnifiedStrategy()
    /// Files that were dropped unread, since all that was in them had expired.
    var droppedFileCount = 0
    /// Compactions start only while this is 0.
    var compactionBarrierCount = 0
    /// The tokens whose partitions are to be kept; nil for all.
    var owned: TokenRanges?
    /// Whether rows have been removed since `owned` was set.
    var hasDroppedForeignRows = false
    /// Generations of files that may hold partitions of other tokens, and that nobody has looked at since.
    var foreignSuspects: Set<UInt64> = [] {
        didSet { forgetPlans() }
    }
    /// Files that were rewritten or removed for what they held of other tokens.
    var cleanedCount = 0
    /// Hashes of what the files hold.
    var hashes = HashTree()
    /// How often the files have come to hold something else: not with compactions.
    var contentChangeCount: UInt64 = 0
    /// Where nothing is alive.
    let dead = DeadRows()
    var indexes: [TableIndex] = []
    /// Changes of the files that the manifest has, or is about to have, and readers do not.
    var contentChangesUnderWay = 0

    init(_ definition: TableDefinition, isLogged: Bool, isOrphan: Bool = false, shard: ShardStore) {
        self.definition = definition
        self.isLogged = isLogged
        self.wasAlwaysLogged = isLogged
        self.isOrphan = isOrphan
        self.shard = shard
        self.mergeGate = MergeGate { [unowned shard] in shard.maintenance.scheduler.startMergers() }
        noteDefinition()
        noteLogging()
    }

    private func noteLogging() {
        wasAlwaysLogged = wasAlwaysLogged && isLogged
        if definition.isCounter, !isLogged { unloggedSalt = shard.host.entropy.next() }
    }

    public var id: UUID { definition.id }
    /// What people call it.
    var title: String { isOrphan ? "\(id)" : "\(definition.keyspace).\(definition.name)" }

    /// Takes another definition of the same table.
    func replaceDefinition(_ definition: TableDefinition) {
        let before: TableOptions = self.definition.options
        // Hashes hold for comparisons that leave out what may be purged, so what may be purged must only grow.
        if before.gcGraceSeconds != definition.options.gcGraceSeconds
            || before.tombstoneGC != definition.options.tombstoneGC
        {
            markChanged()
        }
        self.definition = definition
        noteDefinition()
        // A column that comes back may have values again.
        dead.forget()
        if before.compaction != definition.options.compaction { shard.maintenance.scheduler.requestCompaction(self) }
    }

    private func noteDefinition() {
        incarnation = definition.incarnation
        strategy = CompactionStrategies.makeLeniently(definition.options.compaction)
        forgetPlans()
        noteIndexes()
        simpleColumns = definition.regulars.filter { !$0.type.isMultiCell && $0.type != .counter }.map(\.id).sorted()
        isMultiCellFree = simpleColumns.count == definition.regulars.count
        // A view's liveness cells may be in any SSTable, so its reads never stop early.
        if definition.isView { (simpleColumns, isMultiCellFree) = ([], false) }
    }

    /// Takes note of that the files hold something else in these tokens, in all when nil: from now on, in the same step
    /// in which files become live or go.
    package func markChanged(_ tokens: ClosedRange<Token>? = nil) {
        contentChangeCount &+= 1
        dead.forget()
        if let tokens { hashes.forget(tokens) } else { hashes.forgetAll() }
    }

    /// Does something that changes what the files hold in some tokens, in all when nil: what is known of them is forgotten
    /// durably with the edit of the manifest that `body` makes, and nothing new is kept until it has ended.
    func change<Value>(
        _ tokens: [ClosedRange<Token>]?, _ body: () async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        func mark() {
            guard let tokens else { return markChanged() }
            for run in tokens { markChanged(run) }
        }
        mark()
        contentChangesUnderWay += 1
        defer {
            contentChangesUnderWay -= 1
            mark()
        }
        return try await body()
    }

    /// Takes files in and lets others go, in one step as readers see it.
    func replaceSSTables(removing removed: [UInt64], adding added: [LiveSSTable]) {
        // What a merge has not reached yet of a file comes back under the same number.
        let gone: [UInt64] = removed.filter { generation in !added.contains { $0.generation == generation } }
        if !gone.isEmpty { forgetDamage(of: gone, isReplaced: !added.isEmpty) }
        forgetPlans()
        if contentChangesUnderWay > 0 { dead.forget() }
        sstables.removeAll { removed.contains($0.generation) }
        for index in indexes { shard.directory.retire(index.remove(gone)) }
        for file in added { shard.maintenance.corruption.watch(file, of: self) }
        sstables += added
        sstables.sort { left, right in
            left.maximumTimestamp != right.maximumTimestamp
                ? left.maximumTimestamp > right.maximumTimestamp : left.generation > right.generation
        }
        if !added.isEmpty { shard.maintenance.indexBuilder.requestIndexing(self) }
    }

    // MARK: Reads

    /// Starts a read that merges everything the table has.
    package func cursor(_ command: ReadCommand) -> ReadCursor {
        cursor(command, noteCursor(command))
    }

    /// The same for the node's own purposes, which statistics do not show.
    package func unmeteredCursor(_ command: ReadCommand) -> ReadCursor { cursor(command, nil) }

    /// Reads the memtables, and only those healthy SSTables whose tombstones can shadow a timestamp.
    package func cursor(_ command: ReadCommand, shadowing timestamp: Int64) -> ReadCursor {
        cursor(command) { $0.maxTimestamp >= timestamp }
    }

    /// Reads the memtables, and only those healthy SSTables whose tombstones are of interest.
    package func cursor(_ command: ReadCommand, where isWanted: (DeletionSummary) -> Bool) -> ReadCursor {
        shard.mustBeOnLoop()
        var sources: [any SourceCursor] = frozen.map { $0.memtable.makeCursor(command) }
        if let memtable { sources.append(memtable.makeCursor(command)) }
        for file in sstables where isWanted(file.entry.deletions) && damaged[file.generation] == nil {
            if file.canHold(command, shard.cache) { sources.append(file.table.makeCursor(command, cache: shard.cache)) }
        }
        return ReadCursor(sources: sources, isReversed: command.isReversed)
    }

    private func cursor(_ command: ReadCommand, _ meter: ReadMeter?) -> ReadCursor {
        shard.mustBeOnLoop()
        var sources: [any SourceCursor] = []
        if let memtable { sources.append(memtable.makeCursor(command)) }
        for memtable in frozen { sources.append(memtable.memtable.makeCursor(command)) }
        sources += lostSources(command)
        let wanted: [LiveSSTable] = sstables.filter { $0.canHold(command, shard.cache) }
        guard wanted.count > 1, let columns = earlyStopColumns(command) else {
            for sstable in wanted { sources.append(sstable.table.makeCursor(command, cache: shard.cache)) }
            return ReadCursor(sources: sources, isReversed: command.isReversed, meter: meter, dead: dead)
        }
        let cache: BlockCache = shard.cache
        let stages: [StagedSources.Stage] = wanted.map { sstable in
            StagedSources.Stage(maximumTimestamp: sstable.maximumTimestamp) {
                sstable.table.makeCursor(command, cache: cache)
            }
        }
        return ReadCursor(
            sources: sources, isReversed: command.isReversed, later: StagedSources(stages, columns: columns),
            meter: meter)
    }

    /// The tokens of which this shard has lost data of the table, or may have.
    package var incompleteRanges: TokenRanges {
        TokenRanges(damaged.values.flatMap { $0.lost?.runs ?? [$0.entry.tokens] })
    }

    /// Whether this shard has lost data of a token, or may have.
    package func isIncomplete(_ token: Token) -> Bool { !damaged.isEmpty && incompleteRanges.contains(token) }

    /// Sources that fail for the damaged files that refuse some of the wanted tokens.
    func lostSources(_ command: ReadCommand) -> [any SourceCursor] {
        if refusingFiles.isEmpty { return [] }
        #if PLANTS
        if Plant.isOn(.countIncompleteReplica) { return [] }
        #endif
        // By position, not by token: a scan of a ring range starts after the last token of the range before it.
        func isWanted(_ run: ClosedRange<Token>) -> Bool {
            command.partitions.start < PartitionPosition.after(run.upperBound)
                && PartitionPosition.before(run.lowerBound) < command.partitions.end
        }
        return refusingFiles.filter { $0.refused.contains(where: isWanted) }.map { LostSource($0.reason) }
    }

    private func forgetDamage(of removed: [UInt64], isReplaced: Bool) {
        let gone: [LiveSSTable] = sstables.filter { removed.contains($0.generation) }
        if isReplaced {
            for file in gone where file.table.flaw != nil || damaged[file.generation] != nil {
                shard.health.noteMended()
            }
        }
        shard.health.forget(gone.map(\.table.path) + removed.compactMap { damaged[$0]?.path })
        for generation in removed where damaged[generation] != nil { damaged[generation] = nil }
    }

    /// The files that merges may have.
    var mergeable: [LiveSSTable] {
        if damaged.isEmpty, held.isEmpty { return sstables }
        return sstables.filter { damaged[$0.generation] == nil && !held.contains($0.generation) }
    }

    /// Counts a read through a cursor, and begins to measure it.
    private func noteCursor(_ command: ReadCommand) -> ReadMeter {
        var isRange = true
        if case .one(_, let key) = command.partitions {
            isRange = false
            if let sampler = shard.sampler { key.withUnsafeBytes { sampler.noteRead(id, $0) } }
        }
        if isRange { rangeCount &+= 1 } else { readCount &+= 1 }
        return ReadMeter(self, isRange: isRange, memtableCount: frozen.count + (memtable == nil ? 0 : 1))
    }

    /// Of how many memtables and files a read may have to merge what it finds.
    package var memtableCount: Int { frozen.count + (memtable == nil ? 0 : 1) }
    package var sstableCount: Int { sstables.count }
    /// The live SSTables. Each stays readable for as long as it is referenced.
    package var liveSSTables: [SSTable] { sstables.map(\.table) }

    /// The columns that decide a single-row read; nil when all files have to be read.
    private func earlyStopColumns(_ command: ReadCommand) -> [UInt16]? {
        guard command.isSingleRow, canStopEarly(command.columns) else { return nil }
        if command.columns == nil, !definition.statics.isEmpty { return nil }
        return command.columns ?? simpleColumns
    }

    // MARK: Numbers

    public var statistics: TableStatistics { statistics(withPartitions: true) }

    func statistics(withPartitions: Bool) -> TableStatistics {
        var result = TableStatistics()
        if let memtable { TableStore.count(memtable, into: &result) }
        for entry in frozen { TableStore.count(entry.memtable, into: &result) }
        let seconds: Int64 = withPartitions ? shard.host.time.wallSeconds : 0
        let graceStart: Int64 = seconds - Int64(definition.options.gcGraceSeconds)
        for sstable in sstables {
            let numbers: SSTableStatistics = sstable.table.statistics
            result.diskByteCount += sstable.byteCount
            result.estimatedPartitionCount += Int(clamping: numbers.partitionCount)
            result.rowCount += Int(clamping: numbers.rowCount)
            result.tombstoneCount += Int(clamping: numbers.tombstoneCount)
            result.rawByteCount += numbers.rawByteCount
            result.cellCount += numbers.cellCount
            result.largestFileByteCount = max(result.largestFileByteCount, sstable.byteCount)
            result.residentByteCount += sstable.table.residentByteCount
            result.filterByteCount += sstable.table.filterByteCount
            guard withPartitions else { continue }
            result.partitionByteCounts.add(numbers.partitionByteCounts)
            result.partitionCellCounts.add(numbers.partitionCellCounts)
            result.droppableTombstoneCount += numbers.tombstoneDropTimes.count(before: graceStart)
        }
        result.estimatedPartitionCount += result.memtablePartitionCount
        result.sstableCount = sstables.count
        result.writeCount = writeCount
        result.readCount = readCount
        result.filterPassCount = filterPassCount
        result.filterMistakeCount = filterMistakeCount
        result.flushCount = flushCount
        result.rangeCount = rangeCount
        result.flushedByteCount = flushedByteCount
        result.compactedByteCount = compactedByteCount
        result.compactionCount = compactionCount
        result.isFlushPending = !frozen.isEmpty
        result.isCompacting = !merges.isEmpty
        result.droppedFileCount = droppedFileCount
        result.readDepth = readDepth
        let waiting: MergeBacklog = backlog
        result.waitingMergeCount = waiting.mergeCount
        result.waitingFileCount = waiting.fileCount
        result.waitingByteCount = waiting.byteCount
        result.postponed = postponed
        return result
    }

    private static func count(_ memtable: Memtable, into result: inout TableStatistics) {
        result.memtableByteCount += memtable.byteCount
        result.memtablePartitionCount += memtable.statistics.partitionCount
        result.rowCount += memtable.statistics.rowCount
        result.memtableCellCount += memtable.statistics.cellCount
    }
}

/// A memtable that takes no writes any more, on its way into a file.
final class FrozenMemtable {
    let memtable: Memtable
    /// All log records of the table up to here are in this memtable or in earlier ones.
    let flushed: LogPosition
    /// Bytes it had when it was frozen, as the shard's budget counts them.
    let byteCount: Int
    /// Nothing in it reached this node before this second.
    var firstWriteSeconds: Int64 = .min
    /// What it was written to, while only the manifest does not say so yet.
    var file: LiveSSTable?
    /// Told the outcome of the next attempt.
    var waiting: [UnsafeContinuation<StorageError?, Never>] = []

    init(_ memtable: Memtable, flushed: LogPosition) {
        self.memtable = memtable
        self.flushed = flushed
        self.byteCount = memtable.byteCount
    }
}
