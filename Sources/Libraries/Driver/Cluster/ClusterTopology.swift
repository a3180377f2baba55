public import DataModel
public import Environment
public import Primitives

/// A node, as described by the system tables.
public struct ClusterNode: Hashable, Sendable {
    /// The node's native protocol address.
    public var address: SocketAddress
    /// The node's identity in the cluster, independent of its address.
    public var hostID: UUID?
    /// The name of its datacenter.
    public var dataCenter: String
    /// The name of its rack.
    public var rack: String
    /// The node's tokens in ascending order. Each is the end of one of its ranges.
    public var tokens: [Token]

    /// Creates a node description.
    public init(
        address: SocketAddress, hostID: UUID? = nil, dataCenter: String = "", rack: String = "", tokens: [Token] = []
    ) {
        self.address = address
        self.hostID = hostID
        self.dataCenter = dataCenter
        self.rack = rack
        self.tokens = tokens
    }
}

/// How a keyspace is replicated.
public enum Replication: Hashable, Sendable {
    case simple(factor: Int)
    /// The replication factor of each datacenter.
    case network([String: Int])
    /// A local or unknown strategy, for which no node is preferred.
    case none

    /// - Parameter options: the column `replication` of `system_schema.keyspaces`.
    public init(_ options: [String: String]) {
        // Class names may be unqualified. For transient replication (`3/1`), only the total replica count is used.
        let name: Substring? = options["class"]?.split(separator: ".").last
        func factor(_ text: String) -> Int? { text.split(separator: "/").first.flatMap { Int($0) } }
        switch name {
        case "SimpleStrategy": self = .simple(factor: options["replication_factor"].flatMap { factor($0) } ?? 1)
        case "NetworkTopologyStrategy":
            var factors: [String: Int] = [:]
            for (dataCenter, text) in options where dataCenter != "class" { factors[dataCenter] = factor(text) }
            self = .network(factors)
        default: self = .none
        }
    }
}

/// The nodes of a cluster, their token ring, and the replication of each keyspace.
///
/// A pure value. The caller reads its contents over a connection.
public struct ClusterTopology: Sendable {
    /// Sorted by address, so that every client sees the same order.
    public let nodes: [ClusterNode]
    /// The replication of each keyspace, by name.
    public let replication: [String: Replication]
    /// All tokens in ascending order, each with the index of its node.
    private let ring: [(token: Token, node: Int)]
    private let rackCounts: [String: Int]
    private let nodeCounts: [String: Int]

    /// Builds the ring from the nodes' tokens.
    public init(nodes: [ClusterNode], replication: [String: Replication] = [:]) {
        let sorted: [ClusterNode] = nodes.sorted { left, right in
            left.address.host == right.address.host
                ? left.address.port < right.address.port
                : left.address.host.lexicographicallyPrecedes(right.address.host)
        }
        var ring: [(token: Token, node: Int)] = []
        var racks: [String: Set<String>] = [:]
        var counts: [String: Int] = [:]
        for (index, node) in sorted.enumerated() {
            for token in node.tokens { ring.append((token: token, node: index)) }
            racks[node.dataCenter, default: []].insert(node.rack)
            counts[node.dataCenter, default: 0] += 1
        }
        self.nodes = sorted
        self.replication = replication
        self.ring = ring.sorted { ($0.token, $0.node) < ($1.token, $1.node) }
        self.rackCounts = racks.mapValues(\.count)
        self.nodeCounts = counts
    }

    /// Returns a topology with the same nodes and different keyspaces.
    public func with(replication: [String: Replication]) -> ClusterTopology {
        ClusterTopology(nodes: nodes, replication: replication)
    }

    /// Returns the node indices of a token's replicas in a keyspace, in ring order. Empty if they are unknown.
    public func replicas(of token: Token, keyspace: String) -> [Int] {
        guard !ring.isEmpty, let rule = replication[keyspace] else { return [] }
        switch rule {
        case .none: return []
        case .simple(let factor): return simpleReplicas(from: start(of: token), factor)
        case .network(let factors): return networkReplicas(from: start(of: token), factors)
        }
    }

    /// Returns the ring index of the first token that is not less than `token`. Its node owns `token`.
    private func start(of token: Token) -> Int {
        var (low, high): (Int, Int) = (0, ring.count)
        while low < high {
            let middle: Int = (low + high) / 2
            if ring[middle].token < token { low = middle + 1 } else { high = middle }
        }
        return low == ring.count ? 0 : low
    }

    private func simpleReplicas(from start: Int, _ factor: Int) -> [Int] {
        var chosen: [Int] = []
        for step in 0..<ring.count where chosen.count < min(factor, nodes.count) {
            let node: Int = ring[(start + step) % ring.count].node
            if !chosen.contains(node) { chosen.append(node) }
        }
        return chosen
    }

    /// Walks the ring and picks nodes in each datacenter, preferring racks that have no replica yet.
    private func networkReplicas(from start: Int, _ factors: [String: Int]) -> [Int] {
        var chosen: [Int] = []
        var counts: [String: Int] = [:]
        var racks: [String: Set<String>] = [:]
        var skipped: [String: [Int]] = [:]
        var seen: Set<Int> = []
        for step in 0..<ring.count {
            let index: Int = ring[(start + step) % ring.count].node
            let node: ClusterNode = nodes[index]
            let dataCenter: String = node.dataCenter
            let targetCount: Int = min(factors[dataCenter] ?? 0, nodeCounts[dataCenter] ?? 0)
            guard counts[dataCenter, default: 0] < targetCount, seen.insert(index).inserted else { continue }
            let hasEveryRack: Bool = racks[dataCenter, default: []].count == rackCounts[dataCenter]
            if !hasEveryRack, racks[dataCenter, default: []].contains(node.rack) {
                skipped[dataCenter, default: []].append(index)
                continue
            }
            racks[dataCenter, default: []].insert(node.rack)
            chosen.append(index)
            counts[dataCenter, default: 0] += 1
            // Once every rack has a replica, the skipped nodes come next.
            while racks[dataCenter]?.count == rackCounts[dataCenter], counts[dataCenter, default: 0] < targetCount,
                let waiting = skipped[dataCenter], !waiting.isEmpty
            {
                chosen.append(waiting[0])
                skipped[dataCenter] = Array(waiting.dropFirst())
                counts[dataCenter, default: 0] += 1
            }
        }
        return chosen
    }
}
