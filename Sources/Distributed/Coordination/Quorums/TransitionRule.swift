import Cluster
import DataModel

/// What a consistency level requires while the replication of a keyspace changes.
///
/// Adding the pending replicas to the count does not work here, because the quorum size changes too. Writes meet the
/// level under both the old and the new replication, so readers of either see them.
struct TransitionRule {
    /// The replicas under one of the two replications, as positions in the set.
    private struct Side {
        let positions: [Int]
        let counts: ReplicaCounts
    }

    private let set: ReplicaSet
    private let natural: Side
    private let other: Side

    init(_ set: ReplicaSet, _ counts: ReplicaCounts, _ transition: ReplicaSet.Transition) {
        self.set = set
        self.natural = Side(positions: Array(set.natural.indices), counts: counts)
        self.other = Side(
            positions: transition.replicas.compactMap(set.position),
            counts: ReplicaCounts(transition.strategy, localDatacenter: set.local.datacenter))
    }

    /// - Parameter isJoint: whether the level has to be met under both replications, or only by the natural replicas.
    func rule(_ level: Consistency, isJoint: Bool) -> ConsistencyRequirement {
        guard isJoint else { return ConsistencyRequirement(groups(level, natural)) }
        let sides: [[ConsistencyRequirement.Group]] = [natural, other].filter { !$0.positions.isEmpty }.map {
            groups(level, $0)
        }
        guard let first = sides.first, let last = sides.last else {
            return ConsistencyRequirement(groups(level, natural))
        }
        let needed: Int = max(first.reduce(0) { $0 + $1.needed }, last.reduce(0) { $0 + $1.needed })
        return ConsistencyRequirement(first + last.filter { !first.contains($0) }, needed: needed)
    }

    private func groups(_ level: Consistency, _ side: Side) -> [ConsistencyRequirement.Group] {
        if level == .eachQuorum, !side.counts.datacenters.isEmpty {
            return side.counts.datacenters.map { datacenter in
                let members: [Int] = side.positions.filter { set.datacenter(at: $0) == datacenter.name }
                return ConsistencyRequirement.Group(members: mask(members), needed: datacenter.factor / 2 + 1)
            }
        }
        var level: Consistency = level == .eachQuorum ? .quorum : level
        var members: [Int] = side.positions
        if level.isDatacenterLocal, side.counts.isDatacenterAware {
            let local: [Int] = members.filter { set.isLocal[$0] }
            // In a datacenter that is being added or removed, all replicas count on the side that has no local ones.
            if local.isEmpty, set.isLocal.contains(true) {
                level = level == .localOne ? .one : .quorum
            } else {
                members = local
            }
        }
        let needed: Int = side.counts.required(level, nodeCount: side.positions.count)
        return [ConsistencyRequirement.Group(members: mask(members), needed: max(1, needed))]
    }

    private func mask(_ positions: [Int]) -> UInt64 {
        positions.reduce(0) { $1 < ConsistencyRequirement.maximumReplicaCount ? $0 | 1 << UInt64($1) : $0 }
    }
}
