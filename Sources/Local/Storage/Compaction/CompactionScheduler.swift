import Environment
import Primitives

/// Starts the automatic compactions of one shard. Several run concurrently, so small ones never wait for large ones.
///
///     flush, stream, periodic check ─▶ requestCompaction ─▶ queue ─▶ smallest with a free slot ─▶ compact ─▶ queue
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
package final class CompactionScheduler: @unchecked Sendable {
    /// The maximum number of concurrent automatic compactions per shard.
    package static var concurrencyLimit: Int { CompactionSlots.limits[0].count }
    /// The interval for rechecking tables without flushes: tombstones become droppable, and disk space may free up.
    static var recheckInterval: Duration { .seconds(60) }
    /// The time without flushes after which the shard compacts more than the write load requires.
    static var idleDelay: Duration { .seconds(10) }

    /// The age at which a memtable is flushed, because what it deletes or overwrites keeps its space until then.
    private static var memtableAgeSeconds: Int64 { 6 * 3_600 }

    private unowned let shard: ShardStore
    private(set) var compactionQueue: [TableStore] = []
    private(set) var runningCompactions: [UUID: BackgroundCompaction] = [:]
    private var recheckTimer: (any LoopTimer)?
    /// Whether nothing has been flushed for a while.
    private(set) var isQuiet = false
    /// The share of each table that may be garbage. It falls as the disk fills.
    private(set) var garbageLimit: Double = GarbagePolicy.largestLimit
    private var idleTimer: (any LoopTimer)?
    private var reportTimer: (any LoopTimer)?
    private var memtableTimer: (any LoopTimer)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Queues a table, so that its strategy is soon asked for compactions.
    func requestCompaction(_ table: TableStore) {
        guard enqueue(table) else { return }
        startCompactions()
    }

    /// Has the strategies of some tables decide again. Starting compactions after each would ask all queued tables every time.
    private func recheck(_ tables: [TableStore]) {
        for table in tables {
            table.compaction.invalidateRequests()
            enqueue(table)
        }
        startCompactions()
    }

    /// Returns false if the table needs or permits no compaction.
    @discardableResult
    private func enqueue(_ table: TableStore) -> Bool {
        shard.mustBeOnLoop()
        // The table may have become large since its memtable was created.
        if shard.isOpen, table.memtable != nil { watchMemtable(of: table) }
        guard shard.isOpen, shard.options.isCompactionEnabled, !shard.isClosed,
            table.compaction.isAutoCompactionEnabled,
            table.mayNeedCompaction,
            shard.table(table.id) === table
        else { return false }
        if !compactionQueue.contains(where: { $0 === table }) { compactionQueue.append(table) }
        scheduleRecheck()
        return true
    }

    private func scheduleRecheck() {
        guard recheckTimer == nil, !shard.isClosed else { return }
        recheckTimer = shard.schedule(after: CompactionScheduler.recheckInterval) { [unowned self] shard in
            recheckTimer = nil
            // Other shards and other programs fill the disk too.
            shard.maintenance.disk.requestRenewal()
            let tables: [TableStore] = shard.tableIDs.compactMap(shard.table).filter(\.changesWithTime)
            for table in tables {
                if Remainders(table: table).areUrgent { table.compaction.remainders.postponed = [] }
                if !table.compaction.keptBySnapshots.isEmpty {
                    shard.host.background.run("check snapshots", on: shard.loop) { [shard] in
                        if !shard.isClosed { await SnapshotCopies(table: table).reconsider() }
                    }
                }
                if table.hasHiddenRows { shard.reconsiderHiddenRows(of: table) }
            }
            recheck(tables)
        }
    }

    /// Checks every hour for old memtables of large tables, while there are any memtables of such tables.
    func watchMemtable(of table: TableStore) {
        guard memtableTimer == nil, !shard.isClosed, shard.options.isCompactionEnabled,
            table.sstableByteCount >= GarbagePolicy.smallestByteCount
        else { return }
        memtableTimer = shard.schedule(after: .seconds(3_600)) { [unowned self] shard in
            memtableTimer = nil
            let limit: Int64 = shard.host.time.wallSeconds - CompactionScheduler.memtableAgeSeconds
            for table in shard.tableIDs.compactMap(shard.table) where table.memtable != nil && shard.hasLog {
                guard table.sstableByteCount >= GarbagePolicy.smallestByteCount else { continue }
                if table.firstWriteSeconds <= limit { shard.maintenance.flusher.requestFlush(table) }
                watchMemtable(of: table)
            }
        }
    }

    /// Restarts the idle timer after SSTables were added. When it fires, all tables are checked again.
    func restartIdleTimer() {
        guard !shard.isClosed else { return }
        isQuiet = false
        idleTimer?.cancel()
        idleTimer = shard.schedule(after: CompactionScheduler.idleDelay) { [unowned self] shard in
            guard !shard.isClosed else { return }
            idleTimer = nil
            isQuiet = true
            recheck(
                shard.tableIDs.compactMap(shard.table).filter {
                    $0.sstables.count > UnifiedStrategy.quietDepth || !$0.textIndexes.isEmpty
                })
        }
    }

    /// Adapts `garbageLimit` to the free disk space. If it changes notably, all tables are checked again.
    func noteBalance(_ balance: DiskBalance) {
        let limit: Double = GarbagePolicy.limit(
            freeByteCount: balance.freeByteCount + balance.returningByteCount, usedByteCount: balance.tableByteCount)
        let isExtreme: Bool = limit == GarbagePolicy.smallestLimit || limit == GarbagePolicy.largestLimit
        guard abs(limit - garbageLimit) > (isExtreme ? 0 : garbageLimit / 16) else { return }
        garbageLimit = limit
        recheck(shard.tableIDs.compactMap(shard.table))
    }

    /// Starts as many compactions as there are free slots.
    func startCompactions() {
        while !shard.isClosed, let request = nextRequest() {
            let id: UUID = shard.host.makeID()
            let claim: SSTableClaim = SSTableClaim(
                automatic: request.generations,
                settled: request.kind == .removeGarbage ? request.generations : request.settledGenerations,
                of: request.table)
            shard.ledger.addCompactions(1)
            runningCompactions[id] = BackgroundCompaction(
                byteCount: request.byteCount, isSurvey: request.kind == .survey,
                work: shard.host.background.run("compact", on: shard.loop) { [self, shard] in
                    await execute(request, under: claim)
                    claim.release()
                    runningCompactions[id] = nil
                    if continues(after: request) { requestCompaction(request.table) }
                    startCompactions()
                    // Only now, so that writes see no gap between a survey and its compaction.
                    shard.ledger.addCompactions(-1)
                })
        }
    }

    /// The output may enable another compaction. A failed one waits for the next trigger, but what it has left does not.
    private func continues(after request: CompactionRequest) -> Bool {
        if request.table.compaction.failure == nil || request.kind == .rewriteRemainder { return true }
        if request.kind == .survey { return request.table.compaction.hasSurveyed(request.generations) }
        guard let next = request.table.compactionRequests.first else { return false }
        return next.kind == .rewriteRemainder && next.generations.allSatisfy(request.generations.contains)
    }

    /// Reports the shard's backlog and size to `BackgroundRates` in a second, and then for as long as compactions run.
    func scheduleReport() {
        guard reportTimer == nil, !shard.isClosed else { return }
        let earlierByteCount: Int = shard.budget.mutationByteCount
        reportTimer = shard.schedule(after: .seconds(1)) { [unowned self] shard in
            reportTimer = nil
            var (rawByteCount, activeByteCount): (Int, Int) = (0, 0)
            for table in shard.tables.values {
                for file in table.sstables { rawByteCount += file.table.scale(file.table.statistics.rawByteCount) }
                for active in table.compaction.active {
                    activeByteCount += CompactionResult(of: active.run).inputByteCount
                }
            }
            let isBusy: Bool = activeByteCount > 0 || !runningCompactions.isEmpty
            shard.rates.reportData(of: shard.index, rawByteCount: rawByteCount)
            shard.rates.reportCompaction(
                of: shard.index, backlogByteCount: isBusy ? activeByteCount + backlog.byteCount : 0,
                writtenBytesPerSecond: isBusy ? shard.budget.mutationByteCount - earlierByteCount : 0,
                depth: shard.backpressure.compactionDepth)
            if isBusy { scheduleReport() }
        }
    }

    /// Returns the smallest compaction that a queued table needs and that has a free slot. That table stays queued,
    /// because it may need more. Tables that need nothing are dequeued.
    private func nextRequest() -> CompactionRequest? {
        let slots = CompactionSlots(
            running: runningCompactions.values.map(\.byteCount), backgroundByteCount: shard.backgroundByteCount)
        guard slots.admits(0) else { return nil }
        // At startup every table is surveyed, which must leave slots to compactions.
        let isSurveying: Bool = runningCompactions.values.contains(where: \.isSurvey)
        var best: CompactionRequest?
        compactionQueue.removeAll { table in
            guard table.compaction.isAutoCompactionEnabled else { return true }
            guard !table.compaction.isBlocked else { return false }
            var requests: [CompactionRequest] = table.compactionRequests
            // Cleanups would otherwise take every slot from a backlog of flushes, and one survey after another its SSTables.
            if [.clean, .survey].contains(requests.first?.kind), table.compaction.failure == nil,
                PendingCompactions(table: table).areUrgent
            {
                requests = requests.filter { $0.kind == .compact } + requests.filter { $0.kind != .compact }
            }
            if let request = requests.first(where: {
                slots.admits($0.byteCount) && !(isSurveying && $0.kind == .survey)
            }),
                best.map({ request.byteCount < $0.byteCount }) ?? true
            {
                best = request
            }
            return requests.isEmpty
        }
        return best
    }

    private func execute(_ request: CompactionRequest, under claim: SSTableClaim) async {
        let table: TableStore = request.table
        let generations: [UInt64] = table.sstables(request.generations).map(\.generation)
        guard !table.compaction.isBlocked, table.compaction.isAutoCompactionEnabled, !shard.isClosed,
            !generations.isEmpty
        else {
            return
        }
        // Since the request was made, older rows may have arrived or purging may have been put on hold.
        if request.kind == .drop, table.expiredFiles(among: table.sstables(generations)).count < generations.count {
            return table.compaction.invalidateRequests()
        }
        let refusalCount: Int = table.compaction.refusedCopies.count
        do throws(StorageError) {
            switch request.kind {
            case .drop: try await shard.maintenance.compactor.drop(table.sstables(generations), of: table)
            case .rewrite: try await shard.maintenance.compactor.compact(generations, of: table, .scrub)
            case .compact, .compactWhileIdle, .removeGarbage:
                if request.kind == .compactWhileIdle { table.compaction.addIdleCredit(-request.byteCount) }
                try await shard.maintenance.compactor.compact(
                    generations, of: table, isAutomatic: true, resuming: claim)
            case .rewriteRemainder: return try await Remainders(table: table).rewrite(generations[0], under: claim)
            case .survey:
                // It says nothing about the last failure of a compaction.
                return try await table.surveyGarbage(in: table.sstables(generations))
            case .clean: try await shard.clean(table.sstables(generations), of: table)
            case .findDuplicateTexts: try await table.findDuplicateTexts(among: table.sstables(generations))
            }
            table.compaction.clearFailure()
        } catch .cancelled {
            // Cancellation is deliberate, so there is nothing to report.
        } catch {
            if case .damaged(let path, _, _) = error, table.sstables.contains(where: { $0.table.path == path }) {
                // Quarantine the corrupt SSTable. The others are compacted without it.
                return shard.maintenance.corruption.recordCorruption(of: path, in: table, error)
            }
            guard !shard.isClosed else { return }
            // Otherwise the request would come first again, and keep its inputs from smaller compactions.
            if request.kind == .removeGarbage { table.compaction.garbage?.isPostponed = true }
            // The strategy continues with the other SSTables.
            if case .outOfSpace = error, table.compaction.refusedCopies.count != refusalCount { return }
            table.compaction.recordFailure(error)
            compactionQueue.removeAll { $0 === table }
            shard.health.report(.compactionFailed(table: table.displayName, error))
        }
    }

    /// Cancels a table's compactions and blocks new ones until the caller removes the barrier.
    func stopCompaction(of table: TableStore) async {
        table.compaction.addBarrier()
        compactionQueue.removeAll { $0 === table }
        while let running = table.compaction.active.first {
            for compaction in table.compaction.active { compaction.cancel() }
            await withUnsafeContinuation { running.waiting.append($0) }
        }
    }

    /// The pending compactions of the queued tables.
    var backlog: CompactionBacklog {
        compactionQueue.reduce(into: CompactionBacklog()) { sum, table in
            let tableBacklog: CompactionBacklog = table.backlog
            sum.compactionCount += tableBacklog.compactionCount
            sum.fileCount += tableBacklog.fileCount
            sum.byteCount += tableBacklog.byteCount
        }
    }

    func cancelTimers() {
        for timer in [recheckTimer, idleTimer, reportTimer, memtableTimer] { timer?.cancel() }
    }

    /// Cancels the running compactions of all tables and empties the queue.
    func cancelAll() {
        for id in shard.tableIDs {
            for compaction in shard.table(id)?.compaction.active ?? [] { compaction.cancel() }
        }
        compactionQueue.removeAll()
    }

    /// Waits until the compactions started by this scheduler have finished.
    func waitUntilStopped() async {
        for compaction in runningCompactions.values { await compaction.work.wait() }
    }
}

/// A compaction that runs in the background.
struct BackgroundCompaction {
    let byteCount: Int
    let isSurvey: Bool
    let work: any BackgroundWork
}

/// A maintenance operation that a table needs on some of its SSTables.
struct CompactionRequest {
    enum Kind {
        /// The SSTables are fully expired and can be dropped.
        case drop
        /// A nonessential part of the SSTable is corrupt.
        case rewrite
        /// The strategy has selected the SSTables for compaction.
        case compact
        /// The strategy has selected the SSTables because the shard is idle.
        case compactWhileIdle
        /// The SSTables may hold much garbage; see `GarbagePolicy`.
        case survey
        /// A survey has found much garbage in the SSTables.
        case removeGarbage
        /// An interrupted compaction has replaced a part of the SSTable.
        case rewriteRemainder
        /// The SSTable may contain partitions that the node does not own.
        case clean
        /// The SSTables may contain copies of the same texts; see `DuplicateTextDetector`.
        case findDuplicateTexts

        init(_ reason: CompactionPlan.Reason) {
            switch reason {
            case .similarSizes, .tombstones, .window: self = .compact
            case .quiet: self = .compactWhileIdle
            case .survey: self = .survey
            case .garbage: self = .removeGarbage
            }
        }

        /// Whether it only reads a sample of its SSTables.
        var isInspection: Bool { self == .survey || self == .findDuplicateTexts }
    }

    let table: TableStore
    let kind: Kind
    let generations: [UInt64]
    let byteCount: Int
    /// Those of the SSTables that the strategy itself would leave alone. They are no backlog that should slow writes.
    var settledGenerations: [UInt64] = []
}
