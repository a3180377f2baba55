package import Cluster
import Environment
import Primitives

/// Chooses the replicas of a range to stream from so that the streams include every write that a quorum acknowledged.
///
/// The sources intersect every QUORUM across all datacenters, and every LOCAL_QUORUM of the receiver's datacenter.
/// Bootstrap, replacement, removal, replication changes and self-healing all choose their sources here.
package struct QuorumCover: Sendable {
    /// The replicas that are up and not lost, best first.
    package let available: [NodeID]
    /// The smallest sorted set of them that intersects every quorum, or all of them if they are too few.
    package let sources: [NodeID]
    /// The replicas that are needed but down, sorted. Empty if the sources are sufficient.
    package let missing: [NodeID]
    /// Whether the available replicas intersect every QUORUM, if not every LOCAL_QUORUM.
    package let coversGlobalQuorums: Bool

    /// - Parameters:
    ///   - replicas: the nodes that held the range, including lost ones.
    ///   - receiver: counts as a source itself if it is among the replicas and is not lost.
    ///   - lost: replicas whose data is gone. A quorum of only these cannot be intersected, and is not waited for.
    ///   - preferred: replicas to choose first.
    ///   - slow: replicas to choose last.
    package init(
        replicas: [NodeID], for receiver: NodeID, lost: Set<NodeID>, preferred: [NodeID] = [],
        slow: Set<NodeID> = [],
        strategy: ReplicationStrategy, in topology: Topology, isAlive: (NodeID) -> Bool
    ) {
        var localReplicas: [NodeID] = replicas
        if case .networkTopology = strategy {
            localReplicas = replicas.filter { topology.member($0)?.datacenter == topology.member(receiver)?.datacenter }
        }
        #if PLANTS
        let replicas: [NodeID] =
            InjectedBug.isEnabled(.ignoreRemoteSources) && !localReplicas.isEmpty ? localReplicas : replicas
        #endif
        let remaining: [NodeID] = replicas.filter { !lost.contains($0) }
        let remainingLocal: [NodeID] = remaining.filter(localReplicas.contains)
        // A set of (n + 1) / 2 intersects every majority of n.
        let needed: Int = min((replicas.count + 1) / 2, remaining.count)
        let neededLocalCount: Int = min(localReplicas.count / 2 + 1, remainingLocal.count)
        let alive: [NodeID] = remaining.filter { $0 == receiver || isAlive($0) }
        let first: [NodeID] =
            alive.filter { $0 == receiver } + alive.filter { $0 != receiver && preferred.contains($0) }
        let rest: [NodeID] = alive.filter { !first.contains($0) }.sorted { !slow.contains($0) && slow.contains($1) }
        let ranked: [NodeID] = first + rest.filter(localReplicas.contains) + rest.filter { !localReplicas.contains($0) }
        var chosen: [NodeID] = Array(ranked.filter(localReplicas.contains).prefix(neededLocalCount))
        let isCoveredLocally: Bool = chosen.count == neededLocalCount
        chosen += ranked.filter { !chosen.contains($0) }.prefix(max(0, needed - chosen.count))
        let isCovered: Bool = chosen.count >= needed
        let required: [NodeID] = isCovered ? (isCoveredLocally ? [] : remainingLocal) : remaining
        invariant(
            lost.isDisjoint(with: chosen) && Set(chosen).count == chosen.count, "a cover has distinct, intact replicas")
        self.coversGlobalQuorums = isCovered
        self.missing = required.filter { !alive.contains($0) }.sorted()
        self.available = ranked.filter { $0 != receiver }
        self.sources = (isCovered && isCoveredLocally ? chosen : ranked).filter { $0 != receiver }.sorted()
    }
}

extension Topology {
    /// Orders stream sources. Only the first is copied in full, so it should be in the receiver's datacenter and not slow.
    package func nearestFirst(_ sources: [NodeID], to receiver: NodeID, slow: Set<NodeID> = []) -> [NodeID] {
        let all: [NodeID] = Set(sources).subtracting(slow).sorted() + slow.intersection(sources).sorted()
        let datacenter: String? = member(receiver)?.datacenter
        return all.filter { member($0)?.datacenter == datacenter } + all.filter { member($0)?.datacenter != datacenter }
    }
}
