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
    private var line = WriteLine<(Bool) -> Void>()
    private var isLineWatched = false
    private var paceTimer: (any LoopTimer)?
    private var lastPaceByteCount = 0

    init(_ shard: ShardStore) {
        self.shard = shard
    }

    var waitingCount: Int { line.count }

    /// Returns whether a new write is within the rate, and charges it if so.
    func admits(_ byteCount: Int, bytesPerSecond: Double) -> Bool {
        line.admits(byteCount, bytesPerSecond: bytesPerSecond, now: shard.host.time.monotonicNanoseconds)
    }

    /// Queues a write that was rejected with `.overloaded`. Once admitted, it may be rejected again by the commit log
    /// or because memory is exhausted.
    ///
    /// - Parameter call: called later with true when the write is admitted, or false if the deadline passes first.
    package func waitForTurn(byteCount: Int, until deadlineNanoseconds: UInt64, _ call: @escaping (Bool) -> Void) {
        shard.mustBeOnLoop()
        line.add(call, byteCount: byteCount, deadlineNanoseconds: deadlineNanoseconds)
        watchLine()
    }

    /// Polls with a timer, because capacity has many sources: a flush, commit log progress, freed disk space.
    private func watchLine() {
        guard !isLineWatched, line.count > 0 else { return }
        isLineWatched = true
        _ = shard.loop.schedule(after: .milliseconds(1)) { [self, shard] in
            isLineWatched = false
            let pace: Double? =
                shard.maintenance.flusher.flushFailure == nil && !shard.isClosed ? shard.budget.bytesPerSecond : nil
            for next in line.call(bytesPerSecond: pace, now: shard.host.time.monotonicNanoseconds) {
                next.waiter(next.hasTurn)
            }
            watchLine()
        }
    }

    /// Checks after a flush whether compaction is keeping up, and starts throttling if not.
    func watchPace() {
        guard paceTimer == nil, !shard.isClosed, case let depth = mergeDepth, depth >= WritePace.slowDepth else {
            return
        }
        shard.health.report(.writesSlowed(shard: shard.index, fileCount: depth))
        lastPaceByteCount = shard.budget.mutationByteCount
        paceTimer = shard.schedule(after: .milliseconds(100)) { $0.backpressure.lookAtPace() }
    }

    /// The maximum number of SSTables awaiting compaction that cover one token.
    private var mergeDepth: Int {
        guard shard.options.isCompactionEnabled else { return 0 }
        return shard.tableIDs.reduce(0) { most, id in
            // A table with automatic compaction disabled must not throttle writes.
            guard let table = shard.table(id), table.compaction.isAutoCompactionEnabled else { return most }
            return max(most, table.waitingDepth)
        }
    }

    private func lookAtPace() {
        paceTimer = nil
        guard !shard.isClosed else { return }
        let taken: Int = shard.budget.mutationByteCount
        shard.budget.adjustPace(depth: mergeDepth, writtenByteCount: taken - lastPaceByteCount)
        lastPaceByteCount = taken
        guard shard.budget.pace.bytesPerSecond != nil else {
            return shard.health.report(.writesAtFullSpeed(shard: shard.index))
        }
        paceTimer = shard.schedule(after: .milliseconds(100)) { $0.backpressure.lookAtPace() }
    }

    func cancelTimer() {
        paceTimer?.cancel()
    }
}
