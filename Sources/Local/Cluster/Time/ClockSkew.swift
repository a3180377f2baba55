/// The skew of this node's clock relative to the other members.
///
/// The threshold is half a second. Synchronized clocks differ by less, so if this clock is further than that from most
/// others, it is the wrong one.
package struct ClockSkew: Sendable, Hashable {
    /// How far this clock is ahead of the median of the clocks that outvote it. Negative if it is behind, and 0 if it
    /// is not outvoted.
    package var aheadMicroseconds: Int64 = 0
    /// Whether more than half of all members disagree with this clock. The node then assigns no timestamps.
    package var isOutvoted = false
    /// The members whose clocks differ from this one by half a second or more, sorted, and how far they are ahead.
    package var skewedPeers: [Difference] = []
    /// The offset that moves this node's data clock to the median of the clocks within the threshold.
    package var correctionMicroseconds: Int64 = 0

    package struct Difference: Sendable, Hashable {
        package let node: NodeID
        package let aheadMicroseconds: Int64
    }

    package init() {}

    /// A description of the skew, such as "clock is 9 minutes ahead", or nil if the clock is fine.
    package var fault: String? {
        isOutvoted ? "clock is \(ClockSkew.describeOffset(aheadMicroseconds))" : nil
    }

    /// Formats a clock offset, for example as "9 minutes ahead".
    package static func describeOffset(_ ahead: Int64) -> String {
        let side: String = ahead < 0 ? "behind" : "ahead"
        let tenths = Int64(clamping: ahead.magnitude / 100_000)
        switch tenths {
        case ..<100: return "\(tenths / 10).\(tenths % 10) seconds \(side)"
        case ..<1_200: return "\(tenths / 10) seconds \(side)"
        case ..<72_000: return "\(tenths / 600) minutes \(side)"
        case ..<1_728_000: return "\(tenths / 36_000) hours \(side)"
        default: return "\(tenths / 864_000) days \(side)"
        }
    }
}

/// Bounds on the clocks of peers, derived from the round trips of clock requests.
///
///     asked ────▶ the peer's clock shows t ────▶ answered
///     t − answered ≤ the peer's clock − this node's monotonic clock ≤ t − asked
///
/// The bounds are relative to the monotonic clock, so that a change of the local wall clock shows immediately. Each
/// response narrows them. One that contradicts them means that a clock was set. A pure value; all numbers are
/// microseconds.
package struct ClockDifferences: Sendable {
    private struct Bounds {
        var low: Int64
        var high: Int64
        var at: Int64
    }

    private var bounds: [NodeID: Bounds] = [:]
    private var memberCount = 1
    /// Free-running clocks drift apart by less than one part in this many.
    private static let driftDivisor: Int64 = 5_000

    package init() {}

    /// - Parameter others: all members except this node.
    package mutating func setPeers(_ others: [NodeID]) {
        memberCount = others.count + 1
        bounds = bounds.filter { others.contains($0.key) }
    }

    package mutating func record(_ node: NodeID, clock: Int64, asked: Int64, answered: Int64) {
        var measured = Bounds(low: clock &- answered, high: clock &- asked, at: answered)
        if let known = bounds[node] {
            let drift: Int64 = (answered &- known.at) / ClockDifferences.driftDivisor &+ 1
            let low: Int64 = max(measured.low, known.low &- drift)
            let high: Int64 = min(measured.high, known.high &+ drift)
            if low <= high { measured = Bounds(low: low, high: high, at: answered) }
        }
        bounds[node] = measured
    }

    /// - Parameters:
    ///   - wall: this node's wall clock.
    ///   - monotonic: its monotonic clock at the same moment.
    package func skew(wall: Int64, monotonic: Int64) -> ClockSkew {
        let offset: Int64 = wall &- monotonic
        // For each peer, the smallest offset from this clock that the bounds allow.
        let differences: [ClockSkew.Difference] = bounds.sorted { $0.key < $1.key }.map { node, bounds in
            let ahead: Int64 = max(bounds.low &- offset, min(bounds.high &- offset, 0))
            return ClockSkew.Difference(node: node, aheadMicroseconds: ahead)
        }
        let limit: Int64 = DataClock.maximumSkewMicroseconds
        var result = ClockSkew()
        result.skewedPeers = differences.filter { $0.aheadMicroseconds.magnitude >= UInt64(limit) }
        let withinLimit: [Int64] = differences.map(\.aheadMicroseconds).filter { $0.magnitude < UInt64(limit) } + [0]
        result.correctionMicroseconds = ClockDifferences.median(withinLimit)
        for side in [
            result.skewedPeers.filter { $0.aheadMicroseconds > 0 },
            result.skewedPeers.filter { $0.aheadMicroseconds < 0 },
        ]
        where side.count * 2 > memberCount {
            result.isOutvoted = true
            result.aheadMicroseconds = 0 &- ClockDifferences.median(side.map(\.aheadMicroseconds))
        }
        return result
    }

    /// Returns the median, or the lower of the two middle values.
    private static func median(_ values: [Int64]) -> Int64 {
        values.sorted()[(values.count - 1) / 2]
    }
}
