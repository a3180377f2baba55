public import DataModel
import Environment
public import Primitives

/// One table on one shard: its active memtable, the memtables that are being flushed, and its SSTables.
///
/// `Sendable` is unchecked because it is used only on the shard's event loop. Requests arrive through `ShardStore`,
/// which callers can reach only by running on that loop.
public final class TableStore: @unchecked Sendable {
    /// Whether writes go to the commit log, and whether they always have.
    enum Logging {
        case off
        /// Every write since startup has been logged.
        case always
        /// Writes are logged again, but the memtables may have earlier ones that the commit log lacks.
        case resumed
    }

    public internal(set) var definition: TableDefinition
    /// Whether writes go to the commit log (the keyspace's `durable_writes`).
    public internal(set) var isLogged: Bool {
        get { logging != .off }
        set {
            guard newValue != isLogged else { return }
            logging = newValue ? .resumed : .off
            renewUnloggedSalt()
        }
    }
    private(set) var logging: Logging
    /// Part of the counter ID. It is not persisted, because unlogged counts can be lost undetectably.
    private(set) var unloggedSalt: UInt64 = 0
    /// Whether the table is missing from the engine's schema. Its data is kept but not queried.
    public internal(set) var isOrphan: Bool
    /// Whether the table is being dropped or has been dropped, in which case it rejects writes.
    public internal(set) var isDropped = false

    /// The active memtable, created by the first write.
    var memtable: Memtable?
    /// Nothing in the memtable reached this node before this second.
    var firstWriteSeconds: Int64 = .min
    /// The memtables that are being flushed, oldest first.
    var frozen: [FrozenMemtable] = []
    /// Sorted by maximum timestamp, newest first.
    private(set) var sstables: [LiveSSTable] = []
    /// This shard's part of their size.
    private(set) var sstableByteCount: Int = 0
    /// Whether any of them has hidden rows, which only cursors skip. Hot: once per read.
    private(set) var hasHiddenRows: Bool = false
    /// Whether a `CellSelection` can save reads anything.
    package private(set) var hasLargeRows: Bool = false
    private(set) var hiddenTokens: TokenRanges = .none
    /// Every change invalidates the compaction requests, which depend on it.
    var rangeState = TableRangeState() {
        didSet {
            compaction.invalidateRequests()
            if rangeState.states != oldValue.states {
                shard.health.setStates(rangeState.states, of: id, shard: shard.index)
            }
        }
    }
    /// Whether rows have been removed since `rangeState.owned` was set.
    var hasDroppedForeignRows = false
    /// `TableDefinition.incarnation`. Hot: once per write.
    public private(set) var incarnation: UInt64 = 0
    unowned let shard: ShardStore

    /// Whether every regular column is single-cell and not a counter.
    private(set) var isMultiCellFree: Bool = false
    /// The IDs of the single-cell regular columns, ascending. A read of only these columns may stop early.
    private(set) var simpleColumns: [UInt16] = []
    /// Nil before format 16, because earlier releases hash them.
    package private(set) var droppedCells: DroppedCells?
    /// Set by the replica when the schema changes. Hot: once per write.
    public var writeStages: WriteStages = []
    /// Whether this is a materialized view that some node may not have built yet.
    package var isUnbuiltView: Bool = false

    var counters = TableCounters()
    var meters = TableMeters()
    var compaction = CompactionState()
    var hashCache = HashCache()
    /// The known dead clustering ranges.
    let dead = DeadRows()
    var indexes: [TableIndex] = []

    init(_ definition: TableDefinition, isLogged: Bool, isOrphan: Bool = false, shard: ShardStore) {
        self.definition = definition
        self.logging = isLogged ? .always : .off
        self.isOrphan = isOrphan
        self.shard = shard
        applyDefinition()
        droppedCells = findDroppedCells()
        renewUnloggedSalt()
    }

    private func renewUnloggedSalt() {
        if definition.isCounter, !isLogged { unloggedSalt = shard.host.entropy.next() }
    }

    public var id: UUID { definition.id }
    var displayName: String { isOrphan ? "\(id)" : "\(definition.keyspace).\(definition.name)" }

    func replaceDefinition(_ definition: TableDefinition) {
        let before: TableOptions = self.definition.options
        // Cached hashes omit purgeable data, so they are valid only as long as purgeable data stays purgeable.
        if before.gcGraceSeconds != definition.options.gcGraceSeconds
            || before.tombstoneGC != definition.options.tombstoneGC
        {
            markChanged()
        }
        self.definition = definition
        applyDefinition()
        updateDroppedCells()
        // A re-added column may have live values again.
        dead.invalidate()
        if before.compaction != definition.options.compaction { shard.maintenance.scheduler.requestCompaction(self) }
    }

    private func findDroppedCells() -> DroppedCells? {
        shard.directory.manifestFormat >= .indexExpiry ? DroppedCells(of: definition) : nil
    }

    /// Call it after the definition or the format has changed.
    func updateDroppedCells() {
        let previous: DroppedCells? = exchange(&droppedCells, with: findDroppedCells())
        guard previous?.columnCount != droppedCells?.columnCount else { return }
        markChanged()
        compaction.garbage = nil
        shard.maintenance.scheduler.requestCompaction(self)
    }

    private func applyDefinition() {
        incarnation = definition.incarnation
        compaction.setStrategy(CompactionStrategies.makeLeniently(definition.options.compaction))
        updateIndexes()
        simpleColumns = definition.regulars.filter { !$0.type.isMultiCell && $0.type != .counter }.map(\.id).sorted()
        isMultiCellFree = simpleColumns.count == definition.regulars.count
        // A view's liveness cells may be in any SSTable, so its reads never stop early.
        if definition.isView { (simpleColumns, isMultiCellFree) = ([], false) }
    }

    /// Records that the SSTables' contents changed in `tokens`, or everywhere if nil. Call it in the same synchronous
    /// step that adds or removes the SSTables.
    package func markChanged(_ tokens: ClosedRange<Token>? = nil) {
        dead.invalidate()
        hashCache.invalidate(tokens)
    }

    /// Runs `body`, which changes the SSTables' contents in `tokens`, or everywhere if nil. The cached hashes are
    /// invalidated durably by the manifest edit in `body`, and no new ones are cached until it returns.
    func change<Value>(
        _ tokens: [ClosedRange<Token>]?, _ body: () async throws(StorageError) -> Value
    ) async throws(StorageError) -> Value {
        func mark() {
            guard let tokens else { return markChanged() }
            for run in tokens { markChanged(run) }
        }
        mark()
        hashCache.beginChange()
        defer {
            hashCache.endChange()
            mark()
        }
        return try await body()
    }

    /// Adds and removes SSTables, atomically for readers.
    func replaceSSTables(removing removed: [UInt64], adding added: [LiveSSTable]) {
        // The uncompacted remainder of an input is added back under the same generation.
        let gone: [UInt64] = removed.filter { generation in !added.contains { $0.generation == generation } }
        if !gone.isEmpty { clearCorruption(of: gone, isReplaced: !added.isEmpty) }
        for claim in compaction.claims { claim.follow(removed, into: added) }
        compaction.invalidateRequests()
        if removed.isEmpty { compaction.addIdleCredit(added.reduce(0) { $0 + $1.table.scale($1.byteCount) }) }
        if hashCache.isChanging { dead.invalidate() }
        sstables.removeAll { removed.contains($0.generation) }
        for index in indexes { shard.directory.retire(index.remove(gone)) }
        for file in added { shard.maintenance.corruption.watch(file, of: self) }
        sstables += added
        let byteCount: Int = sstables.reduce(0) { $0 + $1.table.scale($1.byteCount) }
        shard.ledger.sstablesChanged(
            in: DiskLedger.Store(table: id, shard: shard.index),
            by: byteCount - exchange(&sstableByteCount, with: byteCount),
            largestByteCount: sstables.lazy.map(byteCountWithIndexes).max() ?? 0)
        hiddenTokens = TokenRanges(sstables.filter(\.hasHiddenRows).flatMap(\.entry.discarded.runs))
        hasHiddenRows = !hiddenTokens.isEmpty
        hasLargeRows = sstables.contains { $0.table.chunks != nil }
        sstables.sort { left, right in
            left.maximumTimestamp != right.maximumTimestamp
                ? left.maximumTimestamp > right.maximumTimestamp : left.generation > right.generation
        }
        if !added.isEmpty { shard.maintenance.indexBuilder.requestIndexing(self) }
    }

    /// Adopts changed manifest entries of the same SSTables.
    func updateEntries(_ entries: [ShardManifest.File]) {
        for entry in entries {
            rangeState.corruptSSTables[entry.generation]?.entry = entry
            sstables = sstables.map { $0.generation == entry.generation ? LiveSSTable($0.table, entry: entry) : $0 }
        }
        replaceSSTables(removing: [], adding: [])
    }

    // MARK: Reads

    /// Starts a read that merges all memtables and SSTables of the table.
    package func cursor(_ command: ReadCommand, selecting selection: CellSelection? = nil) -> ReadCursor {
        cursor(command, selection, startReadMeter(command))
    }

    /// Whether all nodes end the range tombstones of a page with its last row, so that their digests agree (format 16).
    package var mayClipRanges: Bool { shard.directory.manifestFormat >= .indexExpiry }

    /// Starts an internal read, which is not counted in the statistics.
    package func unmeteredCursor(_ command: ReadCommand, selecting selection: CellSelection? = nil) -> ReadCursor {
        cursor(command, selection, nil)
    }

    /// Reads the memtables, and only those healthy SSTables whose tombstones can shadow a timestamp.
    package func cursor(_ command: ReadCommand, shadowing timestamp: Int64) -> ReadCursor {
        cursor(command) { $0.maxTimestamp >= timestamp }
    }

    /// Reads the memtables, and only those healthy SSTables whose tombstone summary satisfies `isIncluded`.
    package func cursor(_ command: ReadCommand, where isIncluded: (DeletionSummary) -> Bool) -> ReadCursor {
        shard.mustBeOnLoop()
        var sources: [any SourceCursor] = frozen.map { $0.memtable.makeCursor(command) }
        if let memtable { sources.append(memtable.makeCursor(command)) }
        for file in sstables
        where isIncluded(file.entry.deletions) && rangeState.corruptSSTables[file.generation] == nil {
            if file.canHold(command, shard.cache) { sources.append(file.table.makeCursor(command, cache: shard.cache)) }
        }
        return ReadCursor(sources: sources, isReversed: command.isReversed)
    }

    private func cursor(_ command: ReadCommand, _ selection: CellSelection?, _ meter: ReadMeter?) -> ReadCursor {
        let cursor: ReadCursor = mergeSources(command, selection, meter)
        if droppedCells != nil { cursor.droppedCells = droppedCells }
        return cursor
    }

    private func mergeSources(_ command: ReadCommand, _ selection: CellSelection?, _ meter: ReadMeter?) -> ReadCursor {
        shard.mustBeOnLoop()
        var sources: [any SourceCursor] = []
        if let memtable { sources.append(memtable.makeCursor(command)) }
        for memtable in frozen { sources.append(memtable.memtable.makeCursor(command)) }
        sources += lostSources(command)
        let candidates: [LiveSSTable] = sstables.filter { $0.canHold(command, shard.cache) }
        guard candidates.count > 1, let columns = earlyStopColumns(command) else {
            if candidates.count >= SSTableChain.leastSSTableCount, case .one = command.partitions {
                sources += SSTableChain.sources(of: candidates.map(\.table), command, selecting: selection, shard.cache)
            } else {
                for sstable in candidates {
                    sources.append(sstable.table.makeCursor(command, selecting: selection, cache: shard.cache))
                }
            }
            return ReadCursor(
                sources: sources, isReversed: command.isReversed, meter: meter, dead: dead,
                hasLazyRanges: command.readsRangesLazily, selection: selection)
        }
        let cache: BlockCache = shard.cache
        let stages: [StagedSources.Stage] = candidates.map { sstable in
            StagedSources.Stage(maximumTimestamp: sstable.maximumTimestamp) {
                sstable.table.makeCursor(command, selecting: selection, cache: cache)
            }
        }
        return ReadCursor(
            sources: sources, isReversed: command.isReversed, later: StagedSources(stages, columns: columns),
            meter: meter, selection: selection)
    }

    /// The tokens for which this shard has lost, or may have lost, data of the table.
    package var incompleteRanges: TokenRanges {
        rangeState.incomplete
    }

    /// Whether this shard may lack data for a token.
    package func isIncomplete(_ token: Token) -> Bool { rangeState.unserved.contains(token) }

    /// Returns a failing cursor if reads of some of the requested tokens are refused.
    func lostSources(_ command: ReadCommand) -> [any SourceCursor] {
        if rangeState.refused.isEmpty { return [] }
        #if PLANTS
        if InjectedBug.isEnabled(.countIncompleteReplica) { return [] }
        #endif
        // Compare positions, not tokens: a scan of a ring range starts after the last token of the previous range.
        func overlapsRead(_ run: ClosedRange<Token>) -> Bool {
            command.partitions.start < PartitionPosition.after(run.upperBound)
                && PartitionPosition.before(run.lowerBound) < command.partitions.end
        }
        guard rangeState.refused.runs.contains(where: overlapsRead) else { return [] }
        let file: CorruptSSTable? = rangeState.lostFiles.first { overlapsRead($0.entry.tokens) }
        return (file?.reason ?? incompleteRangeReport?.reason).map { [LostSource($0)] } ?? []
    }

    private func clearCorruption(of removed: [UInt64], isReplaced: Bool) {
        let gone: [LiveSSTable] = sstables.filter { removed.contains($0.generation) }
        if isReplaced {
            for file in gone
            where file.table.toleratedCorruption != nil || rangeState.corruptSSTables[file.generation] != nil {
                shard.health.recordHealed()
            }
        }
        shard.health.forget(gone.map(\.table.path) + removed.compactMap { rangeState.corruptSSTables[$0]?.path })
        for generation in removed where rangeState.corruptSSTables[generation] != nil {
            rangeState.corruptSSTables[generation] = nil
        }
    }

    /// The SSTables that are eligible for compaction.
    var compactable: [LiveSSTable] {
        if rangeState.corruptSSTables.isEmpty, compaction.held.isEmpty { return sstables }
        return sstables.filter {
            rangeState.corruptSSTables[$0.generation] == nil && !compaction.held.contains($0.generation)
        }
    }

    /// Counts a cursor read and starts measuring it.
    private func startReadMeter(_ command: ReadCommand) -> ReadMeter {
        var isRange = true
        if case .one(let token, let key) = command.partitions {
            isRange = false
            if RecentRequests.includes(counters.readCount &+ 1) {
                key.withUnsafeBytes { shard.sampleRequest(id, token, $0) }
            }
            if let sampler = shard.sampler { key.withUnsafeBytes { sampler.recordRead(id, $0) } }
        }
        if isRange { counters.rangeCount &+= 1 } else { counters.readCount &+= 1 }
        return ReadMeter(self, isRange: isRange, memtableCount: frozen.count + (memtable == nil ? 0 : 1))
    }

    /// The number of memtables and SSTables that a read may have to merge.
    package var memtableCount: Int { frozen.count + (memtable == nil ? 0 : 1) }
    package var sstableCount: Int { sstables.count }
    /// The live SSTables. Each stays readable for as long as it is referenced.
    package var liveSSTables: [SSTable] { sstables.map(\.table) }

    /// Returns the columns that let a single-row read stop early, or nil if all SSTables must be read.
    private func earlyStopColumns(_ command: ReadCommand) -> [UInt16]? {
        guard command.isSingleRow, canStopEarly(command.columns) else { return nil }
        if command.columns == nil, !definition.statics.isEmpty { return nil }
        return command.columns ?? simpleColumns
    }

    // MARK: Statistics

    public var statistics: TableStatistics { statistics(withPartitions: true) }

    package func statistics(withPartitions: Bool) -> TableStatistics {
        var result = TableStatistics(counters)
        if let memtable { TableStore.count(memtable, into: &result) }
        for entry in frozen { TableStore.count(entry.memtable, into: &result) }
        let seconds: Int64 = withPartitions ? shard.host.time.wallSeconds : 0
        let graceStart: Int64 = definition.options.graceStart(at: seconds)
        for sstable in sstables {
            let sstableStatistics: SSTableStatistics = sstable.table.statistics
            result.diskByteCount += sstable.table.scale(sstable.byteCount)
            result.estimatedPartitionCount += sstable.table.scale(sstableStatistics.partitionCount)
            result.rowCount += sstable.table.scale(sstableStatistics.rowCount)
            result.tombstoneCount += sstable.table.scale(sstableStatistics.tombstoneCount)
            result.rawByteCount += sstable.table.scale(sstableStatistics.rawByteCount)
            result.cellCount += sstable.table.scale(sstableStatistics.cellCount)
            result.largestFileByteCount = max(result.largestFileByteCount, sstable.byteCount)
            result.residentByteCount += sstable.table.residentByteCount
            result.filterByteCount += sstable.table.filterByteCount
            guard withPartitions else { continue }
            result.partitionByteCounts.add(sstableStatistics.partitionByteCounts)
            result.partitionCellCounts.add(sstableStatistics.partitionCellCounts)
            result.droppableTombstoneCount += sstableStatistics.tombstoneDropTimes.count(before: graceStart)
        }
        result.estimatedPartitionCount += result.memtablePartitionCount
        result.sstableCount = sstables.count
        result.isFlushPending = !frozen.isEmpty
        result.isCompacting = !compaction.active.isEmpty
        result.readDepth = readDepth
        result.reclaimableByteCount = reclaimableByteCount
        let waiting: CompactionBacklog = backlog
        result.pendingCompactionCount = waiting.compactionCount
        result.waitingFileCount = waiting.fileCount
        result.waitingByteCount = waiting.byteCount
        result.compactionFailure = compaction.failure
        return result
    }

    /// A low estimate of the number of partitions, which assumes that overlapping SSTables hold the same ones.
    package var leastPartitionCount: Int {
        let stored: Int = sstables.reduce(0) { $0 + $1.table.scale($1.table.statistics.partitionCount) }
        return max(stored / max(1, readDepth), memtable?.statistics.partitionCount ?? 0)
    }

    private static func count(_ memtable: Memtable, into result: inout TableStatistics) {
        result.memtableByteCount += memtable.byteCount
        result.memtablePartitionCount += memtable.statistics.partitionCount
        result.rowCount += memtable.statistics.rowCount
        result.memtableCellCount += memtable.statistics.cellCount
    }
}

/// A memtable that no longer accepts writes and is waiting to be flushed.
final class FrozenMemtable {
    let memtable: Memtable
    /// All of the table's commit log records up to this position are in this memtable or in earlier ones.
    let flushed: LogPosition
    /// Its size when it was frozen, as counted by the shard's budget.
    let byteCount: Int
    /// Nothing in it reached this node before this second.
    var firstWriteSeconds: Int64 = .min
    /// The flushed SSTable, while it is not yet in the manifest.
    var file: LiveSSTable?
    /// Tasks waiting for the outcome of the next flush attempt.
    var waiting: [UnsafeContinuation<StorageError?, Never>] = []

    init(_ memtable: Memtable, flushed: LogPosition) {
        self.memtable = memtable
        self.flushed = flushed
        self.byteCount = memtable.byteCount
    }
}
