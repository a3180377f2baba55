import CQL
import DataModel
import Driver
import Environment
import SimulatedHost
import Simulation
import Testing

/// Concurrent updates of a counter in a table with a change feed.
@Suite struct FeedCounterTests {
    private static let table = "CREATE TABLE k.c (id int PRIMARY KEY, n counter) WITH cdc = true"
    private static let update = "UPDATE k.c SET n = n + 1 WHERE id = 1"

    /// Adds 10 through each node, all at once.
    private static func count(at nodes: [Int], isLocal: Bool = false, _ cluster: SimulatedCluster) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            for node in nodes {
                group.addTask {
                    for _ in 0..<10 { try await cluster.execute(update, at: node, isLocal ? .localQuorum : .quorum) }
                }
            }
            try await group.waitForAll()
        }
    }

    private static func cells(at node: Int = 0, _ cluster: SimulatedCluster) async throws -> [FeedJSON] {
        let connection = try await cluster.clients.connect(to: cluster.nodes[node])
        let result = try await connection.query("SELECT \(ObservedChange.columns) FROM changes(k.c)")
        return result.rows.flatMap { ObservedChange($0).details["cells"].elements }
    }

    @Test(arguments: ["'a': 2", "'a': 2, 'b': 1"]) func eachValueIncludesAllEarlierChanges(replication: String) throws {
        try OperatedCluster.run(["a", "a", "b", "b"], replication: replication) { nodes in
            try await nodes.cluster.execute(Self.table)
            try await Self.count(at: [0, 1, 2, 3], nodes.cluster)
            let values = try await Self.cells(nodes.cluster).compactMap { $0["value"].integer }
            #expect(values == [Int64](1...40))
        }
    }

    @Test(arguments: 0..<3) func valuesStayExactWhileAReplicaIsDown(down: Int) throws {
        try WriteFixture.started().run { cluster in
            let others = (0..<3).filter { $0 != down }
            try await cluster.execute(Self.table)
            try await Self.count(at: [0, 1, 2], cluster)
            cluster.nodes[down].kill()
            try await cluster.waitUntilSeenDown([down])
            try await Self.count(at: others, cluster)
            let values = try await Self.cells(at: others[0], cluster).compactMap { $0["value"].integer }
            #expect(values == [Int64](1...50))
        }
    }

    @Test(arguments: 0..<3) func aLeaderWithAStalledDiskIsReplaced(stalled: Int) throws {
        try WriteFixture.started().run { cluster in
            let coordinator = (stalled + 1) % 3
            try await cluster.execute(Self.table)
            try await Self.count(at: [coordinator], cluster)
            cluster.nodes[stalled].machine.disk.faults.latency = SimulatedLatency(
                minimum: .seconds(20), maximum: .seconds(21))
            let refusal = try await AccessFixture.refusal { try await cluster.execute(Self.update, at: coordinator) }
            try await Self.count(at: [coordinator], cluster)
            let total = try await cluster.execute("SELECT n FROM k.c WHERE id = 1", at: coordinator)
            #expect(total == ["21"] || (refusal != nil && total == ["20"]))
            cluster.nodes[stalled].kill()
        }
    }

    @Test(arguments: [true, false], ["a", "c"])
    func anUpdateFollowsARangeThatMovesWhileItsLeaderIsAsked(hasFeed: Bool, successor: String) throws {
        let settings = ["counter_write_request_timeout": "9s"]
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1", settings: settings) { nodes in
            let cluster = nodes.cluster
            try await cluster.execute("CREATE TABLE k.c (id int PRIMARY KEY, n counter) WITH cdc = \(hasFeed)")
            try await cluster.execute(Self.update)
            cluster.delay(from: 0, to: 1, milliseconds: 4_000)
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await cluster.execute(Self.update) }
                try await cluster.letTimePass(.milliseconds(100))
                cluster.delay(from: 0, to: 1, milliseconds: 1)
                try await nodes.alter("'\(successor)': 1", at: 2)
                try await group.waitForAll()
            }
            try await nodes.settle(at: 2)
            #expect(try await cluster.execute("SELECT n FROM k.c WHERE id = 1") == ["2"])
            if hasFeed { #expect(try await Self.cells(cluster).compactMap { $0["value"].integer } == [1, 2]) }
        }
    }

    @Test func shardsAddUpWhenEachDatacenterHasItsOwnLeader() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            let cluster = nodes.cluster
            try await cluster.execute(Self.table)
            for node in 0..<2 { cluster.delay(from: node, to: 1 - node, milliseconds: 200) }
            try await Self.count(at: [0, 1], isLocal: true, cluster)
            let cells = try await Self.cells(cluster)
            let shards = cells.flatMap { $0["shards"].elements }.sorted {
                ($0["clock"].text ?? "") < ($1["clock"].text ?? "")
            }
            var counts: [String?: Int64] = [:]
            for shard in shards { counts[shard["id"].text] = shard["count"].integer }
            #expect(Array(counts.values) == [10, 10])
        }
    }
}
