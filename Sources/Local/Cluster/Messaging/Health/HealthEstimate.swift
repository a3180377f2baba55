/// The response times of one node, as this node estimates them (docs/decisions/peer-health.md).
///
/// The estimate rises at once to the mean of a report, and then halves every two seconds. A node that pauses or loses packets
/// now and then therefore stays slow between the incidents, and one that has recovered is forgiven within 20 seconds.
///
/// A pure value. Times are nanoseconds of the caller's monotonic clock.
package struct HealthEstimate: Sendable {
    /// Longer waits count as this, which bounds the time to recover.
    package static var ceilingNanoseconds: UInt64 { 1_000_000_000 }
    private static let halfLifeNanoseconds: UInt64 = 2_000_000_000
    /// How long a missing answer makes a node silent if nothing else is heard of it.
    private static let silenceNanoseconds: UInt64 = 3_000_000_000
    /// How long a sample that nothing renews can serve as a yardstick.
    private static let recentNanoseconds: UInt64 = 3_000_000_000
    static let probeIntervalNanoseconds: UInt64 = 250_000_000
    /// The interval for a node that seems healthy, but gets no reads.
    private static let quietProbeIntervalNanoseconds: UInt64 = 1_000_000_000

    private struct Peak: Sendable {
        private var nanoseconds: UInt64 = 0
        private var time: UInt64 = 0
        private var latestNanoseconds: UInt64?
        private var recentUntil: UInt64 = 0

        /// - Parameter isLowerBound: such a sample must not make the node the yardstick for peers that have answered.
        mutating func add(_ sample: UInt64, isLowerBound: Bool = false, at now: UInt64) {
            latestNanoseconds = isLowerBound ? latestNanoseconds.map { max($0, sample) } : sample
            if !isLowerBound { recentUntil = now + recentNanoseconds }
            if sample >= decayed(at: now) { (nanoseconds, time) = (sample, now) }
        }

        func delay(at now: UInt64) -> PeerCondition.Delay {
            let current: UInt64 = decayed(at: now)
            return PeerCondition.Delay(current, yardstick: latestNanoseconds.map { max($0, current) } ?? .max)
        }

        /// Like `delay`, for times that routine probes do not measure. If all nodes have slowed down since the last
        /// sample, it would make those with newer ones seem slow.
        func recentDelay(at now: UInt64) -> PeerCondition.Delay {
            now < recentUntil ? delay(at: now) : PeerCondition.Delay(decayed(at: now))
        }

        private func decayed(at now: UInt64) -> UInt64 {
            let (halvings, rest): (UInt64, UInt64) = (now - min(now, time)).quotientAndRemainder(
                dividingBy: halfLifeNanoseconds)
            let start: UInt64 = nanoseconds >> halvings
            return start - start / 2 * rest / halfLifeNanoseconds
        }
    }

    /// The highest sample of the last 10 to 20 seconds.
    private struct Worst: Sendable {
        private static let periodNanoseconds: UInt64 = 10_000_000_000

        private var (period, current, former): (UInt64, UInt64, UInt64) = (0, 0, 0)

        mutating func add(_ sample: UInt64, at now: UInt64) {
            let present: UInt64 = now / Worst.periodNanoseconds
            if present > period { (period, current, former) = (present, 0, present == period + 1 ? current : 0) }
            current = max(current, sample)
        }

        func nanoseconds(at now: UInt64) -> UInt64 {
            let present: UInt64 = now / Worst.periodNanoseconds
            return present <= period ? max(current, former) : present == period + 1 ? current : 0
        }
    }

    private var worst = Worst()
    private var reads = Peak()
    private var writes = Peak()
    private var disk = Peak()
    private var commitLog = Peak()
    private var fastestNanoseconds: UInt64 = HealthEstimate.ceilingNanoseconds
    private var probedAt: UInt64 = 0
    private var answeredAt: UInt64?
    private var silentUntil: UInt64 = 0
    private var suspectedUntil: UInt64 = 0
    /// When the read estimate last got a sample, or a probe was sent to get one.
    private var sampledAt: UInt64 = 0
    /// Whether the node says that its disk hangs.
    package var isStalled = false

    package init() {}

    package mutating func add(_ times: ResponseTimes, at now: UInt64) {
        if let mean = times.reads.nanoseconds {
            reads.add(mean, isLowerBound: times.reads.isLowerBound, at: now)
            (sampledAt, fastestNanoseconds) = (now, min(fastestNanoseconds, mean))
        }
        if let mean = times.writes.nanoseconds { writes.add(mean, isLowerBound: times.writes.isLowerBound, at: now) }
        // Neither a restart nor a handshake is a sign of further incidents.
        if !times.isOfNewConnection {
            worst.add(max(times.reads.nanoseconds ?? 0, times.writes.nanoseconds ?? 0), at: now)
        }
        if let mean = times.disk.nanoseconds { disk.add(mean, at: now) }
        if let mean = times.commitLog.nanoseconds { commitLog.add(mean, at: now) }
        if times.hasAnswer { (answeredAt, silentUntil) = (now, 0) }
        let isQuiet: Bool = answeredAt.map { now >= $0 + HealthEstimate.ceilingNanoseconds } ?? true
        if times.isUnreachable || times.hasMissingAnswer && isQuiet {
            silentUntil = now + HealthEstimate.silenceNanoseconds
        }
    }

    package func condition(at now: UInt64) -> PeerCondition {
        let ceiling: UInt64 = HealthEstimate.ceilingNanoseconds
        return PeerCondition(
            reads: reads.delay(at: now),
            writes: isStalled ? PeerCondition.Delay(ceiling, yardstick: ceiling) : writes.recentDelay(at: now),
            disk: disk.recentDelay(at: now), worstNanoseconds: worst.nanoseconds(at: now), isSilent: now < silentUntil,
            isStalled: isStalled)
    }

    /// How long a write would take, by what the node has recently said about its commit log. Nil if that is idle.
    func reportedWriteNanoseconds(at now: UInt64) -> UInt64? {
        let (log, trip): (UInt64, UInt64) = (commitLog.recentDelay(at: now).yardstick, reads.delay(at: now).yardstick)
        return log == .max ? nil : log + (trip == .max ? 0 : trip)
    }

    /// Whether the node says that its disk is slow. The disks of the others must then stay known.
    func hasSlowDisk(at now: UInt64) -> Bool { disk.delay(at: now).nanoseconds > PeerCondition.readSlackNanoseconds }

    /// Returns how urgent a probe is: 0 if none is due, and otherwise in proportion to the intervals that have passed. Without
    /// probes, client requests would have to find out whether the node has become slow, or still is.
    package func probeUrgency(forDisk: Bool = false, at now: UInt64) -> UInt64 {
        let delay: UInt64 = max(reads.delay(at: now).nanoseconds, disk.delay(at: now).nanoseconds)
        let mayBeAvoided: Bool =
            delay > PeerCondition.readSlackNanoseconds
            || writes.delay(at: now).nanoseconds > HealthEstimate.ceilingNanoseconds / 2
        var interval: UInt64 =
            mayBeAvoided ? HealthEstimate.probeIntervalNanoseconds : HealthEstimate.quietProbeIntervalNanoseconds
        if now < suspectedUntil { interval = HealthSampling.intervalNanoseconds }
        // Distant nodes are many, and one that has become slower than it was must not wait behind all of them.
        let hasSlowed: Bool =
            now >= silentUntil && delay / 2 > fastestNanoseconds &+ PeerCondition.farBehindNanoseconds / 4
        return (now - min(now, forDisk ? probedAt : sampledAt)) / interval * (hasSlowed ? 16 : 1)
    }

    /// - Parameter forDisk: whether recent reads do not replace a probe, because they may have found their rows in a cache.
    func allowsProbe(forDisk: Bool, at now: UInt64) -> Bool {
        now >= (forDisk ? probedAt : sampledAt) + HealthEstimate.probeIntervalNanoseconds
    }

    /// Asks for frequent probes, because a single one rarely meets a lost packet or a pause. Returns whether that is new.
    mutating func suspect(at now: UInt64) -> Bool {
        exchange(&suspectedUntil, with: now + HealthEstimate.silenceNanoseconds) <= now
    }

    package mutating func noteProbe(at now: UInt64) { (sampledAt, probedAt) = (now, now) }
}
