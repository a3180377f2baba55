import DataModel

/// Decides which nodes a request may be sent to, and in what order.
///
/// Replicas in the local datacenter come first, then its other nodes, then a few nodes of remote datacenters. Requests
/// are distributed round-robin within each group.
public struct RoutingPolicy: Sendable, Equatable {
    /// Nil means the datacenter of the first node that the session connects to.
    public var localDataCenter: String?
    /// The number of nodes in each remote datacenter to try after all local nodes have failed.
    public var remoteNodesPerDataCenter = 0

    /// Creates a policy that uses only the nodes of one datacenter.
    public init(localDataCenter: String? = nil) {
        self.localDataCenter = localDataCenter
    }

    /// Whether the session keeps connections to a node.
    func usesNode(_ node: ClusterNode, in topology: ClusterTopology, local: String) -> Bool {
        if node.dataCenter == local { return true }
        let others: [ClusterNode] = topology.nodes.filter { $0.dataCenter == node.dataCenter }
        return others.prefix(remoteNodesPerDataCenter).contains(node)
    }

    /// Returns the indices of the nodes to try, best first.
    ///
    /// - Parameters:
    ///   - turn: a round-robin counter, incremented for each request.
    ///   - isUp: whether a node has an open connection. Nodes without one are omitted.
    func plan(
        _ topology: ClusterTopology, local: String, token: Token?, keyspace: String?, turn: Int,
        isUp: (Int) -> Bool
    ) -> [Int] {
        let used: [Int] = topology.nodes.indices.filter { usesNode(topology.nodes[$0], in: topology, local: local) }
        var replicas: [Int] = []
        if let token, let keyspace { replicas = topology.replicas(of: token, keyspace: keyspace) }
        let localReplicas: [Int] = replicas.filter { topology.nodes[$0].dataCenter == local }
        let others: [Int] = used.filter { topology.nodes[$0].dataCenter == local && !localReplicas.contains($0) }
        let remote: [Int] = used.filter { topology.nodes[$0].dataCenter != local }
        var order: [Int] = []
        for group in [localReplicas, others, remote] {
            let rotatedGroup: [Int] = RoutingPolicy.rotated(group, turn)
            order += rotatedGroup.filter(isUp)
        }
        return order
    }

    private static func rotated(_ group: [Int], _ turn: Int) -> [Int] {
        guard group.count > 1 else { return group }
        let first: Int = turn % group.count
        return Array(group[first...] + group[..<first])
    }
}
