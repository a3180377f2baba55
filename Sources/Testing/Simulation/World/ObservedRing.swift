import DataModel

/// Replica placement computed only from the tokens that nodes report, independently of the nodes' own placement code.
package struct ObservedRing {
    /// The tokens in ascending order, each with the number of its node.
    private let tokens: [(token: Int64, node: Int)]
    private let shape: ClusterShape

    /// - Parameter tokens: each token with its node's number, which is the node's index in the shape plus 1.
    package init(_ tokens: [(token: Int64, node: Int)], _ shape: ClusterShape) {
        self.tokens = tokens.sorted { $0.token < $1.token }
        self.shape = shape
    }

    /// Returns the numbers of the replicas of a partition with an `int` key, ascending.
    package func replicas(of partition: Int) -> [Int] {
        let number = UInt32(bitPattern: Int32(truncatingIfNeeded: partition))
        let key: [UInt8] = [24, 16, 8, 0].map { UInt8(truncatingIfNeeded: number >> UInt32($0)) }
        let token: Int64 = Token(ofKey: key.span.bytes).value
        let first: Int = tokens.firstIndex { $0.token >= token } ?? 0
        var walk: [Int] = []
        for step in tokens.indices {
            let node: Int = tokens[(first + step) % tokens.count].node
            if !walk.contains(node) { walk.append(node) }
        }
        let chosen: [Int] = shape.factors.flatMap { factor in
            chooseOnRacks(walk.filter { location(of: $0).datacenter == factor.datacenter }, count: factor.count)
        }
        return chosen.sorted()
    }

    private func location(of node: Int) -> ClusterShape.NodeLocation { shape.locations[node - 1] }

    /// Picks the first nodes of the ring walk, preferring racks that have no replica yet.
    private func chooseOnRacks(_ walk: [Int], count: Int) -> [Int] {
        var racks: [String] = []
        var nodes: [Int] = []
        for node in walk where nodes.count < count && !racks.contains(location(of: node).rack) {
            racks.append(location(of: node).rack)
            nodes.append(node)
        }
        for node in walk where nodes.count < count && !nodes.contains(node) { nodes.append(node) }
        return nodes
    }
}
