/// Two writes by one client to its own row, the second after the first was acknowledged, and the result of reading it.
package struct WritePair: Sendable {
    /// The source of a write's timestamp.
    package enum Time: String, Sendable {
        /// The client, whose clock is correct.
        case sent = "time of the client"
        /// The coordinator.
        case own = "time of the node"
        /// A conditional write, which observes the first write.
        case decided = "condition"
    }

    package struct Write: Sendable {
        package let time: Time
        /// The index of the node.
        package let node: Int
        package let started: UInt64
        package let ended: UInt64

        package init(_ time: Time, node: Int, started: UInt64, ended: UInt64) {
            self.time = time
            self.node = node
            self.started = started
            self.ended = ended
        }

        var summary: String {
            "write at node \(node + 1), \(time.rawValue), \(started / 1_000) µs to \(ended / 1_000) µs"
        }
    }

    package let first: Write
    package let second: Write
    /// Whether the read returned the second write.
    package let isSeen: Bool

    package init(_ first: Write, _ second: Write, isSeen: Bool) {
        self.first = first
        self.second = second
        self.isSeen = isSeen
    }
}

/// Checks that a later write wins whenever the guarantees about time (docs/decisions/clocks.md) require it, given the
/// nodes' clocks.
package struct TimeChecker: Sendable {
    /// The recorded wall clock of each node, by index.
    private let clocks: [WallClockRecord]
    /// Whether there are only clock faults. Nodes then know the exact skew between nearly correct clocks.
    private let isQuiet: Bool

    /// The maximum skew of synchronized clocks in microseconds, less a margin for the duration of a write.
    private static let maximumSkewMicroseconds: Int64 = 450_000
    /// After this gap, a write is later by every synchronized clock and by every clock that follows one.
    private static let safeGapNanoseconds: UInt64 = 1_050_000_000
    /// Clocks that differ by less than this many microseconds count as equal.
    private static let toleranceMicroseconds: Int64 = 2_000
    /// How long a clock must be steady for the other nodes to know its offset.
    private static let detectionNanoseconds: UInt64 = 3_000_000_000

    package init(_ clocks: [WallClockRecord], isQuiet: Bool) {
        self.clocks = clocks
        self.isQuiet = isQuiet
    }

    package func violation(_ pair: WritePair, of subject: String) -> Violation? {
        guard !pair.isSeen, mustWin(pair) else { return nil }
        return Violation(
            .laterWriteWins, subject: subject, reason: "the second of two writes was acknowledged and is not seen",
            history: [pair.first.summary, pair.second.summary])
    }

    /// Whether the second write must win, regardless of other events.
    package func mustWin(_ pair: WritePair) -> Bool {
        let (first, second): (WritePair.Write, WritePair.Write) = (pair.first, pair.second)
        if second.time == .decided { return true }
        guard let firstOffset = stableOffset(first.node, before: first.started, until: first.ended) else {
            return false
        }
        let isLongAfter: Bool = second.started - first.ended >= TimeChecker.safeGapNanoseconds
        let areSteady: Bool = clocks.indices.allSatisfy {
            stableOffset($0, before: first.started, until: second.ended) != nil
        }
        if second.time == .sent {
            guard firstOffset < TimeChecker.maximumSkewMicroseconds else { return false }
            if isLongAfter { return true }
            let isCorrect: Bool =
                abs(firstOffset) <= TimeChecker.toleranceMicroseconds && hasNoSmallSkew(until: second.ended)
            return areSteady && (isCorrect || (isQuiet && isMajorityCorrect(from: first.started, to: second.ended)))
        }
        if first.node == second.node { return true }
        guard let secondOffset = stableOffset(second.node, before: first.started, until: second.ended),
            abs(firstOffset - secondOffset) < TimeChecker.maximumSkewMicroseconds
        else { return false }
        if isLongAfter { return true }
        return areSteady
            && (isQuiet
                || (abs(firstOffset - secondOffset) <= TimeChecker.toleranceMicroseconds
                    && hasNoSmallSkew(until: second.ended)))
    }

    /// Returns how far a node's clock was ahead, or nil if the offset was not constant for long enough.
    private func stableOffset(_ node: Int, before start: UInt64, until end: UInt64) -> Int64? {
        let detectionStart: UInt64 =
            start > TimeChecker.detectionNanoseconds ? start - TimeChecker.detectionNanoseconds : 0
        let offsetRanges: [ClosedRange<Int64>] = clocks[node].ahead(from: detectionStart, to: end)
        guard offsetRanges.count == 1,
            offsetRanges[0].upperBound - offsetRanges[0].lowerBound <= TimeChecker.toleranceMicroseconds
        else {
            return nil
        }
        return offsetRanges[0].upperBound
    }

    /// Whether no clock has ever been wrong by so little that other nodes would follow it.
    private func hasNoSmallSkew(until end: UInt64) -> Bool {
        clocks.allSatisfy { clock in
            clock.ahead(from: 0, to: end).allSatisfy { offsets in
                let isCorrect: Bool =
                    max(abs(offsets.lowerBound), abs(offsets.upperBound)) <= TimeChecker.toleranceMicroseconds
                return isCorrect || offsets.lowerBound > 600_000 || offsets.upperBound < -600_000
            }
        }
    }

    /// Whether a majority of the clocks were correct for long enough.
    private func isMajorityCorrect(from start: UInt64, to end: UInt64) -> Bool {
        let correctCount: Int = clocks.indices.count { node in
            stableOffset(node, before: start, until: end).map { abs($0) <= TimeChecker.toleranceMicroseconds } ?? false
        }
        return correctCount * 2 > clocks.count
    }
}
