package import Environment
import Synchronization

/// A hybrid logical clock. It stays close to the wall clock, never goes back, and is never behind a timestamp that this
/// node has seen. It orders ballots, hints, batchlog entries and truncations. Data uses `DataClock`.
///
/// Each internode message carries the sender's clock, so later events get later timestamps regardless of the two wall
/// clocks (Kulkarni et al., "Logical Physical Clocks", 2014, with the counter in the low bits of the microseconds).
/// Shared by all shards of a node.
public final class HybridClock: Sendable {
    /// The clock for data timestamps.
    public let data: DataClock
    private let time: any TimeSource
    /// The latest timestamp that was assigned or seen, in microseconds since 1970.
    private let last: Atomic<Int64>
    /// The last result of `nextCutoff`.
    private let cutoff: Atomic<Int64> = Atomic(0)
    /// How far ahead a peer's clock may be before it is ignored.
    private let maximumDriftMicroseconds: Int64

    package init(time: any TimeSource, maximumDriftMicroseconds: Int64 = 60_000_000) {
        self.time = time
        self.data = DataClock(time: time)
        self.last = Atomic(0)
        self.maximumDriftMicroseconds = maximumDriftMicroseconds
    }

    /// Returns a timestamp later than all that were assigned or seen, in microseconds since 1970.
    ///
    /// Hot: once per hint.
    public func next() -> Int64 {
        let now: Int64 = time.wallMicroseconds
        var known: Int64 = last.load(ordering: .relaxed)
        while true {
            let candidate: Int64 = max(now, known &+ 1)
            let (exchanged, original): (Bool, Int64) = last.weakCompareExchange(
                expected: known, desired: candidate, ordering: .relaxed)
            if exchanged { return candidate }
            known = original
        }
    }

    /// The current reading. It does not advance the clock.
    public var current: Int64 { max(time.wallMicroseconds, last.load(ordering: .relaxed)) }

    /// Like `current`, for stored items that must precede later truncations: hints, batches and ballots. If this clock
    /// is too far ahead for peers to follow, the result is the peers' time instead.
    package var date: Int64 { corrected(current) }

    /// Like `next`, with the correction of `date`. Corrected times can repeat.
    package func nextCorrected() -> Int64 { corrected(next()) }

    /// Like `next`, for a truncation. Every later value of `date` is greater than the result.
    package func nextCutoff() -> Int64 {
        let now: Int64 = next()
        cutoff.max(now, ordering: .relaxed)
        return now
    }

    private func corrected(_ timestamp: Int64) -> Int64 {
        let agreed: Int64 = data.agreed
        guard timestamp &- agreed > maximumDriftMicroseconds else { return timestamp }
        return max(agreed, cutoff.load(ordering: .relaxed) &+ 1)
    }

    /// Why this clock is too far ahead for peers to follow, or nil if it is not.
    package var futureSkewReason: String? {
        let ahead: Int64 = data.skew.aheadMicroseconds
        let lead: Int64 = current &- time.wallMicroseconds &+ ahead
        guard lead > maximumDriftMicroseconds else { return nil }
        return ahead > 0
            ? "its clock is \(ClockSkew.describeOffset(lead)); correct the clock and restart the node"
            : "its clock was set back, and its last timestamp is \(ClockSkew.describeOffset(lead)); restart the node"
    }

    /// Whether a node's clock is known to be too far ahead for this one to follow it.
    package func cannotFollow(_ node: NodeID) -> Bool {
        data.skew.skewedPeers.contains { $0.node == node && $0.aheadMicroseconds > maximumDriftMicroseconds }
    }

    /// Advances to a peer's clock. A clock that is too far ahead is ignored, so that one broken clock does not move all
    /// others.
    ///
    /// Hot: once per internode frame.
    ///
    /// - Returns: false if the timestamp was ignored.
    @discardableResult
    public func observe(_ timestamp: Int64) -> Bool {
        var known: Int64 = last.load(ordering: .relaxed)
        if timestamp <= known { return true }
        guard timestamp &- time.wallMicroseconds <= maximumDriftMicroseconds else { return false }
        while timestamp > known {
            let (exchanged, original): (Bool, Int64) = last.weakCompareExchange(
                expected: known, desired: timestamp, ordering: .relaxed)
            if exchanged { return true }
            known = original
        }
        return true
    }
}
