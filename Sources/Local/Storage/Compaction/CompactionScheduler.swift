import DataModel
import Environment
import Primitives

/// Starts the automatic compactions of one shard: several side by side, the small ones never behind the large ones.
///
///     flush, stream, a minute gone by ─▶ requestCompaction ─▶ queue ─▶ what is smallest and has a place ─▶ merge ─▶ queue
///
/// `Sendable` is unchecked because every use is on the loop of its shard.
package final class CompactionScheduler: @unchecked Sendable {
    /// How many merges of at least a size may run at a time.
    private static let places: [(byteCount: Int, count: Int)] = [
        (0, 4), (16 << 20, 3), (256 << 20, 2), (4 << 30, 1),
    ]
    /// How many merges of a shard may run at a time, by themselves.
    package static var mergerLimit: Int { places[0].count }
    /// How often tables are looked at of which nothing is flushed: time makes deletions droppable, and room may appear.
    private static var lookPause: Duration { .seconds(60) }
    /// How long nothing is flushed until more is merged than writes need.
    private static var quietPause: Duration { .seconds(10) }

    private unowned let shard: ShardStore
    private(set) var compactionQueue: [TableStore] = []
    /// What the shard merges by itself.
    private(set) var mergers: [UUID: Merger] = [:]
    /// Looks at tables again of which nothing is flushed.
    private var lookTimer: (any LoopTimer)?
    /// Whether nothing has been flushed for a while.
    private(set) var isQuiet = false
    private var quietTimer: (any LoopTimer)?

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    /// Asks the strategy of a table, soon, whether files should be merged.
    func requestCompaction(_ table: TableStore) {
        shard.mustBeOnLoop()
        guard shard.isOpen, shard.options.isCompactionEnabled, !shard.isClosed, table.isCompactedByItself,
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
                table.forgetPlans()
                requestCompaction(table)
            }
        }
    }

    /// Files have come: a while after the last ones all tables are looked at again.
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
                table.forgetPlans()
                requestCompaction(table)
            }
        }
    }

    /// Starts what may be merged beside what is being merged already.
    func startMergers() {
        while !shard.isClosed, let wish = takeWish() {
            let id: UUID = shard.maintenance.compactor.makeTaskID()
            wish.table.claim(wish.generations)
            mergers[id] = Merger(
                byteCount: wish.byteCount,
                work: shard.host.background.run("compact", on: shard.loop) { [self, shard] in
                    await carryOut(wish)
                    wish.table.unclaim(wish.generations)
                    wish.table.mergeGate.endSharing()
                    mergers[id] = nil
                    // What it has made may be worth the next merge; what could not be done waits for its next occasion.
                    if wish.table.postponed == nil { requestCompaction(wish.table) }
                    startMergers()
                    withExtendedLifetime(shard) {}
                })
        }
    }

    /// Whether another merge of this size may begin.
    private func hasPlace(for byteCount: Int) -> Bool {
        CompactionScheduler.places.allSatisfy { place in
            byteCount < place.byteCount || mergers.values.count { $0.byteCount >= place.byteCount } < place.count
        }
    }

    /// The smallest merge that any table in the queue wants and that has a place. Its table stays in the queue, for it may
    /// want more; tables that want nothing leave it.
    private func takeWish() -> MergeWish? {
        guard hasPlace(for: 0) else { return nil }
        var best: MergeWish?
        compactionQueue.removeAll { table in
            guard table.isCompactedByItself else { return true }
            guard table.compactionBarrierCount == 0, table.mergeGate.isOpen else { return false }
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
        guard table.compactionBarrierCount == 0, table.isCompactedByItself, !shard.isClosed, !generations.isEmpty else {
            return
        }
        // Since the wish was made, older rows may have arrived or tombstones may be held back.
        if wish.kind == .drop, table.expiredFiles(among: table.sstables(generations)).count < generations.count {
            return table.forgetPlans()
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
            table.postponed = nil
        } catch .cancelled {
            // Whoever cancelled it knows why.
        } catch {
            if case .damaged(let path, _, _) = error, table.sstables.contains(where: { $0.table.path == path }) {
                // The file is set aside, and the others are merged without it.
                return shard.maintenance.corruption.noteDamage(of: path, in: table, error)
            }
            guard !shard.isClosed else { return }
            table.postponed = error
            table.forgetPlans()
            compactionQueue.removeAll { $0 === table }
            shard.health.report(.mergeFailed(table: table.title, error))
        }
    }

    /// Ends the merges of a table and keeps others from starting, until the caller takes its barrier away.
    func stopCompaction(of table: TableStore) async {
        table.compactionBarrierCount += 1
        compactionQueue.removeAll { $0 === table }
        while let running = table.merges.first {
            for merge in table.merges { merge.cancel() }
            await withUnsafeContinuation { running.waiting.append($0) }
        }
    }

    /// What the tables in the queue want to be compacted next.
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
            for merge in shard.table(id)?.merges ?? [] { merge.cancel() }
        }
        compactionQueue.removeAll()
    }

    /// Waits until the compactions that it has started have ended.
    func waitUntilStopped() async {
        for merger in mergers.values { await merger.work.wait() }
    }
}

/// A merge that runs in the background.
struct Merger {
    let byteCount: Int
    let work: any BackgroundWork
}

/// Something that a table wants to be done with its files.
struct MergeWish {
    enum Kind {
        /// All that is in the files is dead and may be forgotten.
        case drop
        /// A part that can be done without is damaged.
        case rewrite
        /// The strategy wants them merged.
        case merge
        /// The file may hold partitions that are not to be kept.
        case clean
        /// The files may hold copies of the same texts; see `TextCopies`.
        case findCopies
    }

    let table: TableStore
    let kind: Kind
    let generations: [UInt64]
    let byteCount: Int
}
