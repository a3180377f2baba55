package import Cluster

/// Chooses the nodes whose batchlog stores a batch while it is being written.
package enum BatchlogEndpoints {
    /// The number of batchlog endpoints, if enough nodes are available.
    package static let count = 2

    /// Returns the nodes in order of preference: those on other racks first, round-robin across racks, then those on
    /// the local rack. The racks, and the nodes within a rack, are shuffled.
    ///
    /// - Parameter nodes: the live nodes of the local datacenter, excluding this node.
    package static func ordered(
        _ nodes: [(id: NodeID, rack: String)], localRack: String, _ random: inout some RandomNumberGenerator
    ) -> [NodeID] {
        var racks: [[NodeID]] = []
        var rackIndexes: [String: Int] = [:]
        var localNodes: [NodeID] = []
        for node in nodes.shuffled(using: &random) {
            if node.rack == localRack {
                localNodes.append(node.id)
            } else if let rackIndex = rackIndexes[node.rack] {
                racks[rackIndex].append(node.id)
            } else {
                rackIndexes[node.rack] = racks.count
                racks.append([node.id])
            }
        }
        var ordered: [NodeID] = []
        let largestRackSize: Int = racks.map(\.count).max() ?? 0
        for depth in 0..<largestRackSize {
            for rack in racks where depth < rack.count { ordered.append(rack[depth]) }
        }
        return ordered + localNodes
    }
}
