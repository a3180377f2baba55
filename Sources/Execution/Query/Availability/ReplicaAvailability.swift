import Cluster
import Coordination
import DataModel
import Environment

/// Applies the coordinators' `ConsistencyRequirement`s to the replicas of a statement that are up and responding.
struct ReplicaAvailability {
    /// Replicas of which `group.needed` must respond, and how many of them can.
    private struct Quorum {
        let set: ReplicaSet
        let group: ConsistencyRequirement.Group
        let usableCount: Int

        var spareCount: Int { usableCount - group.needed }
    }

    private let demand: ReplicaDemand
    private let view: ClusterView
    /// The peers that may be chosen to store the batch log.
    private let batchLogNodes: [NodeID]
    /// All peers that the statement may contact.
    private let peers: [NodeID]
    /// The nodes that are marked up but have not answered a ping.
    var silent: Set<NodeID> = []

    init(_ demand: ReplicaDemand, _ view: ClusterView) {
        self.demand = demand
        self.view = view
        let neighbors: [Member] = demand.usesBatchLog ? view.topology.members(in: view.topology.localDatacenter) : []
        self.batchLogNodes = neighbors.filter { $0.id != view.local && $0.state.isStaying }.map(\.id)
        let replicas: [NodeID] = demand.parts.flatMap { $0.plan.set.natural + $0.plan.set.pending }
        self.peers = Set(replicas + batchLogNodes).subtracting([view.local]).sorted()
    }

    var livePeers: [NodeID] { peers.filter { view.liveness.isAlive($0) } }

    /// Returns one row per level, with the counts of the replica set or datacenter that has the fewest spare replicas.
    func rows(statement: String) -> [NodeStateTables.Row] {
        let common: NodeStateTables.Row = [
            "statement": .text(statement), "conditional": .boolean(demand.isConditional),
            "replica_sets": .int(Set(demand.parts.map(\.plan.set.fingerprint)).count),
            "down": names(peers.filter { !view.liveness.isAlive($0) }),
            "silent": names(livePeers.filter { silent.contains($0) }),
            "read_only": names(livePeers.filter { !silent.contains($0) && !view.liveness.acceptsWrites($0) }),
        ]
        return demand.levels.compactMap { level in
            let all: [Quorum] = demand.parts.flatMap { quorums(of: $0, at: level) }
            guard let worst = all.min(by: { $0.spareCount < $1.spareCount }) else { return nil }
            let positions: [Int] = (0..<worst.set.count).filter { worst.group.members >> $0 & 1 != 0 }
            let (isAvailable, note): (Bool?, String?) = availability(level, hasReplicas: worst.spareCount >= 0)
            var row: NodeStateTables.Row = common
            row["consistency"] = .text(level.name)
            row["required"] = .int(worst.group.needed)
            row["usable"] = .int(worst.usableCount)
            row["replicas"] = names(positions.map { worst.set.node(at: $0) })
            row["available"] = isAvailable.map { .boolean($0) }
            row["note"] = note.map { .text($0) }
            return row
        }
    }

    private func quorums(of part: ReplicaDemand.Part, at level: Consistency) -> [Quorum] {
        let plan: ReplicaPlan = part.plan
        var responding: UInt64 = 0
        for position in 0..<plan.set.count where !silent.contains(plan.set.node(at: position)) {
            responding |= 1 << position
        }
        var rules: [(rule: ConsistencyRequirement, up: UInt64)] = []
        if part.reads { rules.append((plan.readRule(level), plan.alive(view.liveness))) }
        // Paxos stores promises for serial reads too.
        if part.writes || level.isSerial { rules.append((plan.writeRule(level), plan.writable(view.liveness))) }
        return rules.flatMap { rule, up in
            ([rule.first] + rule.others).map { group in
                Quorum(set: plan.set, group: group, usableCount: (group.members & up & responding).nonzeroBitCount)
            }
        }
    }

    /// Returns whether the level is available (nil if unknown), and any reason other than the replica count.
    private func availability(_ level: Consistency, hasReplicas: Bool) -> (Bool?, String?) {
        guard hasReplicas else {
            return level == .any ? (nil, "ANY succeeds only if the coordinator can store a hint.") : (false, nil)
        }
        let candidates: [NodeID] = batchLogNodes.filter { view.liveness.acceptsWrites($0) }
        if candidates.isEmpty, !batchLogNodes.isEmpty, level != .any {
            return (false, "The batch log needs another live node in the coordinator's datacenter.")
        }
        if !silent.isDisjoint(with: candidates) {
            return (nil, "The batch log may be sent to a node that is not responding.")
        }
        if demand.isCounter, !silent.isEmpty, !demand.parts.allSatisfy(\.plan.isLocalReader) {
            return (nil, "The counter update may be forwarded to a replica that is not responding.")
        }
        return (true, nil)
    }

    /// Formats the nodes' addresses, adding the datacenter for remote nodes.
    private func names(_ nodes: [NodeID]) -> VirtualTableValue {
        let texts: [String] = nodes.map { node in
            guard let member = view.topology.member(node) else { return "\(node)" }
            let isLocal: Bool = member.datacenter == view.topology.localDatacenter
            return member.internode.hostText + (isLocal ? "" : " (\(member.datacenter))")
        }
        return .texts(texts.sorted())
    }
}
