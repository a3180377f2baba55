public import Cluster
package import DataModel
import Environment

/// One shard's view of the cluster: data placement, node liveness and connections.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
public final class ClusterView: @unchecked Sendable {
    package let local: NodeID
    public let liveness: Liveness
    public let messages: ShardMessages
    package let clock: HybridClock
    package private(set) var topology: Topology
    /// Increases with each topology change. Anything planned with another version must be planned again.
    public private(set) var version: UInt64 = 1
    /// The epoch of the placement that new plans use.
    public private(set) var placementEpoch: UInt64
    /// Set on all shards when the node's `PeerHealth` says so.
    package var localHealth: LocalHealth = .healthy
    var spares: SpareBudget
    private var plans: [ObjectIdentifier: ReplicaPlan] = [:]
    private var rings: [ObjectIdentifier: RingPlans] = [:]
    /// Caches the last placement lookup, which a batch or a lightweight transaction repeats many times.
    private var lastPlacement: (table: TableReplication, placement: Placement)?
    /// A small cache of plans, indexed by address bits of their replica sets. Most requests use only a few sets.
    private var recent = InlineArray<8, ReplicaPlan?>(repeating: nil)

    package init(
        local: NodeID, topology: Topology, liveness: Liveness, messages: ShardMessages, clock: HybridClock
    ) {
        self.local = local
        self.topology = topology
        self.placementEpoch = topology.epoch
        self.liveness = liveness
        self.messages = messages
        self.clock = clock
        self.spares = SpareBudget(shardCount: messages.shardCount)
    }

    /// Ranks some positions of a plan by health.
    package func ranking(_ candidates: UInt64, of plan: ReplicaPlan, for group: ConsistencyRequirement.Group? = nil)
        -> ReplicaRanking
    {
        ReplicaRanking(candidates, of: plan, for: group, self)
    }

    /// Returns the live peers among some replicas that have any lag in writing, or only those that are far behind.
    package func slowWriters(of plan: ReplicaPlan, onlyFarBehind: Bool = false) -> UInt64 {
        ranking(plan.alive(liveness), of: plan).slowWriters(by: onlyFarBehind ? PeerCondition.farBehindNanoseconds : 1)
    }

    /// Returns some positions without those that are far behind, if the rest can meet a requirement.
    package func withoutLaggards(_ positions: UInt64, of plan: ReplicaPlan, under rule: ConsistencyRequirement)
        -> UInt64
    {
        positions & ~ranking(positions, of: plan).replaceable(of: positions, under: rule)
    }

    /// Returns the lag of each of some nodes behind the best of them, for a choice that is not among the replicas of a range.
    package func lags(of nodes: [NodeID]) -> [UInt64] {
        let conditions: [PeerCondition?] = nodes.map { $0 == local ? nil : messages.condition(of: $0) }
        var best = PeerCondition.Yardstick()
        for case let condition? in conditions { best.includeEvenIfUntried(condition) }
        return conditions.map { $0?.lag(behind: best) ?? localHealth.lagNanoseconds }
    }

    /// Whether a read leaves this node's replica out, because it is far behind and its peers can meet the level.
    ///
    /// Hot: once per read.
    @inline(__always)
    package func readsElsewhere(_ plan: ReplicaPlan, at level: Consistency) -> Bool {
        localHealth != .healthy && hasBetterReaders(plan, level)
    }

    @inline(never)
    private func hasBetterReaders(_ plan: ReplicaPlan, _ level: Consistency) -> Bool {
        guard plan.localBit != 0, level != .nodeLocal, !level.isSerial else { return false }
        let rule: ConsistencyRequirement = plan.readRule(level)
        let order: [Int] = ranking(plan.alive(liveness) & rule.members, of: plan).order
        if ReadCoordinator.choose(rule, order).contains(plan.localPosition) { return false }
        reached(.readAvoidsOwnReplica)
        return true
    }

    /// Switches to a new topology and clears the cached plans.
    package func update(_ topology: Topology) {
        self.topology = topology
        placementEpoch = topology.epoch
        plans = [:]
        rings = [:]
        lastPlacement = nil
        recent = InlineArray(repeating: nil)
        version &+= 1
    }

    /// Returns the plan for a replica set of the current topology.
    ///
    /// Hot: once per request of a table with several replicas.
    package func plan(for set: ReplicaSet, _ counts: ReplicaCounts) -> ReplicaPlan {
        let slot: Int = (Int(bitPattern: ObjectIdentifier(set)) >> 5) & 7
        if let last = recent[slot], last.set === set { return last }
        let plan: ReplicaPlan =
            plans[ObjectIdentifier(set)] ?? ReplicaPlan(set, counts, local: local, placement: placementEpoch)
        plans[ObjectIdentifier(set)] = plan
        recent[slot] = plan
        return plan
    }

    /// Returns a table's placement in the current topology.
    package func placement(of table: TableReplication) throws(ReplicationError) -> Placement {
        if let last = lastPlacement,
            last.table === table || last.table.keyspace == table.keyspace && last.table.replication == table.replication
        {
            return last.placement
        }
        let placement: Placement = try topology.placement(forKeyspace: table.keyspace, replication: table.replication)
        lastPlacement = (table, placement)
        return placement
    }

    /// Returns the plans for all ranges of a placement of the current topology.
    package func plans(for placement: Placement, _ counts: ReplicaCounts) -> RingPlans {
        let ring: RingPlans = rings[ObjectIdentifier(placement)] ?? RingPlans(placement, counts, self)
        rings[ObjectIdentifier(placement)] = ring
        return ring
    }

    /// Returns the equivalent plan in the current placement, for a request that has waited since it was planned.
    package func renewed(_ plan: ReplicaPlan, _ token: Token) -> ReplicaPlan {
        self.plan(for: topology.placement(succeeding: plan.set).replicas(of: token), plan.counts)
    }
}
