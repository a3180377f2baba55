import Cluster

/// Ranks some replicas of a plan by their health (docs/decisions/peer-health.md). Every choice among replicas uses it.
///
/// Replicas without lag rank by distance and then in ring order, so that the load is even and a row is read where it is cached.
/// Valid for the current iteration of its loop.
///
/// Hot: once per loop iteration and replica set. It does not allocate.
package struct ReplicaRanking {
    private let plan: ReplicaPlan
    private let view: ClusterView
    private let candidates: UInt64
    /// Replicas of the local datacenter are compared with all others. Remote ones are compared only with each other.
    private var best = PeerCondition.Yardstick()
    private var bestRemote = PeerCondition.Yardstick()
    /// Whether the request waits for another datacenter in any case, so that a further remote replica costs no time.
    private var needsRemote: Bool = false

    /// The lag at which a replica of the local datacenter gives way to a remote one.
    static var remoteHandicapNanoseconds: UInt64 { 100_000_000 }

    /// - Parameter group: the responses that a read needs.
    init(_ candidates: UInt64, of plan: ReplicaPlan, for group: ConsistencyRequirement.Group?, _ view: ClusterView) {
        (self.plan, self.view, self.candidates) = (plan, view, candidates)
        view.messages.refreshConditions()
        var remote: UInt64 = 0
        for position in Positions(candidates) where position != plan.localPosition {
            let condition: PeerCondition = plan.link(at: position, of: view.messages).condition
            best.include(condition)
            if plan.set.isLocal[position] { continue }
            bestRemote.include(condition)
            remote |= 1 << UInt64(position)
        }
        if remote != 0, let group { needsRemote = !group.isMet(by: candidates & ~remote) }
    }

    /// Returns the best of some candidates, or nil if there is none.
    func first(of positions: UInt64) -> Int? {
        var first: (position: Int, key: UInt64)?
        for position in Positions(positions) {
            let key: UInt64 = key(position)
            if first.map({ key < $0.key }) ?? true { first = (position, key) }
        }
        return first?.position
    }

    /// All candidates, best first.
    var order: [Int] { Positions(candidates).map { (key($0), $0) }.sorted(by: <).map(\.1) }

    /// The candidates without any penalty, which are equally good choices.
    package var healthy: UInt64 { positions { penalty($0) == 0 } }

    /// The candidates that are not worth waiting for if another can answer instead.
    var farBehind: UInt64 { positions { lag($0) >= PeerCondition.farBehindNanoseconds } }

    /// The candidates that rank after a healthy remote replica, or are far behind.
    var avoided: UInt64 { positions { penalty($0) >= PeerCondition.farBehindNanoseconds } }

    /// Returns the peers among the candidates whose lag in writing is at least `nanoseconds`.
    func slowWriters(by nanoseconds: UInt64) -> UInt64 {
        positions {
            $0 != plan.localPosition
                && plan.link(at: $0, of: view.messages).condition.writeLag(
                    behind: plan.set.isLocal[$0] ? best : bestRemote) >= nanoseconds
        }
    }

    /// The candidates that are silent, refuse writes or have a hung disk. Unlike a lag, all coordinators see that alike.
    var unusable: UInt64 { positions { lag($0) >= HealthEstimate.ceilingNanoseconds } }

    /// Whether one of the awaited replicas is far behind a spare. Asking the spare then moves load instead of adding to it.
    ///
    /// It probes those without recent samples, for the next call.
    ///
    /// - Parameter isTimed: whether the wait is itself a sample, which then includes the replica's disk.
    func isFarBehind(_ awaited: UInt64, spare: Int, isTimed: Bool = false) -> Bool {
        for position in Positions(awaited & candidates | 1 << UInt64(spare)) {
            view.messages.examine(
                plan.set.node(at: position), for: isTimed ? .comparison : position == spare ? .disk : .lateness)
        }
        return Positions(awaited & candidates).contains { lag($0) >= lag(spare) &+ PeerCondition.farBehindNanoseconds }
    }

    /// Returns the first spare of a datacenter that still lacks responses, and in which an awaited replica is far behind it.
    func spare(among spares: [Int], forLaggardIn awaited: UInt64, responded: UInt64, _ rule: ConsistencyRequirement)
        -> Int?
    {
        for group in [rule.first] + rule.others where !group.isMet(by: responded) {
            guard let spare = spares.first(where: { group.members >> UInt64($0) & 1 != 0 }) else { continue }
            if isFarBehind(awaited & group.members, spare: spare) { return spare }
        }
        return nil
    }

    /// Whether a write that has waited so long is far behind what even the slowest candidate takes.
    func isFarBehind(after nanoseconds: UInt64) -> Bool {
        Positions(candidates).allSatisfy {
            let usual: UInt64 = plan.link(at: $0, of: view.messages).condition.writes.nanoseconds
            return nanoseconds > 2 * usual + PeerCondition.farBehindNanoseconds
        }
    }

    /// Returns the candidates among `awaited` that are far behind, if the other candidates can meet a requirement.
    package func replaceable(of awaited: UInt64, under rule: ConsistencyRequirement) -> UInt64 {
        let behind: UInt64 = farBehind
        return rule.isMet(by: candidates & ~behind) ? awaited & behind : 0
    }

    private func positions(where isIncluded: (Int) -> Bool) -> UInt64 {
        Positions(candidates).reduce(0) { isIncluded($1) ? $0 | 1 << UInt64($1) : $0 }
    }

    private func lag(_ position: Int) -> UInt64 {
        if position == plan.localPosition { return view.localHealth.lagNanoseconds }
        // A replica that rejects writes, as with a full disk, could not take a read repair.
        if (plan.alive(view.liveness) & ~plan.writable(view.liveness)) >> UInt64(position) & 1 != 0 {
            return HealthEstimate.ceilingNanoseconds
        }
        let condition: PeerCondition = plan.link(at: position, of: view.messages).condition
        return condition.lag(behind: plan.set.isLocal[position] ? best : bestRemote)
    }

    /// The lag, or more for a peer whose recent incidents have taken longer than the steadiest remote replica does.
    private func penalty(_ position: Int) -> UInt64 {
        let lag: UInt64 = lag(position)
        guard needsRemote || !plan.set.isLocal[position], position != plan.localPosition else { return lag }
        let condition: PeerCondition = plan.link(at: position, of: view.messages).condition
        var excess: UInt64 = condition.unsteadiness(beside: bestRemote)
        if plan.set.isLocal[position] {
            let givesWay: Bool = excess >= PeerCondition.farBehindNanoseconds / 2 && standsOut(position, condition)
            excess = givesWay ? excess &+ ReplicaRanking.remoteHandicapNanoseconds : 0
        }
        // It still ranks before the nodes that do not answer.
        return max(lag, min(excess, HealthEstimate.ceilingNanoseconds / 2))
    }

    /// Whether a local peer is less steady than another one, or is the only one.
    private func standsOut(_ position: Int, _ condition: PeerCondition) -> Bool {
        let others: UInt64 = positions { plan.set.isLocal[$0] && $0 != position && $0 != plan.localPosition }
        var steadiest = PeerCondition.Yardstick()
        for other in Positions(others) { steadiest.include(plan.link(at: other, of: view.messages).condition) }
        return others == 0 || condition.unsteadiness(beside: steadiest) > 0
    }

    /// The penalty, and in the lowest bits the distance: this node, its rack, or elsewhere.
    private func key(_ position: Int) -> UInt64 {
        let handicap: UInt64 = plan.set.isLocal[position] ? 0 : ReplicaRanking.remoteHandicapNanoseconds
        let isInRack: Bool = plan.localRack(of: view.messages) >> UInt64(position) & 1 != 0
        return (penalty(position) &+ handicap) << 2 | (position == plan.localPosition ? 0 : isInRack ? 1 : 2)
    }
}
