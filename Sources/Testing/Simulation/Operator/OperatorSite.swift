import Cluster
import DataModel
import Environment
import NodeCore
import Primitives

/// The cluster as the operator knows it, and the routines that all actions share.
///
/// Every step starts and ends with all nodes up and the ring stable. The checkers rely on that: data is destroyed only
/// after the previous loss has been repaired.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class OperatorSite: @unchecked Sendable {
    let cluster: SimulatedCluster
    let console: OperatorConsole
    let supervisor: SimulatedNodeSupervisor
    let traffic: ClientTraffic
    let clock: HistoryClock
    /// For the operator's own reads and writes.
    let client: WorkloadClient
    var generator: SeededGenerator
    /// The replication factor of the keyspace `sim` in each datacenter.
    var factors: [String: Int]
    /// Set when a replication factor is lowered: an acknowledged write may then have one replica until the next repair.
    var needsRepairBeforeLoss = false
    /// Whether any node has ever lost ranges, so that its SSTables may hold rows that it does not own.
    var hasMovedRanges = false
    /// Whether hints for the ledger may expire within a step.
    var hasShortenedGrace: Bool = false
    /// The violations found by actions, as opposed to the workloads' checkers.
    var violations: [Violation] = []
    /// The datacenter of each machine that was ever a node.
    private(set) var nodeDatacenters: [String] = []
    private var areHintsPaused = false

    /// With fewer nodes, losing one loses the majority of the metadata voters.
    static let minimumNodeCount = 3
    /// A wait that is longer than the delay before nodes run their automatic cleanup.
    static let cleanupMilliseconds = 65_000

    init(
        _ plan: OperatorPlan, _ cluster: SimulatedCluster, _ console: OperatorConsole,
        _ supervisor: SimulatedNodeSupervisor,
        _ traffic: ClientTraffic, _ clock: HistoryClock, _ generator: inout SeededGenerator
    ) throws {
        self.cluster = cluster
        self.console = console
        self.supervisor = supervisor
        self.traffic = traffic
        self.clock = clock
        self.client = WorkloadClient(0, cluster, generator.split(), timeout: .seconds(5))
        self.generator = generator.split()
        self.factors = Dictionary(uniqueKeysWithValues: plan.layout.datacenters.map { ($0.name, $0.factor) })
        for node in cluster.nodes.indices { cluster.removeMember(node) }
        for datacenter in plan.nodeDatacenters { try addNode(in: datacenter) }
    }

    // MARK: Topology

    var datacenters: [String] { factors.keys.sorted() }

    var replicaCount: Int { factors.values.reduce(0, +) }

    var replication: String {
        let entries: [String] = datacenters.map { "'\($0)': \(factors[$0] ?? 0)" }
        return "{'class': 'NetworkTopologyStrategy', \(entries.joined(separator: ", "))}"
    }

    func nodes(in datacenter: String) -> [Int] { cluster.present.filter { nodeDatacenters[$0] == datacenter } }

    /// Picks `count` distinct nodes of the cluster.
    func pickNodes(_ count: Int) -> [Int] {
        Array(cluster.present.shuffled(using: &generator).prefix(count)).sorted()
    }

    /// Configures the next spare machine, which the supervisor then starts.
    func addNode(in datacenter: String, _ settings: [(String, String)] = []) throws {
        let node: Int = nodeDatacenters.count
        nodeDatacenters.append(datacenter)
        for (key, value) in settings + [("data_center", datacenter)] {
            try cluster.nodes[node].configuration.set(key, value)
        }
        cluster.addMember(node)
        let seeds: String = cluster.present.map { cluster.nodes[$0].address.hostText }.joined(separator: ",")
        for index in cluster.present { try cluster.nodes[index].configuration.set("seeds", seeds) }
    }

    /// Adds a node to the running cluster, and returns it.
    @discardableResult
    func startNode(in datacenter: String, bootstraps: Bool, replacing dead: Int? = nil) throws -> Int {
        var settings: [(String, String)] = [("found_cluster", "never"), ("auto_bootstrap", "\(bootstraps)")]
        if let dead { settings.append(("replace_address_first_boot", cluster.nodes[dead].address.hostText)) }
        try addNode(in: datacenter, settings)
        hasMovedRanges = true
        let role: String = dead.map { "replaces node\($0 + 1)" } ?? "joins"
        console.note("node\(nodeDatacenters.count) \(role) in \(datacenter) with auto_bootstrap \(bootstraps)")
        return nodeDatacenters.count - 1
    }

    /// Kills a node's process and keeps the supervisor from restarting it.
    func retire(_ node: Int) {
        cluster.removeMember(node)
        cluster.nodes[node].kill()
    }

    /// Runs `body` while some nodes are down.
    func whileDown(_ nodes: [Int], _ body: () async throws -> Void) async throws {
        guard !nodes.isEmpty else { return try await body() }
        console.note("kill \(OperatorConsole.names(nodes))")
        for node in nodes { supervisor.hold(node) { $0.kill() } }
        try await body()
        console.note("start \(OperatorConsole.names(nodes))")
        for node in nodes { supervisor.release(node) }
    }

    // MARK: Routines

    /// Makes a node miss a few seconds of writes. In half of the cases, its hints are held back until `resumeHints`.
    @discardableResult
    func letReplicaFallBehind(holdingHints: Bool? = nil) async throws -> Int {
        if holdingHints ?? generator.oneIn(2) { try await pauseHints() }
        let node: Int = generator.pick(cluster.present)
        try await whileDown([node]) {
            await console.sleep(milliseconds: 2_000 + generator.below(2_000))
            for _ in 0..<8 { await traffic.ledger.insert(.quorum, at: console.someNode(), client) }
        }
        try await console.waitForStableRing()
        return node
    }

    func pauseHints() async throws {
        try await console.command(.post, "/hints/pause")
        areHintsPaused = true
    }

    func resumeHints() async throws {
        guard areHintsPaused else { return }
        areHintsPaused = false
        try await console.command(.post, "/hints/resume")
    }

    func repair(_ keyspace: String = "sim") async throws {
        try await console.command(.work, "/repair", [("keyspace", keyspace), ("primary", "true")])
        if keyspace == "sim" { needsRepairBeforeLoss = false }
    }

    func compact(_ keyspace: String = "sim", on nodes: [Int]? = nil) async throws {
        try await console.command(.work, "/flush", [("keyspace", keyspace)], on: nodes)
        try await console.command(.work, "/compact", [("keyspace", keyspace)], on: nodes)
    }

    /// Lets time pass without clients, which costs little CPU time.
    func idle(milliseconds: Int) async throws {
        console.note("idle for \(milliseconds) ms")
        try await traffic.paused { await console.sleep(milliseconds: milliseconds) }
    }

    /// Whether every QUORUM write and the majority of the metadata voters survive the loss of `count` nodes.
    func survivesLoss(of count: Int) -> Bool {
        let voterCount: Int = VoterChoice.count(forMembers: cluster.present.count)
        return count < replicaCount / 2 + 1 && count <= voterCount / 2
    }

    func prepareForLoss() async throws {
        if needsRepairBeforeLoss { try await repair() }
    }

    /// Scans a ledger at ONE on every node, and then at the given levels.
    func audit(_ ledger: LedgerWorkload, at levels: [LedgerChecker.Level]) async throws {
        for node in cluster.present {
            try await console.wait(until: "\(ledger.table) can be read") { await ledger.scan(.one, at: node, client) }
        }
        for level in levels {
            try await console.wait(until: "\(ledger.table) can be read at \(level.name)") {
                await ledger.scan(level, at: console.someNode(), client)
            }
        }
    }

    /// Returns when every replica counts toward ALL.
    func waitForHealing() async throws {
        try await console.waitForStableRing()
        try await audit(traffic.ledger, at: [])
        for table in traffic.all.flatMap(\.tableNames) {
            _ = try await console.read("SELECT count(*) FROM \(table)", .all)
            guard FeedTable(rawValue: table) != nil else { continue }
            _ = try await console.read("SELECT id FROM changes(\(table)) WHERE position = 'now'", .all)
        }
    }

    func skip(_ reason: String) { console.note("skipped: \(reason)") }
}
