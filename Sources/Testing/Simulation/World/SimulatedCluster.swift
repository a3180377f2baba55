import Environment
import NodeCore
package import SimulatedHost

/// A simulated world with nodes and a client machine.
///
///     let cluster = try SimulatedCluster(seed: 42)
///     try cluster.start()
///     let rows = try cluster.run { try await $0.clients.connect(to: $0.nodes[0]).query("SELECT …").rows.count }
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
package final class SimulatedCluster: @unchecked Sendable {
    package let world: SimulatedWorld
    package let nodes: [SimulatedNode]
    package let clients: SimulatedClients
    /// The faults of internode messages. There are none by default.
    package let unreliability: Unreliability
    /// The periods in which a node or link was faulty, as reported by the code that injects the faults.
    package private(set) var faultTimeline = FaultTimeline()
    /// Nodes that have not joined the cluster yet, or have left it.
    private var absent: Set<Int> = []

    /// The nodes that are part of the cluster, ascending.
    package var present: [Int] { nodes.indices.filter { !absent.contains($0) } }

    deinit { world.releaseDisks() }

    /// Marks a node as a member, which should be running from now on.
    func addMember(_ node: Int) {
        absent.remove(node)
        recordMomentaryFault()
    }

    func removeMember(_ node: Int) {
        absent.insert(node)
        recordMomentaryFault()
    }

    func beginFault() { faultTimeline.begin(at: world.nowNanoseconds) }
    func endFault() { faultTimeline.end(at: world.nowNanoseconds) }
    func recordMomentaryFault() { faultTimeline.note(at: world.nowNanoseconds) }

    /// - Parameters:
    ///   - shape: the topology. If nil, all nodes are in one datacenter.
    ///   - hasMixedNodes: whether the nodes have up to two shards more, and are in as many as three racks.
    ///   - settings: keys of `conf/martlet.yaml`, for all nodes.
    package init(
        seed: UInt64, nodeCount: Int = 1, shape: ClusterShape? = nil, shardCount: Int = 2, hasMixedNodes: Bool = false,
        settings: [String: String] = [:]
    ) throws {
        let nodeCount: Int = shape?.nodeCount ?? nodeCount
        let world = SimulatedWorld(seed: seed)
        self.world = world
        let unreliability = Unreliability(generator: world.makeGenerator())
        self.unreliability = unreliability
        var nodes: [SimulatedNode] = []
        for number in 1...max(1, nodeCount) {
            nodes.append(
                try SimulatedNode(
                    in: world, name: "node\(number)", shardCount: shardCount + (hasMixedNodes ? number / 2 % 3 : 0),
                    unreliability: unreliability,
                    settings: settings))
            if hasMixedNodes { try nodes[number - 1].configuration.set("rack", "rack\(number % (1 + Int(seed % 3)))") }
        }
        for (node, location) in zip(nodes, shape?.locations ?? []) {
            try node.configuration.set("data_center", location.datacenter)
            try node.configuration.set("rack", location.rack)
        }
        if nodeCount > 1, settings["seeds"] == nil {
            let seeds: String = nodes.prefix(7).map { $0.address.hostText }.joined(separator: ",")
            for node in nodes { try node.configuration.set("seeds", seeds) }
        }
        self.nodes = nodes
        self.clients = SimulatedClients(in: world)
    }

    /// The first node, for single-node clusters.
    package var node: SimulatedNode { nodes[0] }

    /// Starts all nodes sequentially.
    package func start() throws {
        try run { cluster in
            for node in cluster.nodes { try await node.start() }
        }
    }

    /// Runs the world until `body` returns.
    package func run<Value: Sendable>(
        timeLimit: Duration = .seconds(3_600), _ body: @escaping @Sendable (SimulatedCluster) async throws -> Value
    ) throws -> Value {
        try world.run(timeLimit: timeLimit) { try await body(self) }
    }

    /// A digest of all events so far. The same seed and the same test code give the same value.
    package var fingerprint: [UInt64] { [world.traceHash, clients.record.hash, world.nowNanoseconds] }
}
