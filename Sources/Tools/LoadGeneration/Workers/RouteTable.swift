import DataModel
package import Driver

/// Maps a token to the targets that are its replicas in one keyspace.
///
/// Hot: one lookup for every token-aware request.
package final class RouteTable: Sendable {
    /// The end tokens of the ring's ranges, ascending.
    private let ends: [Token]
    /// For each range, the indexes of the targets that replicate it.
    private let replicaTargets: [[Int]]

    /// - Parameter targets: the nodes, by target index.
    package init(_ topology: ClusterTopology, keyspace: String, targets: [ClusterNode]) {
        let ends: [Token] = topology.nodes.flatMap(\.tokens).sorted()
        let targetIndexes: [Int?] = topology.nodes.map { node in targets.firstIndex { $0.address == node.address } }
        self.ends = ends
        self.replicaTargets = ends.map { end in
            topology.replicas(of: end, keyspace: keyspace).compactMap { targetIndexes[$0] }
        }
    }

    /// Returns the targets that replicate a token; empty if unknown.
    func targets(of token: Token) -> [Int] {
        var (low, high): (Int, Int) = (0, ends.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if ends[middle] < token { low = middle + 1 } else { high = middle }
        }
        if low == ends.count { low = 0 }
        return replicaTargets.isEmpty ? [] : replicaTargets[low]
    }
}
