/// A reading of a node's `HealthEstimate`.
///
/// No response time is slow by itself. A node is slow by its *lag* behind the best of those that could take its place, so
/// that none is avoided when all are busy.
package struct PeerCondition: Sendable, Equatable {
    package struct Delay: Sendable, Equatable {
        package let nanoseconds: UInt64
        /// What other nodes are compared with. It does not decay below the last sample, and is `.max` without a valid one.
        let yardstick: UInt64

        /// The time to expect, even after a while without samples.
        package var expectedNanoseconds: UInt64 { yardstick == .max ? nanoseconds : yardstick }

        init(_ nanoseconds: UInt64 = 0, yardstick: UInt64 = .max) {
            (self.nanoseconds, self.yardstick) = (nanoseconds, yardstick)
        }

        fileprivate func lag(behind best: UInt64, slack: UInt64) -> UInt64 {
            best == .max ? 0 : nanoseconds &- min(nanoseconds, 2 &* best &+ slack)
        }
    }

    /// The best response times among some nodes.
    package struct Yardstick: Sendable {
        fileprivate var reads: UInt64 = .max
        fileprivate var writes: UInt64 = .max
        fileprivate var disk: UInt64 = .max
        fileprivate var worst: UInt64 = .max

        package init() {}

        /// Includes a node that may have had no writes yet, as an alternative to one whose disk hangs.
        package mutating func includeEvenIfUntried(_ condition: PeerCondition) {
            include(condition)
            if condition.writes.yardstick == .max { writes = min(writes, condition.reads.yardstick) }
        }

        /// A node that has had no reads, as in a remote datacenter, would answer a probe as soon as a write.
        package mutating func include(_ condition: PeerCondition) {
            reads = min(
                reads, condition.reads.yardstick == .max ? condition.writes.yardstick : condition.reads.yardstick)
            writes = min(writes, condition.writes.yardstick)
            if condition.worstNanoseconds != 0 { worst = min(worst, condition.worstNanoseconds) }
            disk = min(disk, condition.disk.yardstick)
        }
    }

    package var reads = Delay()
    package var writes = Delay()
    /// How long the node says that a read of its disk takes. It is compared only with what others say.
    package var disk = Delay()
    /// The highest response time of the last 10 to 20 seconds, or 0 without samples.
    var worstNanoseconds: UInt64 = 0
    /// Whether the node has answered nothing for a second, or cannot be reached.
    package var isSilent = false
    /// Whether the node says that its disk hangs.
    package var isStalled = false

    /// A node has no lag while it takes at most twice as long as the best, plus this. Syncs vary more than reads.
    static var readSlackNanoseconds: UInt64 { 1_000_000 }
    private static var writeSlackNanoseconds: UInt64 { 5_000_000 }
    /// The lag from which a node is *far behind*: no longer worth waiting for if another can answer instead.
    package static var farBehindNanoseconds: UInt64 { 50_000_000 }

    /// Returns the node's lag in nanoseconds. Slow writes count for reads too, which wait until their rows are durable.
    /// Nodes that are silent or stalled all have the same, highest lag.
    package func lag(behind best: Yardstick) -> UInt64 {
        if isSilent || isStalled { return HealthEstimate.ceilingNanoseconds }
        return max(
            reads.lag(behind: best.reads, slack: PeerCondition.readSlackNanoseconds),
            disk.lag(behind: best.disk, slack: PeerCondition.readSlackNanoseconds), writeLag(behind: best))
    }

    /// Returns how far the node's recent incidents exceed those of the steadiest one. It ranks distant nodes, whose round trip
    /// hides a pause or a lost packet from `lag` within two seconds.
    package func unsteadiness(beside best: Yardstick) -> UInt64 {
        guard best.worst != .max else { return 0 }
        return worstNanoseconds &- min(worstNanoseconds, best.worst &* 3 / 2 &+ PeerCondition.writeSlackNanoseconds)
    }

    /// Like `lag`, for a request that only writes.
    ///
    /// A node that is avoided gets no writes, so their estimate decays. Probes still measure its link, which a write crosses too.
    package func writeLag(behind best: Yardstick) -> UInt64 {
        if isSilent || isStalled { return HealthEstimate.ceilingNanoseconds }
        let lag: UInt64 = writes.lag(behind: best.writes, slack: PeerCondition.writeSlackNanoseconds)
        guard writes.yardstick == .max else { return lag }
        let roundTrip: Delay = Delay(reads.nanoseconds &- min(reads.nanoseconds, disk.nanoseconds))
        let usual: UInt64 = best.writes == .max ? best.reads : max(best.reads, best.writes)
        return max(lag, roundTrip.lag(behind: usual, slack: PeerCondition.writeSlackNanoseconds))
    }
}

/// The nodes that background work avoids where it has a choice.
package struct Laggards: Sendable {
    package var slow: Set<NodeID> = []
    /// Those of them whose disk hangs.
    package var stalled: Set<NodeID> = []

    package init() {}
}
