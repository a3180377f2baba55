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
    static let probeIntervalNanoseconds: UInt64 = 250_000_000

    private struct Peak: Sendable {
        private var nanoseconds: UInt64 = 0
        private var time: UInt64 = 0
        private var latestNanoseconds: UInt64?

        mutating func add(_ sample: UInt64, at now: UInt64) {
            latestNanoseconds = sample
            if sample >= decayed(at: now) { (nanoseconds, time) = (sample, now) }
        }

        func delay(at now: UInt64) -> PeerCondition.Delay {
            let current: UInt64 = decayed(at: now)
            return PeerCondition.Delay(current, yardstick: latestNanoseconds.map { max($0, current) } ?? .max)
        }

        private func decayed(at now: UInt64) -> UInt64 {
            let (halvings, rest): (UInt64, UInt64) = (now - min(now, time)).quotientAndRemainder(
                dividingBy: halfLifeNanoseconds)
            let start: UInt64 = nanoseconds >> halvings
            return start - start / 2 * rest / halfLifeNanoseconds
        }
    }

    private var reads = Peak()
    private var writes = Peak()
    private var disk = Peak()
    private var probedAt: UInt64 = 0
    private var answeredAt: UInt64?
    private var silentUntil: UInt64 = 0
    /// When the read estimate last got a sample, or a probe was sent to get one.
    private(set) var sampledAt: UInt64 = 0
    /// Whether the node says that its disk hangs.
    package var isStalled = false

    package init() {}

    package mutating func add(_ times: ResponseTimes, at now: UInt64) {
        if let mean = times.reads.nanoseconds {
            reads.add(mean, at: now)
            sampledAt = now
        }
        if let mean = times.writes.nanoseconds { writes.add(mean, at: now) }
        if let mean = times.disk.nanoseconds { disk.add(mean, at: now) }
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
            writes: isStalled ? PeerCondition.Delay(ceiling, yardstick: ceiling) : writes.delay(at: now),
            disk: disk.delay(at: now), isSilent: now < silentUntil, isStalled: isStalled)
    }

    /// Whether the node may be avoided and so gets no reads. Without probes, client requests would have to find out
    /// whether it is still slow.
    package func needsProbe(at now: UInt64) -> Bool {
        now >= sampledAt + HealthEstimate.probeIntervalNanoseconds
            && (max(reads.delay(at: now).nanoseconds, disk.delay(at: now).nanoseconds)
                > PeerCondition.readSlackNanoseconds
                || writes.delay(at: now).nanoseconds > HealthEstimate.ceilingNanoseconds / 2)
    }

    /// - Parameter forDisk: whether recent reads do not replace a probe, because they may have found their rows in a cache.
    func allowsProbe(forDisk: Bool, at now: UInt64) -> Bool {
        now >= (forDisk ? probedAt : sampledAt) + HealthEstimate.probeIntervalNanoseconds
    }

    package mutating func noteProbe(at now: UInt64) { (sampledAt, probedAt) = (now, now) }
}
