import Environment
import Synchronization

/// Why a node is probed out of turn.
package enum ProbeReason: Sendable {
    /// Its response times are needed, which recent reads show as well.
    case comparison
    /// The speed of its disk is needed too, which reads from a cache hide.
    case disk
    /// An untimed request to it is late, which may be due to its disk, its link, a pause or only the query.
    case lateness
}

/// The node's one estimate of the health of each member, including itself (docs/decisions/peer-health.md).
///
///     responses, waits ─▶ ResponseTimes on each loop ─▶ every 50 ms ─▶ HealthEstimate ─▶ PeerCondition on each link
///
/// Used on any loop. Requests never take its lock: the loops report to it and read from it at intervals.
package final class PeerHealth: Sendable {
    private struct State {
        var estimates: [NodeID: HealthEstimate] = [:]
        var probedAt: UInt64 = 0
        var isLogInUse: Bool = false
    }

    private let state = Mutex(State())

    /// The node sends at most one probe in this time, however many peers are slow or distant.
    private static let probeSpacingNanoseconds: UInt64 = 50_000_000

    package func add(_ reports: [(node: NodeID, times: ResponseTimes)], at now: UInt64) {
        state.withLock { state in
            for (node, times) in reports { state.estimates[node, default: HealthEstimate()].add(times, at: now) }
        }
    }

    /// Records whether a node says that its disk hangs.
    package func set(_ node: NodeID, isStalled: Bool) {
        state.withLock { $0.estimates[node, default: HealthEstimate()].isStalled = isStalled }
    }

    /// Whether this node's commit log has just been written. Otherwise its short waits say nothing about the disk.
    package var isLogInUse: Bool {
        get { state.withLock { $0.isLogInUse } }
        set { state.withLock { $0.isLogInUse = newValue } }
    }

    package func conditions(of nodes: [NodeID], at now: UInt64) -> [PeerCondition] {
        state.withLock { state in nodes.map { state.estimates[$0]?.condition(at: now) ?? PeerCondition() } }
    }

    /// Returns the members that are far behind the best peer of their datacenter, and those of them whose disk hangs.
    /// This node is no yardstick, because its own requests cross no link.
    func laggards(among members: [Member], local: NodeID, at now: UInt64) -> Laggards {
        var found = Laggards()
        for peers in Dictionary(grouping: members.filter { $0.state != .left }, by: \.datacenter).values {
            let all: [PeerCondition] = conditions(of: peers.map(\.id), at: now)
            var best = PeerCondition.Yardstick()
            for (peer, condition) in zip(peers, all) where peer.id != local { best.include(condition) }
            for (peer, condition) in zip(peers, all) {
                if condition.lag(behind: best) >= PeerCondition.farBehindNanoseconds { found.slow.insert(peer.id) }
                if condition.isStalled { found.stalled.insert(peer.id) }
            }
        }
        return found
    }

    /// Returns this node's lag, by which it leaves its reads and counter updates to other replicas.
    ///
    /// That costs a round trip, so the measure is the median peer and not the best. Without samples of any peer, it is
    /// far behind once its disk takes half a second.
    package func lag(of local: NodeID, behind peers: [NodeID], at now: UInt64) -> UInt64 {
        // A peer whose disk hangs is no alternative.
        let (own, others): (PeerCondition, [HealthEstimate]) = state.withLock { state in
            (
                state.estimates[local]?.condition(at: now) ?? PeerCondition(),
                peers.map { state.estimates[$0] ?? HealthEstimate() }.filter { !$0.isStalled }
            )
        }
        if others.isEmpty { return 0 }
        if own.isStalled { return HealthEstimate.ceilingNanoseconds }
        let all: [PeerCondition] = others.map { $0.condition(at: now) }
        var writeTimes: [UInt64] = all.map(\.writes.yardstick)
        // A node that coordinates no writes knows only what its peers say, and how far away they are.
        if writeTimes.allSatisfy({ $0 == .max }) {
            writeTimes = others.compactMap { $0.reportedWriteNanoseconds(at: now) }
            if writeTimes.isEmpty { writeTimes = all.map(\.reads.yardstick) }
        }
        func lag(_ delay: PeerCondition.Delay, _ yardsticks: [UInt64]) -> UInt64 {
            let known: [UInt64] = yardsticks.filter { $0 != .max }.sorted()
            let usual: UInt64 =
                known.isEmpty
                ? HealthEstimate.ceilingNanoseconds / 2 - PeerCondition.farBehindNanoseconds
                : 2 * known[(known.count - 1) / 2]
            return max(delay.nanoseconds, usual) - usual
        }
        return max(
            lag(own.reads, all.map(\.reads.yardstick)), lag(own.writes, writeTimes),
            lag(own.disk, all.map(\.disk.yardstick)))
    }

    /// Returns the peer whose probe is most overdue, if one may be sent now.
    func takeProbe(excluding local: NodeID, at now: UInt64) -> NodeID? {
        state.withLock { state in
            guard now >= state.probedAt + PeerHealth.probeSpacingNanoseconds else { return nil }
            state.probedAt = now
            let forDisk: Bool = state.estimates.values.contains { $0.hasSlowDisk(at: now) }
            var (highest, node): (UInt64, NodeID) = (0, local)
            for (peer, estimate) in state.estimates where peer != local {
                let urgency: UInt64 = estimate.probeUrgency(forDisk: forDisk, at: now)
                if (urgency, peer) > (highest, node) { (highest, node) = (urgency, peer) }
            }
            guard highest > 0 else { return nil }
            state.estimates[node]?.noteProbe(at: now)
            return node
        }
    }

    /// Returns whether to probe a node whose estimate may be out of date. Only one caller gets true in each interval.
    func takeProbe(of node: NodeID, for reason: ProbeReason, at now: UInt64) -> Bool {
        state.withLock { state in
            // A routine probe may have been answered just before the node stopped.
            let isNewSuspect: Bool = reason == .lateness && state.estimates[node]?.suspect(at: now) == true
            guard isNewSuspect || state.estimates[node]?.allowsProbe(forDisk: reason != .comparison, at: now) ?? true
            else {
                return false
            }
            state.estimates[node, default: HealthEstimate()].noteProbe(at: now)
            return true
        }
    }

    /// Keeps an estimate for each member, and for no other node.
    func retain(_ members: [Member]) {
        let kept: Set<NodeID> = Set(members.filter { $0.state != .left }.map(\.id))
        state.withLock { state in
            state.estimates = Dictionary(
                uniqueKeysWithValues: kept.map { ($0, state.estimates[$0] ?? HealthEstimate()) })
        }
    }
}
