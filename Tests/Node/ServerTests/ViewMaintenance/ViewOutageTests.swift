import CQL
import DataModel
import Driver
import Environment
import Glibc
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Testing
import Views

/// What views answer while nodes are down, so that no check can run.
@Suite struct ViewOutageTests {
    /// Moves all rows of a view while some of six nodes in three racks fail, and passes on the nodes that read it wrongly.
    private func run(seed: UInt64, failing: [Int], hangs: Bool = false, _ check: @escaping @Sendable ([Int]) -> Void)
        throws
    {
        let cluster = try SimulatedCluster(seed: seed, nodeCount: 6, shardCount: 2, settings: ["num_tokens": "4"])
        for (index, node) in cluster.nodes.enumerated() { try node.configuration.set("rack", "r\(index % 3)") }
        try cluster.run { cluster in
            for node in cluster.nodes { try await node.start() }
            try await cluster.waitUntilMembersAgree()
            let nodes = OperatedCluster(cluster: cluster)
            try await nodes.query(
                "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'replication_factor': 3}",
                "CREATE TABLE k.t (id int PRIMARY KEY, v int)")
            try await nodes.createView()
            try await nodes.spread(40, offset: 500, .all)
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.viewStatus().lagNanoseconds == 0)
            for index in failing { if hangs { nodes[index].machine.suspend() } else { nodes[index].kill() } }
            try await nodes.spread(40)
            try await nodes.letTimePass(.seconds(30))
            let base = try await nodes.lines("id, v", of: "t", .quorum)
            var (wrong, lag): ([Int], UInt64) = ([], 0)
            for index in 0..<6 where !failing.contains(index) {
                if try await nodes.lines("id, v", of: "by_v", at: index, .one) != base { wrong.append(index) }
                lag = max(lag, try await nodes.viewStatus(at: index).lagNanoseconds)
            }
            #expect(lag > 10_000_000_000)
            check(wrong)
            if hangs { for index in failing { nodes[index].machine.resume() } }
        }
    }

    @Test(arguments: [[5], [2, 5]], [false, true]) func everyLiveReplicaGetsTheWrites(failing: [Int], hangs: Bool)
        throws
    {
        try run(seed: UInt64(failing.count), failing: failing, hangs: hangs) { #expect($0.isEmpty) }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfViewOutagesIsFound() throws {
        InjectedBug.active = .noBackupViewUpdate
        defer { InjectedBug.active = nil }
        try run(seed: 2, failing: [2, 5]) { #expect(!$0.isEmpty) }
    }
    #endif

    @Test func readsWarnUntilAllNodesHaveBuiltTheView() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            func warnings() async throws -> [String] {
                let client = try await nodes.cluster.clients.connect(to: nodes[0])
                defer { client.close() }
                return try await client.query(
                    "SELECT * FROM k.by_v WHERE v = 1", options: QueryOptions(consistency: .one)
                ).warnings
            }
            try await nodes.spread()
            try await nodes.kill(2)
            try await nodes.createView(awaitsBuild: false)
            try await nodes.letTimePass(.seconds(10))
            for _ in 0..<4 { #expect(try await warnings().first?.contains("may lack rows") == true) }
            try await nodes.restart(2)
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.letTimePass(.seconds(5))
            #expect(try await warnings().isEmpty)
            try await nodes.kill(2)
            try await nodes[0].restart()
            #expect(try await warnings().isEmpty)
        }
    }
}
