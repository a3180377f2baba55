import Cluster
import Coordination
import DataModel
import Environment

/// Aggregates several token ranges at once, each into a partial run, and merges those in token order.
///
/// `Sendable` is unchecked because it is confined to its event loop.
final class RangeAggregation: @unchecked Sendable {
    /// The number of ranges that are read at once: one for each shard of the nodes that have replicas of them.
    let width: Int
    /// Whether the replicas of a range have had to be chosen again, which the later ranges then need too.
    var hasReplanned: Bool = false
    /// Set when the result is complete or has failed, so that no further pages are requested.
    private(set) var hasEnded: Bool = false
    private let rangeCount: Int
    private let proxy: ReadProxy

    init(_ ranges: ArraySlice<PlacedRead>, on proxy: ReadProxy) {
        self.width = max(
            1, min(ranges.count, Set(ranges.flatMap { $0.plan.set.natural }).count * proxy.group.slices.count))
        self.rangeCount = ranges.count
        self.proxy = proxy
    }

    /// - Parameter read: reads the whole range at an offset into a partial run.
    /// - Parameter didMerge: called with the offset of each range, in order.
    func merge(
        into run: SelectRun, _ read: @escaping @Sendable (Int, SelectRun) async throws -> Void, didMerge: (Int) -> Void
    ) async throws {
        defer { hasEnded = true }
        var running: [LoopWork<SelectRun, any Error>] = []
        for mergedCount in 0..<rangeCount {
            for offset in (mergedCount + running.count)..<min(rangeCount, mergedCount + width) {
                let partial: SelectRun = run.makePart()
                running.append(
                    LoopWork("aggregate a range", on: proxy.loop, of: proxy.host) {
                        try await read(offset, partial)
                        return partial
                    })
            }
            try run.mergeAggregates(try await running.removeFirst().value())
            // Each range has had the whole tombstone limit.
            run.tombstones.beginPage()
            didMerge(mergedCount)
        }
    }
}
