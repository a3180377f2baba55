import DataModel
import Environment
import Primitives

/// Starts the automatic compactions of one shard. Several run concurrently, so small ones never wait for large ones.
///
///     flush, stream, periodic check ─▶ requestCompaction ─▶ queue ─▶ smallest with a free slot ─▶ compact ─▶ queue
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
package final class CompactionScheduler: @unchecked Sendable {
    /// The maximum number of concurrent compactions of at least each size.
    private static let places: [(byteCount: Int, count: Int)] = [
        (0, 4), (16 << 20, 3), (256 << 20, 2), (4 << 30, 1),
    ]
    /// The maximum number of concurrent automatic compactions per shard.
    package static var mergerLimit: Int { places[0].count }
    /// The interval for rechecking tables without flushes: tombstones become droppable, and disk space may free up.
    private static var lookPause: Duration { .seconds(60) }
    /// The time without flushes after which the shard compacts more than the write load requires.
    private static var quietPause: Duration { .seconds(10) }

    private unowned let shard: ShardStore
    private(set) var compactionQueue: [TableStore] = []
    /// The running automatic compactions.
    private(set) var mergers: [UUID: Merger] = [:]
    /// The timer that rechecks tables without flushes.
    private var lookTimer: (any LoopTimer)?
    /// Whether nothing has been flushed for a while.
    private(set) var isQuiet = false
    private var quietTimer: (any LoopTimer)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Queues a table, so that its strategy is soon asked for compactions.
    func requestCompaction(_ table: TableStore) {
        shard.mustBeOnLoop()
        guard shard.isOpen, shard.options.isCompactionEnabled, !shard.isClosed,
            table.compaction.isAutoCompactionEnabled,
            table.isWorthALook,
            shard.table(table.id) === table
        else { return }
        if !compactionQueue.contains(where: { $0 === table }) { compactionQueue.append(table) }
        startMergers()
        lookAgainLater()
    }

    private func lookAgainLater() {
        guard lookTimer == nil, !shard.isClosed else { return }
        lookTimer = shard.schedule(after: CompactionScheduler.lookPause) { [unowned self] shard in
            lookTimer = nil
            for id in shard.tableIDs {
                guard let table = shard.table(id), table.changesWithTime else { continue }
                table.compaction.invalidateRequests()
                requestCompaction(table)
            }
        }
    }

    /// Restarts the idle timer after SSTables were added. When it fires, all tables are checked again.
    func waitForQuiet() {
        guard !shard.isClosed else { return }
        isQuiet = false
        quietTimer?.cancel()
        quietTimer = shard.schedule(after: CompactionScheduler.quietPause) { [unowned self] shard in
            guard !shard.isClosed else { return }
            quietTimer = nil
            isQuiet = true
            for id in shard.tableIDs {
                guard let table = shard.table(id),
                    table.sstables.count > UnifiedStrategy.quietDepth || !table.textIndexes.isEmpty
                else { continue }
                table.compaction.invalidateRequests()
                requestCompaction(table)
            }
        }
    }

    /// Starts as many compactions as there are free slots.
    func startMergers() {
        while !shard.isClosed, let wish = takeWish() {
            let id: UUID = shard.maintenance.compactor.makeTaskID()
            wish.table.compaction.claim(wish.generations)
            mergers[id] = Merger(
                byteCount: wish.byteCount,
                work: shard.host.background.run("compact", on: shard.loop) { [self, shard] in
                    await carryOut(wish)
                    wish.table.compaction.unclaim(wish.generations)
                    wish.table.mergeGate.endSharing()
                    mergers[id] = nil
                    // The output may enable another compaction. A postponed one waits for the next trigger.
                    if wish.table.compaction.failure == nil { requestCompaction(wish.table) }
                    startMergers()
                    withExtendedLifetime(shard) {}
                })
        }
    }

    /// Whether another compaction of this size may start.
    private func hasPlace(for byteCount: Int) -> Bool {
        CompactionScheduler.places.allSatisfy { place in
            byteCount < place.byteCount || mergers.values.count { $0.byteCount >= place.byteCount } < place.count
        }
    }

    /// Returns the smallest compaction that a queued table needs and that has a free slot. That table stays queued,
    /// because it may need more. Tables that need nothing are dequeued.
    private func takeWish() -> MergeWish? {
        guard hasPlace(for: 0) else { return nil }
        var best: MergeWish?
        compactionQueue.removeAll { table in
            guard table.compaction.isAutoCompactionEnabled else { return true }
            guard !table.compaction.isBlocked, table.mergeGate.isOpen else { return false }
            let wishes: [MergeWish] = table.wishes
            if let wish = wishes.first(where: { hasPlace(for: $0.byteCount) }),
                best.map({ wish.byteCount < $0.byteCount }) ?? true
            {
                best = wish
            }
            return wishes.isEmpty
        }
        guard let best, best.table.mergeGate.share() else { return nil }
        return best
    }

    private func carryOut(_ wish: MergeWish) async {
        let table: TableStore = wish.table
        let generations: [UInt64] = table.sstables(wish.generations).map(\.generation)
        guard !table.compaction.isBlocked, table.compaction.isAutoCompactionEnabled, !shard.isClosed,
            !generations.isEmpty
        else {
            return
        }
        // Since the request was made, older rows may have arrived or purging may have been put on hold.
        if wish.kind == .drop, table.expiredFiles(among: table.sstables(generations)).count < generations.count {
            return table.compaction.invalidateRequests()
        }
        do throws(StorageError) {
            switch wish.kind {
            case .drop: try await shard.maintenance.compactor.drop(table.sstables(generations), of: table)
            case .rewrite: try await shard.maintenance.compactor.compact(generations, of: table, .scrub)
            case .merge:
                try await shard.maintenance.compactor.compact(
                    generations, of: table, .compaction, isPatient: true, isAutomatic: true)
            case .clean: try await shard.clean(table.sstables(generations), of: table)
            case .findCopies: try await table.findTextCopies(among: table.sstables(generations))
            }
            table.compaction.clearFailure()
        } catch .cancelled {
            // Cancellation is deliberate, so there is nothing to report.
        } catch {
            if case .damaged(let path, _, _) = error, table.sstables.contains(where: { $0.table.path == path }) {
                // Quarantine the corrupt SSTable. The others are compacted without it.
                return shard.maintenance.corruption.noteDamage(of: path, in: table, error)
            }
            guard !shard.isClosed else { return }
            table.compaction.recordFailure(error)
            compactionQueue.removeAll { $0 === table }
            shard.health.report(.mergeFailed(table: table.title, error))
        }
    }

    /// Cancels a table's compactions and blocks new ones until the caller removes the barrier.
    func stopCompaction(of table: TableStore) async {
        table.compaction.addBarrier()
        compactionQueue.removeAll { $0 === table }
        while let running = table.compaction.active.first {
            for merge in table.compaction.active { merge.cancel() }
            await withUnsafeContinuation { running.waiting.append($0) }
        }
    }

    /// The pending compactions of the queued tables.
    var backlog: MergeBacklog {
        compactionQueue.reduce(into: MergeBacklog()) { sum, table in
            let own: MergeBacklog = table.backlog
            sum.mergeCount += own.mergeCount
            sum.fileCount += own.fileCount
            sum.byteCount += own.byteCount
        }
    }

    func cancelTimers() {
        for timer in [lookTimer, quietTimer] { timer?.cancel() }
    }

    /// Cancels the running compactions of all tables and empties the queue.
    func cancelAll() {
        for id in shard.tableIDs {
            for merge in shard.table(id)?.compaction.active ?? [] { merge.cancel() }
        }
        compactionQueue.removeAll()
    }

    /// Waits until the compactions started by this scheduler have finished.
    func waitUntilStopped() async {
        for merger in mergers.values { await merger.work.wait() }
    }
}

/// A compaction that runs in the background.
struct Merger {
    let byteCount: Int
    let work: any BackgroundWork
}

/// A maintenance operation that a table needs on some of its SSTables.
struct MergeWish {
    enum Kind {
        /// The SSTables are fully expired and can be dropped.
        case drop
        /// A nonessential part of the SSTable is corrupt.
        case rewrite
        /// The strategy has selected the SSTables for compaction.
        case merge
        /// The SSTable may contain partitions that the node does not own.
        case clean
        /// The SSTables may contain copies of the same texts; see `TextCopies`.
        case findCopies
    }

    let table: TableStore
    let kind: Kind
    let generations: [UInt64]
    let byteCount: Int
}
