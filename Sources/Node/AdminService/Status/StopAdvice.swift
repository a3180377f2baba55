import Cluster
import Coordination
import DataModel

/// Whether a node can be stopped now without losing QUORUM for any data.
package enum StopAdvice: Equatable, Sendable {
    case yes
    /// Other nodes are down or streaming; ask again later.
    case temporarilyUnsafe(String)
    /// Waiting does not help: some data has too few replicas.
    case alwaysUnsafe(String)
}

/// Computes `StopAdvice` from replica placement and node liveness. A pure value.
struct StopSafetyCheck {
    /// A keyspace and its replicas.
    struct KeyspaceReplicas {
        let keyspace: String
        let placement: Placement
        let counts: ReplicaCounts
    }

    let node: NodeID
    let keyspaces: [KeyspaceReplicas]
    /// The metadata voters, which agree on schema and ring changes.
    let voters: [NodeID]
    /// The datacenter of a node; nil if the node is unknown.
    let datacenter: (NodeID) -> String?
    /// Whether a node is up and accepts writes.
    let isUsable: (NodeID) -> Bool
    let name: (NodeID) -> String
    /// Whether a node has lost data of a keyspace, so that it cannot serve reads of it.
    var isIncomplete: (NodeID, String) -> Bool = { _, _ in false }

    /// `alwaysUnsafe` takes precedence, so that the caller does not wait in vain.
    var advice: StopAdvice {
        var temporaryAdvice: StopAdvice?
        for replicas in keyspaces {
            for set in replicas.placement.distinctSets where set.contains(node) {
                switch advice(replicas, set) {
                case .yes: continue
                case .temporarilyUnsafe(let reason): temporaryAdvice = temporaryAdvice ?? .temporarilyUnsafe(reason)
                case .alwaysUnsafe(let reason): return .alwaysUnsafe(reason)
                }
            }
        }
        return temporaryAdvice ?? votersAdvice
    }

    private func advice(_ replicas: KeyspaceReplicas, _ set: ReplicaSet) -> StopAdvice {
        guard set.pending.isEmpty, set.transition == nil else {
            return .temporarilyUnsafe(
                "The keyspace \(replicas.keyspace) is being streamed between nodes; nodetool ringchanges shows the progress."
            )
        }
        let others: [NodeID] = set.natural.filter { $0 != node }
        let localDatacenter: String? = datacenter(node)
        let quorum: Int = replicas.counts.required(.quorum, nodeCount: set.natural.count)
        let quorumAdvice: StopAdvice = advice(replicas.keyspace, "QUORUM", others, quorum)
        guard quorumAdvice == .yes, replicas.counts.isDatacenterAware else { return quorumAdvice }
        let local: Int = replicas.counts.required(.localQuorum)
        return advice(replicas.keyspace, "LOCAL_QUORUM", others.filter { datacenter($0) == localDatacenter }, local)
    }

    private func advice(_ keyspace: String, _ level: String, _ others: [NodeID], _ required: Int) -> StopAdvice {
        if others.count < required {
            return .alwaysUnsafe(
                "Without this node the keyspace \(keyspace) has too few replicas for \(level): it needs "
                    + "\(required), and there are \(others.count) others.")
        }
        let missing: [NodeID] = others.filter { !isUsable($0) || isIncomplete($0, keyspace) }
        if others.count - missing.count >= required { return .yes }
        if let healing = missing.first(where: { isUsable($0) }) {
            return .temporarilyUnsafe(
                "Without this node part of the keyspace \(keyspace) would be below \(level), since "
                    + "\(name(healing)) has incomplete data; run nodetool verify --status there for details.")
        }
        return .temporarilyUnsafe(
            "Without this node part of the keyspace \(keyspace) would be below \(level), since "
                + "\(missing.map(name).sorted().joined(separator: ", ")) cannot serve it now.")
    }

    /// With one or two voters, stopping one always loses the majority, so waiting would not help.
    private var votersAdvice: StopAdvice {
        guard voters.count > 2, voters.contains(node) else { return .yes }
        let remainingCount: Int = voters.count { $0 != node && isUsable($0) }
        if remainingCount > voters.count / 2 { return .yes }
        return .temporarilyUnsafe("Without this node too few metadata voters would be up to change the schema.")
    }
}
