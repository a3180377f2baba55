package import Cluster

/// Chooses the nodes whose batchlog stores a batch while it is being written.
///
/// It yields the nodes in order of preference: those on other racks, round-robin across racks, then those on the local rack,
/// then this node, and last the nodes that lag, by their lag. Equal nodes come in random order.
///
/// Hot: one for each logged batch.
package struct BatchlogEndpoints {
    package struct Candidate {
        package let id: NodeID
        /// `localRack`, `ownNode`, or another number for each other rack.
        package let rack: Int
        /// 0 for the nodes with the lowest lag.
        package var lagNanoseconds: UInt64 = 0

        package init(_ id: NodeID, rack: Int) { (self.id, self.rack) = (id, rack) }
    }

    /// The number of batchlog endpoints, if enough nodes are available.
    package static let count = 2
    private static let spareLimit: Int = 8
    package static let localRack: Int = 0
    package static let ownNode: Int = -1

    /// The nodes that were taken come first.
    private var nodes: [Candidate]
    private var takenCount: Int = 0

    package init(_ nodes: consuming [Candidate], _ random: inout some RandomNumberGenerator) {
        self.nodes = nodes
        self.nodes.shuffle(using: &random)
    }

    /// The other nodes without lag.
    var healthy: [NodeID] {
        nodes.filter { $0.lagNanoseconds == 0 && $0.rack != BatchlogEndpoints.ownNode }.map(\.id)
    }

    /// The node that `take` would return.
    var next: Candidate? { nextIndex.map { nodes[$0] } }

    var taken: ArraySlice<Candidate> { nodes.prefix(takenCount) }

    /// Ranks the nodes again. It keeps only the next few, so that a late batch costs the same in any datacenter.
    ///
    /// - Parameter lags: returns the present lag of each of some nodes.
    mutating func updateLags(_ lags: ([NodeID]) -> [UInt64]) {
        var preview: BatchlogEndpoints = self
        for _ in 0..<BatchlogEndpoints.spareLimit { _ = preview.take() }
        // All of those may be in one lost rack.
        let near: [Candidate] = preview.nodes.dropFirst(preview.takenCount).filter {
            $0.rack <= BatchlogEndpoints.localRack
        }
        nodes = Array(preview.taken) + near.prefix(BatchlogEndpoints.count + 1)
        for (index, lag) in lags(nodes.map(\.id)).enumerated() { nodes[index].lagNanoseconds = lag }
    }

    mutating func add(_ node: Candidate) { nodes.append(node) }

    package mutating func take() -> NodeID? {
        guard let index = nextIndex else { return nil }
        for position in (takenCount..<index).reversed() { nodes.swapAt(position, position + 1) }
        takenCount += 1
        return nodes[takenCount - 1].id
    }

    private var nextIndex: Int? { (takenCount..<nodes.count).min { rank(nodes[$0]) < rank(nodes[$1]) } }

    private func rank(_ node: Candidate) -> (UInt64, Int) {
        switch node.rack {
        case BatchlogEndpoints.ownNode: (0, .max)
        case BatchlogEndpoints.localRack: (node.lagNanoseconds, .max - 1)
        default: (node.lagNanoseconds, (0..<takenCount).count { nodes[$0].rack == node.rack })
        }
    }
}

/// The members of the local datacenter that can hold a batchlog entry in one topology.
struct BatchlogMembers {
    let topology: Topology
    let peers: [BatchlogEndpoints.Candidate]
    let isLocalStaying: Bool

    init(_ topology: Topology, local: NodeID) {
        let members: [Member] = topology.members(in: topology.localDatacenter)
        let own: Member? = members.first { $0.id == local }
        let racks: [String] = (own.map { [$0.rack] } ?? []) + members.map(\.rack)
        self.topology = topology
        isLocalStaying = own?.state.isStaying == true
        peers = members.filter { own != nil && $0.id != local && $0.state.isStaying }.map {
            BatchlogEndpoints.Candidate($0.id, rack: racks.firstIndex(of: $0.rack) ?? BatchlogEndpoints.localRack)
        }
    }
}
