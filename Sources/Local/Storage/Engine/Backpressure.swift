import DataModel
import Environment

/// Queues the writes that exceed a shard's `WriteBudget`, and lowers their rate while compaction is falling behind.
///
///     write ─▶ within the rate, and queue empty? ─▶ applied
///                 └─▶ .overloaded ─▶ queue ─▶ admitted ─▶ applied
///
/// `Sendable` is unchecked because it is used only on the shard's event loop.
package final class Backpressure: @unchecked Sendable {
    private unowned let shard: ShardStore
    /// The callbacks of throttled writes. Each receives whether its write is admitted.
    private var queue = ThrottledWriteQueue<(Bool) -> Void>()
    private var isPollScheduled = false
    private var rateTimer: (any LoopTimer)?
    private var lastMutationByteCount = 0
    /// How often a write has been queued since startup.
    private(set) var allTimeWaitingCount: Int = 0

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    var waitingCount: Int { queue.count }

    /// Returns whether a new write is within the rate, and charges it if so.
    func admits(_ byteCount: Int, bytesPerSecond: Double) -> Bool {
        queue.admits(byteCount, bytesPerSecond: bytesPerSecond, now: shard.host.time.monotonicNanoseconds)
    }

    /// Queues a write that was rejected with `.overloaded`. Once admitted, it may be rejected again by the commit log
    /// or because memory is exhausted.
    ///
    /// - Parameter call: called later with true when the write is admitted, or false if the deadline passes first.
    package func waitForAdmission(byteCount: Int, until deadlineNanoseconds: UInt64, _ call: @escaping (Bool) -> Void) {
        shard.mustBeOnLoop()
        allTimeWaitingCount += 1
        queue.add(call, byteCount: byteCount, deadlineNanoseconds: deadlineNanoseconds)
        scheduleQueuePoll()
    }

    /// Polls with a timer, because capacity has many sources: a flush, commit log progress, freed disk space.
    private func scheduleQueuePoll() {
        guard !isPollScheduled, queue.count > 0 else { return }
        isPollScheduled = true
        _ = shard.loop.schedule(after: .milliseconds(1)) { [self, shard] in
            isPollScheduled = false
            let rate: Double? =
                shard.maintenance.flusher.flushFailure == nil && !shard.isClosed ? shard.budget.bytesPerSecond : nil
            for next in queue.dequeueReady(bytesPerSecond: rate, now: shard.host.time.monotonicNanoseconds) {
                next.waiter(next.hasTurn)
            }
            scheduleQueuePoll()
        }
    }

    /// Checks after a flush whether compaction is keeping up, and starts throttling if not.
    func checkCompactionBacklog() {
        guard rateTimer == nil, !shard.isClosed, case let depth = compactionDepth,
            depth >= CompactionBackpressure.throttleDepth
        else {
            return
        }
        shard.health.report(.writesThrottled(shard: shard.index, fileCount: depth))
        lastMutationByteCount = shard.budget.mutationByteCount
        rateTimer = shard.schedule(after: .milliseconds(100)) { $0.backpressure.updateRate() }
    }

    /// The maximum number of SSTables awaiting compaction that cover one token.
    var compactionDepth: Int {
        guard shard.options.isCompactionEnabled else { return 0 }
        return shard.tableIDs.reduce(0) { deepest, id in
            // A table with automatic compaction disabled must not throttle writes.
            guard let table = shard.table(id), table.compaction.isAutoCompactionEnabled else { return deepest }
            return max(deepest, table.pendingCompactionDepth)
        }
    }

    private func updateRate() {
        rateTimer = nil
        guard !shard.isClosed else { return }
        let mutationByteCount: Int = shard.budget.mutationByteCount
        shard.budget.updateCompactionBackpressure(
            depth: compactionDepth, writtenByteCount: mutationByteCount - lastMutationByteCount)
        lastMutationByteCount = mutationByteCount
        guard shard.budget.compactionBackpressure.bytesPerSecond != nil else {
            return shard.health.report(.writesUnthrottled(shard: shard.index))
        }
        rateTimer = shard.schedule(after: .milliseconds(100)) { $0.backpressure.updateRate() }
    }

    func cancelTimer() {
        rateTimer?.cancel()
    }
}

extension ShardStore {
    /// How much memory the writes of other coordinators may hold while they wait.
    package var waitingWriteByteLimit: Int { max(8 << 20, options.memtableByteCount / 3 / slices.count) }
}
