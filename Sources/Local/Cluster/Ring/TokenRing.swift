import DataModel

/// The properties of a node that replica placement uses.
struct RingNode: Sendable {
    let id: NodeID
    let datacenter: Int
    /// Racks are numbered across datacenters, so racks with the same name in two datacenters are distinct.
    let rack: Int
}

/// The sorted tokens and their owners, with the ring walks that choose replicas.
struct TokenRing: Sendable {
    /// All nodes that the ring may refer to. Other properties identify a node by its index here.
    let nodes: [RingNode]
    /// Sorted, without duplicates.
    let tokens: [Token]
    /// The node index of each token.
    let owners: [Int]
    /// The indexes of the nodes that own tokens, sorted.
    let members: [Int]
    /// For each datacenter, the number of token owners and of their racks.
    private let nodeCounts: [Int]
    private let rackCounts: [Int]

    /// - Parameter entries: tokens with their node indexes. A token that two nodes claim goes to the lower index, so
    ///   that all nodes agree.
    init(nodes: [RingNode], datacenterCount: Int, entries: [(token: Token, owner: Int)]) {
        self.nodes = nodes
        var tokens: [Token] = []
        var owners: [Int] = []
        for entry in entries.sorted(by: { ($0.token, $0.owner) < ($1.token, $1.owner) })
        where entry.token != tokens.last {
            tokens.append(entry.token)
            owners.append(entry.owner)
        }
        self.tokens = tokens
        self.owners = owners
        self.members = Set(owners).sorted()
        var nodeCounts = [Int](repeating: 0, count: datacenterCount)
        var racks = [Set<Int>](repeating: [], count: datacenterCount)
        for member in members {
            nodeCounts[nodes[member].datacenter] += 1
            racks[nodes[member].datacenter].insert(nodes[member].rack)
        }
        self.nodeCounts = nodeCounts
        self.rackCounts = racks.map(\.count)
    }

    /// Returns the index of the first ring token at or after `token`, which ends the range that contains it. Wraps
    /// around to 0 if there is none.
    func index(of token: Token) -> Int {
        var low = 0
        var high: Int = tokens.count
        while low < high {
            let middle: Int = (low + high) / 2
            if tokens[middle] < token { low = middle + 1 } else { high = middle }
        }
        return low == tokens.count ? 0 : low
    }

    /// Returns the replicas of a token as node indexes, in the order of the ring walk.
    func replicas(of token: Token, _ rule: PlacementRule) -> [Int] {
        switch rule {
        case .all: return members
        case .only(let node): return node.map { [$0] } ?? []
        case .next(let factor): return simpleReplicas(from: index(of: token), factor)
        case .perDatacenter(let factors): return networkTopologyReplicas(from: index(of: token), factors)
        }
    }

    private func simpleReplicas(from start: Int, _ factor: Int) -> [Int] {
        let replicaCount: Int = min(factor, members.count)
        var replicas: [Int] = []
        var index: Int = start
        while replicas.count < replicaCount {
            if !replicas.contains(owners[index]) { replicas.append(owners[index]) }
            index = index + 1 == owners.count ? 0 : index + 1
        }
        return replicas
    }

    /// Walks the ring like `NetworkTopologyStrategy`. In each datacenter it picks the first node of each rack, and
    /// repeats racks only as often as the replication factor exceeds the number of racks.
    private func networkTopologyReplicas(from start: Int, _ factors: [Int]) -> [Int] {
        var remainingCounts: [Int] = []
        var repeatsLeft: [Int] = []
        for (datacenter, factor) in factors.enumerated() {
            remainingCounts.append(min(factor, nodeCounts[datacenter]))
            repeatsLeft.append(factor - rackCounts[datacenter])
        }
        var missing: Int = remainingCounts.reduce(0, +)
        var replicas: [Int] = []
        var racks: [Int] = []
        var index: Int = start
        while missing > 0 {
            let owner: Int = owners[index]
            let node: RingNode = nodes[owner]
            index = index + 1 == owners.count ? 0 : index + 1
            guard remainingCounts[node.datacenter] > 0, !replicas.contains(owner) else { continue }
            if racks.contains(node.rack) {
                guard repeatsLeft[node.datacenter] > 0 else { continue }
                repeatsLeft[node.datacenter] -= 1
            } else {
                racks.append(node.rack)
            }
            replicas.append(owner)
            remainingCounts[node.datacenter] -= 1
            missing -= 1
        }
        return replicas
    }
}

/// A replication strategy, expressed in the node and datacenter indexes of one topology.
enum PlacementRule {
    /// Every node of the ring.
    case all
    /// One node, if it is known.
    case only(Int?)
    /// This many consecutive nodes.
    case next(Int)
    /// A replication factor for each datacenter.
    case perDatacenter([Int])
}
