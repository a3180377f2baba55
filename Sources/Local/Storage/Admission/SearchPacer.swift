import DataModel
import Environment

/// Ends the time slices of an index search on one shard. A search of low priority then waits for its next turn.
final class SearchPacer {
    private let shard: ShardStore
    private let shares: Int
    private var sliceStart: UInt64

    init(_ shard: ShardStore, shares: Int) {
        (self.shard, self.shares) = (shard, shares)
        self.sliceStart = shares < ServiceLevel.fullShares ? shard.host.time.monotonicNanoseconds : 0
    }

    func endSlice() async {
        guard shares < ServiceLevel.fullShares else { return }
        let now: UInt64 = shard.host.time.monotonicNanoseconds
        let delay: UInt64 = shard.reads.charge(now - sliceStart, shares: shares, on: shard.index, at: now)
        if delay > 0 { await shard.loop.pause(nanoseconds: delay) }
        sliceStart = shard.host.time.monotonicNanoseconds
    }

    /// Lets the shard's other work run.
    func yield() async {
        await endSlice()
        await Task.yield()
    }
}
