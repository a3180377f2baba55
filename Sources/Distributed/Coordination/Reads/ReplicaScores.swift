package import Cluster

/// Ranks replicas by a moving average of their read latency as seen from this shard.
///
/// A pure value; times come from the caller.
package struct ReplicaScores: Sendable {
    /// The newest sample contributes `1 / weight` to the average.
    private static let weight: Int64 = 8

    /// Sorted by node. A read looks up several nodes, and hashing them would cost as much as finding its row.
    private var averages: [(node: NodeID, nanoseconds: Int64)] = []

    package init() {}

    package mutating func recordLatency(_ node: NodeID, after nanoseconds: UInt64) {
        let latency = Int64(clamping: nanoseconds)
        let (index, isKnown): (Int, Bool) = search(of: node)
        guard isKnown else { return averages.insert((node, latency), at: index) }
        averages[index].nanoseconds += (latency - averages[index].nanoseconds) / ReplicaScores.weight
    }

    /// Returns a replica's average latency in nanoseconds, or 0 if it has no samples.
    package func average(_ node: NodeID) -> Int64 {
        let (index, isKnown): (Int, Bool) = search(of: node)
        return isKnown ? averages[index].nanoseconds : 0
    }

    private func search(of node: NodeID) -> (index: Int, isKnown: Bool) {
        var (low, high): (Int, Int) = (0, averages.count)
        while low < high {
            let middle: Int = (low &+ high) >> 1
            if averages[middle].node == node { return (middle, true) }
            if averages[middle].node < node { low = middle &+ 1 } else { high = middle }
        }
        return (low, false)
    }

    /// Returns the positions in `alive` in read order: this node, the local datacenter, remote datacenters, and then
    /// the nodes for which `last` is true. Each group is sorted by latency.
    package func order(_ plan: ReplicaPlan, _ alive: UInt64, last: (NodeID) -> Bool = { _ in false }) -> [Int] {
        let count: Int = min(plan.set.count, ConsistencyRequirement.maximumReplicaCount)
        let positions: [Int] = (0..<count).filter { alive & 1 << UInt64($0) != 0 }
        func key(_ position: Int) -> (Int, Int64, Int) {
            if position == plan.localPosition { return (0, 0, position) }
            let node: NodeID = plan.set.node(at: position)
            return (last(node) ? 3 : plan.set.isLocal[position] ? 1 : 2, average(node), position)
        }
        return positions.sorted { key($0) < key($1) }
    }
}
