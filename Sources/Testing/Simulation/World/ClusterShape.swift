package import Primitives

/// The nodes, topology and replication factors of a cluster: a value derived from a seed.
package struct ClusterShape: Sendable, Equatable {
    /// The kinds of shapes. Each exercises different request paths.
    package enum Layout: String, Sendable, CaseIterable {
        /// One datacenter with a replication factor of up to 3.
        case plain
        /// Replication factor 1 on several nodes, so most coordinators are not replicas.
        case single
        /// Replication factor 2 or 5, as the number of nodes allows.
        case many
        /// Two datacenters, each with a replication factor of up to 3.
        case datacenters
    }

    package struct NodeLocation: Sendable, Equatable {
        package let datacenter: String
        package let rack: String

        package init(datacenter: String, rack: String) {
            self.datacenter = datacenter
            self.rack = rack
        }
    }

    /// The location of each node, by index.
    package let locations: [NodeLocation]
    /// The replication factor of each datacenter, ascending by name.
    package let factors: [Factor]
    /// Whether the keyspace uses NetworkTopologyStrategy.
    package let isDatacenterAware: Bool

    package struct Factor: Sendable, Equatable {
        package let datacenter: String
        package let count: Int
    }

    init(locations: [NodeLocation], factors: [Factor], isDatacenterAware: Bool) {
        self.locations = locations
        self.factors = factors
        self.isDatacenterAware = isDatacenterAware
    }

    /// One datacenter with one rack.
    package init(nodeCount: Int, replicationFactor: Int) {
        self.init(
            locations: Array(repeating: NodeLocation(datacenter: "datacenter1", rack: "rack1"), count: nodeCount),
            factors: [Factor(datacenter: "datacenter1", count: min(replicationFactor, nodeCount))],
            isDatacenterAware: false)
    }

    /// The nodes of each rack, in the order of their first nodes.
    var racks: [[Int]] {
        Dictionary(grouping: locations.indices) { "\(locations[$0].datacenter)/\(locations[$0].rack)" }.values
            .sorted { $0[0] < $1[0] }
    }

    /// One datacenter with three racks and three replicas. The nodes are in the racks in turn.
    package init(threeRacksOf nodeCount: Int) {
        self.init(
            locations: (0..<nodeCount).map { NodeLocation(datacenter: "dc1", rack: "rack\($0 % 3 + 1)") },
            factors: [Factor(datacenter: "dc1", count: 3)], isDatacenterAware: true)
    }

    /// Two datacenters. If the node count is odd, the first has the extra node.
    ///
    /// - Parameter rackCount: the number of racks in each datacenter.
    package init(twoDatacentersOf nodeCount: Int, replicationFactor: Int, rackCount: Int) {
        let first: Int = (nodeCount + 1) / 2
        let locations: [NodeLocation] = (0..<nodeCount).map { node in
            let isFirst: Bool = node < first
            let number: Int = isFirst ? node : node - first
            return NodeLocation(datacenter: isFirst ? "dc1" : "dc2", rack: "rack\(number % max(1, rackCount) + 1)")
        }
        self.init(
            locations: locations,
            factors: [
                Factor(datacenter: "dc1", count: min(replicationFactor, first)),
                Factor(datacenter: "dc2", count: min(replicationFactor, nodeCount - first)),
            ], isDatacenterAware: true)
    }

    /// - Parameters:
    ///   - nodeCount: the number of nodes. A shape with two datacenters has at least four, or at least six unless
    ///     `isFixed`.
    ///   - spareCount: the number of additional nodes.
    ///   - isFixed: whether `nodeCount` was requested explicitly instead of generated.
    ///   - layout: generated if nil.
    package static func drawn(
        _ generator: inout SeededGenerator, nodeCount: Int, spareCount: Int = 0, isFixed: Bool,
        layout: Layout? = nil
    ) -> ClusterShape {
        let weightedLayouts: [Layout] = [
            .plain, .plain, .plain, .plain, .single, .single, .many, .datacenters, .datacenters,
        ]
        var chosen: Layout = generator.pick(weightedLayouts)
        let (extraRackCount, extraNodeCount) = (generator.below(3), generator.below(2))
        if let layout { chosen = layout }
        if chosen == .datacenters, isFixed, nodeCount < 4 { chosen = .plain }
        switch chosen {
        case .plain: return ClusterShape(nodeCount: nodeCount + spareCount, replicationFactor: min(3, nodeCount))
        case .single: return ClusterShape(nodeCount: nodeCount + spareCount, replicationFactor: 1)
        case .many: return ClusterShape(nodeCount: nodeCount + spareCount, replicationFactor: nodeCount >= 5 ? 5 : 2)
        case .datacenters:
            let count: Int = isFixed ? nodeCount : 6 + extraNodeCount
            // Spares come from both datacenters alternately, so each keeps as many nodes as without spares.
            let replicationFactor: Int = min(3, count / 2)
            return ClusterShape(
                twoDatacentersOf: count + spareCount, replicationFactor: replicationFactor,
                rackCount: extraRackCount + 1)
        }
    }

    package var nodeCount: Int { locations.count }

    /// Picks the nodes that are initially absent, by repeatedly taking the last node of the largest datacenter.
    package func spares(_ count: Int) -> [Int] {
        var spares: [Int] = []
        for _ in 0..<count {
            let rest: [[Int]] = datacenters.map { nodes(in: $0).filter { !spares.contains($0) } }
            guard let last = rest.max(by: { $0.count < $1.count })?.last else { break }
            spares.append(last)
        }
        return spares
    }

    /// Whether a majority of each row's replicas survives the loss of one node with its disk.
    package var survivesLoss: Bool { factors.allSatisfy { $0.count >= 3 } }

    /// The names of the datacenters, ascending.
    package var datacenters: [String] { factors.map(\.datacenter) }

    /// Returns the indexes of a datacenter's nodes.
    package func nodes(in datacenter: String) -> [Int] {
        locations.indices.filter { locations[$0].datacenter == datacenter }
    }

    /// The replication map for CREATE KEYSPACE.
    package var replication: String {
        guard isDatacenterAware else {
            return "{'class': 'SimpleStrategy', 'replication_factor': \(factors.first?.count ?? 1)}"
        }
        let entries: [String] = factors.map { "'\($0.datacenter)': \($0.count)" }
        return "{'class': 'NetworkTopologyStrategy', \(entries.joined(separator: ", "))}"
    }

    /// The replication factors in compact form, for reports.
    package var replicationSummary: String {
        isDatacenterAware
            ? factors.map { "\($0.datacenter):\($0.count)" }.joined(separator: ",") : "\(factors.first?.count ?? 1)"
    }
}
