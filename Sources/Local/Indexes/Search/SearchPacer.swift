import DataModel
import Environment

/// Ends the time slices of an index search on one shard. A search of low priority then waits for its next turn.
package final class SearchPacer {
    let shard: any IndexingShard
    private let shares: Int
    private var sliceStart: UInt64

    package init(_ shard: any IndexingShard, shares: Int) {
        (self.shard, self.shares) = (shard, shares)
        self.sliceStart = shares < ServiceLevel.fullShares ? shard.host.time.monotonicNanoseconds : 0
    }

    package func endSlice() async {
        guard shares < ServiceLevel.fullShares else { return }
        let now: UInt64 = shard.host.time.monotonicNanoseconds
        let delay: UInt64 = shard.chargeSlice(now - sliceStart, shares: shares, at: now)
        if delay > 0 { await shard.loop.pause(nanoseconds: delay) }
        sliceStart = shard.host.time.monotonicNanoseconds
    }

    /// Lets the shard's other work run.
    package func yield() async {
        await endSlice()
        await Task.yield()
    }
}
