package import Cluster
package import DataModel

/// The replicas that a keyspace's repair watermarks cover at one epoch. A pure value.
///
/// A watermark states that all replicas have all older data. That stays true when a replica joins by streaming, but not
/// when one joins without data.
package struct WatermarkScope: Sendable {
    private let local: NodeID
    private let ranges: [PlacedRange]
    private let isStreaming: Bool

    /// - Parameter isStreaming: whether pending replicas will have streamed their ranges when they become natural ones.
    package init(_ placement: Placement, local: NodeID, isStreaming: Bool) {
        self.local = local
        self.ranges = placement.scanRanges
        self.isStreaming = isStreaming
    }

    /// Returns the tokens whose watermarks are no longer valid on this node: those it does not replicate, and those
    /// with a new replica that it has not seen streaming them. A node that is being removed or replaced still counts as
    /// a replica, because an abort brings it back and no watermark rises meanwhile.
    ///
    /// - Parameter earlier: nil at the node's start.
    package func voided(since earlier: WatermarkScope?) -> TokenRanges {
        var voided: [RingRange] = []
        var index = 0
        for placed in ranges {
            guard let tokens = placed.range.tokens else { continue }
            let natural: [NodeID] = placed.replicas.natural
            guard natural.contains(local) || placed.replicas.pending.contains(local) || placed.replicas.omitsDead else {
                voided.append(placed.range)
                continue
            }
            guard let earlier else { continue }
            // Both lists are sorted and cover the ring.
            while index < earlier.ranges.count, let old = earlier.ranges[index].range.tokens,
                old.lowerBound <= tokens.upperBound
            {
                let set: ReplicaSet = earlier.ranges[index].replicas
                let filled: [NodeID] = set.natural + (earlier.isStreaming ? set.pending : [])
                let mayBeAborted: Bool = set.omitsDead && earlier.isStreaming
                if old.overlaps(tokens), !mayBeAborted, natural.contains(where: { $0 != local && !filled.contains($0) })
                {
                    voided.append(RingRange(old.clamped(to: tokens)))
                }
                if old.upperBound > tokens.upperBound { break }
                index += 1
            }
        }
        return TokenRanges(voided)
    }
}
