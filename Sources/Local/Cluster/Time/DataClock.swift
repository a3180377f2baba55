package import Environment
import Synchronization

/// The clock for writes without a client timestamp, in microseconds since 1970.
///
///     wall clock + correction ─▶ later than the last timestamp assigned or seen ─▶ timestamp
///
/// Ballots, hints and truncations only need an order, and use `HybridClock`. A data timestamp must also be accurate,
/// because it is compared with client timestamps. This clock therefore tracks the local wall clock, follows peers only
/// within the skew of synchronized clocks, and goes back when the wall clock is set back. `latestFutureTimestamp` then holds the
/// latest timestamp assigned before, and writers must check what they overwrite (docs/decisions/clocks.md).
///
/// Shared by all shards of a node.
public final class DataClock: Sendable {
    /// Synchronized clocks differ by less than this.
    package static let maximumSkewMicroseconds: Int64 = 500_000
    /// How far `last` is advanced for per-partition timestamps, so that shards rarely write to it. This is less than
    /// any client needs between a response and its next request.
    private static var leaseMicroseconds: Int64 { 8 }

    private let time: any TimeSource
    /// The latest timestamp that was assigned or seen, and the latest that was assigned.
    private let last = Atomic<Int64>(0)
    private let lastAssigned = Atomic<Int64>(0)
    /// Like `last`, but without the per-partition timestamps.
    private let lastGlobal = Atomic<Int64>(0)
    private let correction = Atomic<Int64>(0)
    private let aheadUntilMicroseconds = Atomic<Int64>(0)
    /// The time of most members minus the monotonic clock, as of the last skew measurement. `.min` before the first.
    private let agreedOffset: Atomic<Int64> = Atomic(.min)
    private let outvoted = Atomic<Bool>(false)
    private let lastSkew = Mutex(ClockSkew())

    package init(time: any TimeSource) {
        self.time = time
    }

    private var now: Int64 { time.wallMicroseconds &+ correction.load(ordering: .relaxed) }

    /// Returns a timestamp later than all that were assigned or seen, except those from before the clock was set back.
    /// The result must not be used while `isOutvoted`.
    public func next() -> Int64 {
        let now: Int64 = self.now
        if outvoted.load(ordering: .relaxed) { return now }
        var known: Int64 = last.load(ordering: .relaxed)
        while true {
            let isSetBack: Bool = wasSetBack(known, now)
            if isSetBack { resume(after: known) }
            let candidate: Int64 = isSetBack ? now : max(now, known &+ 1)
            let (exchanged, original): (Bool, Int64) = last.weakCompareExchange(
                expected: known, desired: candidate, ordering: .relaxed)
            if exchanged {
                lastAssigned.store(candidate, ordering: .releasing)
                lastGlobal.max(candidate, ordering: .relaxed)
                return candidate
            }
            known = original
        }
    }

    /// Like `next`, but writes to different partitions may get the same timestamp. With strictly increasing timestamps,
    /// more than a million writes a second would push the clock into the future.
    ///
    /// Hot: once per write without a client timestamp.
    ///
    /// - Parameters:
    ///   - wall: a current reading of the wall clock.
    ///   - latest: state that the caller keeps for one or more partitions, initially 0.
    public func next(atWall wall: Int64, after latest: inout Int64) -> Int64 {
        let now: Int64 = wall &+ correction.load(ordering: .relaxed)
        let candidate: Int64 = max(now, max(latest, lastGlobal.load(ordering: .relaxed)) &+ 1)
        guard !needsSlowPath, !wasSetBack(max(candidate &- 1, last.load(ordering: .relaxed)), now) else {
            return next()
        }
        if candidate > lastAssigned.load(ordering: .acquiring) {
            let leased: Int64 = max(candidate, now &+ DataClock.leaseMicroseconds)
            last.max(leased, ordering: .relaxed)
            lastAssigned.max(leased, ordering: .releasing)
        }
        latest = candidate
        return candidate
    }

    /// The current reading, which is sent to peers with each frame.
    public var current: Int64 {
        let now: Int64 = self.now
        let known: Int64 = last.load(ordering: .relaxed)
        guard wasSetBack(known, now) else { return max(now, known) }
        // Reset immediately. Otherwise peers would adopt the wrong time once it is close enough to theirs.
        resume(after: known)
        _ = last.compareExchange(expected: known, desired: now, ordering: .relaxed)
        return now
    }

    /// Whether the clock was set back since a timestamp was assigned or seen.
    private func wasSetBack(_ known: Int64, _ now: Int64) -> Bool {
        #if PLANTS
        if InjectedBug.isEnabled(.takeForeignTime) { return false }
        #endif
        return known &- now > DataClock.maximumSkewMicroseconds
    }

    /// Advances to a peer's clock, unless it is further ahead than a synchronized clock can be.
    ///
    /// Hot: once per internode frame.
    package func observe(_ timestamp: Int64) {
        guard timestamp > min(last.load(ordering: .relaxed), lastGlobal.load(ordering: .relaxed)) else { return }
        var isPlausible: Bool = timestamp &- now < DataClock.maximumSkewMicroseconds
        #if PLANTS
        if InjectedBug.isEnabled(.takeForeignTime) { isPlausible = true }
        #endif
        guard isPlausible else { return }
        last.max(timestamp, ordering: .relaxed)
        lastGlobal.max(timestamp, ordering: .relaxed)
    }

    /// The latest timestamp that this node assigned while its clock was ahead, or nil if that is no longer in the
    /// future.
    public var latestFutureTimestamp: Int64? {
        let until: Int64 = aheadUntilMicroseconds.load(ordering: .relaxed)
        if until == 0 { return nil }
        if until > now { return until }
        _ = aheadUntilMicroseconds.compareExchange(expected: until, desired: 0, ordering: .relaxed)
        return nil
    }

    /// Records that this process or an earlier one has already assigned timestamps up to `timestamp`.
    package func resume(after timestamp: Int64) {
        guard timestamp > now else { return }
        aheadUntilMicroseconds.max(timestamp, ordering: .relaxed)
    }

    /// The latest timestamp that may have been assigned, or 0 before the first.
    var latestAssigned: Int64 {
        max(lastAssigned.load(ordering: .relaxed), latestFutureTimestamp ?? 0)
    }

    /// The skew of this clock relative to the peers. Safe to read from any loop.
    package var skew: ClockSkew { lastSkew.withLock { $0 } }

    /// Whether this clock has been compared with the peers since startup.
    package var hasMeasuredSkew: Bool { agreedOffset.load(ordering: .relaxed) != .min }

    /// Like `current`, but the time of most members if this clock is far off. A jump counts only after the next
    /// measurement.
    package var agreed: Int64 {
        let (offset, own): (Int64, Int64) = (agreedOffset.load(ordering: .relaxed), current)
        if offset == .min { return own }
        let expected: Int64 = monotonicMicroseconds &+ offset
        return (own &- expected).magnitude < DataClock.maximumSkewMicroseconds.magnitude ? own : expected
    }

    /// Whether this clock is far from those of most members. Hot: once per write.
    public var isOutvoted: Bool { outvoted.load(ordering: .relaxed) }

    /// The time of most members while they outvote the wall clock; otherwise nil.
    package var replacement: Int64? { isOutvoted ? agreed : nil }

    private var monotonicMicroseconds: Int64 { Int64(clamping: time.monotonicNanoseconds / 1_000) }

    /// Whether a write without a timestamp needs more than `next`. That is the case if this node is outvoted, or has
    /// already assigned timestamps that are ahead of its clock.
    ///
    /// Hot: once per write without a client timestamp.
    public var needsSlowPath: Bool {
        outvoted.load(ordering: .relaxed) || aheadUntilMicroseconds.load(ordering: .relaxed) != 0
    }

    package func apply(_ measured: ClockSkew) {
        lastSkew.withLock { $0 = measured }
        correction.store(measured.correctionMicroseconds, ordering: .relaxed)
        outvoted.store(measured.isOutvoted, ordering: .relaxed)
        agreedOffset.store(now &- measured.aheadMicroseconds &- monotonicMicroseconds, ordering: .relaxed)
    }
}
