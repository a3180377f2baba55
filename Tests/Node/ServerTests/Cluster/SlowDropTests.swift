import AdminProtocol
import CQL
import Cluster
import DataModel
import Driver
import Environment
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

/// A DROP whose snapshots take many seconds, beside other statements and restarts.
@Suite struct SlowDropTests {
    private static let id = "5a1c395e-b41f-11e5-9f22-ba0be0483c18"

    private func started() throws -> SimulatedCluster {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: 3, shardCount: 1)
        try cluster.start()
        try cluster.run { cluster in
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
            try await cluster.execute(WriteFixture.table)
            try await cluster.letTimePass(.seconds(3))
        }
        return cluster
    }

    /// Creates the tables `d.t0` and `d.t1`, whose snapshots take eleven seconds each.
    private static func fillThrottled(_ cluster: SimulatedCluster) async throws {
        try await cluster.execute(
            "CREATE KEYSPACE d WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}")
        let options = "WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}"
        try await cluster.execute("CREATE TABLE d.t0 (id int PRIMARY KEY) \(options) AND ID = \(id)")
        try await cluster.execute("CREATE TABLE d.t1 (id int PRIMARY KEY) \(options)")
        for row in 0..<12 {
            for table in 0..<2 { try await cluster.execute("INSERT INTO d.t\(table) (id) VALUES (\(row))", .all) }
            for node in cluster.nodes { try await node.perform { try await $0.services.engine.flush() } }
        }
        for node in cluster.nodes { node.running?.services.engine.setSnapshotThrottle(linksPerSecond: 1) }
    }

    private static func snapshots(_ cluster: SimulatedCluster, on node: Int) async throws -> [String] {
        try await cluster.nodes[node].perform { try await $0.services.engine.snapshots() }.map {
            $0.table + ($0.createdMilliseconds > 0 ? "" : " (partial)")
        }.sorted()
    }

    @Test func aDropReturnsOnceAllNodesHaveItsSnapshots() throws {
        try started().run { cluster in
            try await Self.fillThrottled(cluster)
            for (node, rate) in zip(cluster.nodes, [0, 12, 20]) {
                node.running?.services.engine.setSnapshotThrottle(linksPerSecond: rate)
            }
            try await cluster.execute("DROP TABLE d.t0")
            for node in 0..<3 { #expect(try await Self.snapshots(cluster, on: node) == ["t0"]) }
        }
    }

    @Test(arguments: [0, 1]) func statementsAndReadsSucceedBesideIt(node: Int) throws {
        try started().run { cluster in
            try await Self.fillThrottled(cluster)
            try await cluster.execute("CREATE TABLE k.empty (id int PRIMARY KEY)")
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await cluster.execute("DROP KEYSPACE d") }
                for text in ["DROP TABLE k.empty", "CREATE TABLE k.u (id int PRIMARY KEY) WITH ID = \(Self.id)"] {
                    try await cluster.letTimePass(.seconds(1))
                    group.addTask { try await cluster.execute(text, at: node) }
                }
                for _ in 0..<20 {
                    #expect(try await cluster.execute("SELECT v FROM k.t WHERE id = 1", at: 2).isEmpty)
                    try await cluster.letTimePass(.milliseconds(500))
                }
                try await group.waitForAll()
            }
            #expect(try await cluster.execute("SELECT id FROM k.u", .all).isEmpty)
            try await cluster.letTimePass(.seconds(15))
            #expect(try await Self.snapshots(cluster, on: 2) == ["t0", "t1"])
        }
    }

    @Test func aDroppedTableKeepsItsTombstonesUntilItsSnapshot() throws {
        try started().run { cluster in
            try await Self.fillThrottled(cluster)
            let services = try #require(cluster.nodes[0].running).services
            let table = try #require(services.metadata.current?.schema.table("d", "t1"))
            try await cluster.execute("DROP KEYSPACE d")
            #expect(services.repair.purgeRule(table)?(Token.minimum...Token.maximum, 1 << 40) == .min)
        }
    }

    @Test(arguments: [false, true]) func aRestartLeavesNoPartialSnapshot(isKilled: Bool) throws {
        try started().run { cluster in
            try await Self.fillThrottled(cluster)
            try await cluster.execute("DROP KEYSPACE d")
            #expect(try await Self.snapshots(cluster, on: 2) == ["t0 (partial)"])
            let id = try #require(UUID(text: Self.id))
            try await cluster.nodes[2].perform { try await $0.services.engine.compact(table: id) }
            if !isKilled { await cluster.nodes[2].stop() }
            try await cluster.nodes[2].restart()
            #expect(try await Self.snapshots(cluster, on: 2) == (isKilled ? ["unknown", "unknown"] : ["t0", "t1"]))
        }
    }

    @Test(arguments: [false, true]) func aDrainCompletesTheSnapshotsOrFails(diskFails: Bool) throws {
        try started().run { cluster in
            try await Self.fillThrottled(cluster)
            try await cluster.execute("DROP KEYSPACE d")
            let node = cluster.nodes[2]
            node.machine.disk.faults.failingPathPart = "snapshots/"
            node.machine.disk.faults.failureProbability = diskFails ? 1 : 0
            let report = try await AdminClient("127.0.0.1", port: 7_199, host: node.machine.host)
                .operate("/drain", []) { _ in }
            #expect((report.state == .done) == !diskFails)
            #expect((report.reason?.contains("a dropped table") ?? false) == diskFails)
            node.machine.disk.faults.failureProbability = 0
            if diskFails { await node.stop() }
            try await node.restart()
            // The failing disk could not remove its partial snapshot either.
            #expect(
                try await Self.snapshots(cluster, on: 2) == (diskFails ? ["t0", "t0 (partial)", "t1"] : ["t0", "t1"]))
        }
    }

    @Test(arguments: [0, 1]) func aSlowDropDoesNotHoldUpLaterMetadata(step: Int) throws {
        let keyspaces = ["a", "b"].map {
            "CREATE KEYSPACE \($0) WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
        }
        let tables = (0..<30).flatMap {
            ["CREATE TABLE a.t\($0) (id int PRIMARY KEY)", "INSERT INTO a.t\($0) (id) VALUES (1)"]
        }
        try started().run { cluster in
            for text in keyspaces + tables { try await cluster.execute(text, .all) }
            for node in cluster.nodes {
                node.machine.disk.faults.latency = SimulatedLatency(
                    minimum: .milliseconds(10), maximum: .milliseconds(10))
            }
            try await withThrowingTaskGroup(of: Void.self) { group in
                // The last statement changes the placement, which reads wait for.
                let changes = [
                    "DROP KEYSPACE a", "DROP KEYSPACE b",
                    "CREATE TABLE k.u (id int PRIMARY KEY) WITH ID = 5a1c395e-b41f-11e5-9f22-ba0be0483c18",
                ]
                for (node, text) in changes.enumerated() {
                    group.addTask { try await cluster.execute(text, at: node * step) }
                    try await cluster.letTimePass(.seconds(1))
                }
                for id in 0..<10 {
                    try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(id), 0, 'v')", at: 2)
                    #expect(try await cluster.execute("SELECT v FROM k.t WHERE id = \(id)", at: 2).count == 1)
                    try await cluster.letTimePass(.milliseconds(300))
                }
                #expect(try await cluster.nodes[2].perform { try await $0.services.engine.snapshots().count } < 30)
                try await group.waitForAll()
            }
            try await cluster.waitUntil("all snapshots are taken", within: 120) {
                try await cluster.nodes[2].perform { try await $0.services.engine.snapshots().count } == 30
            }
            #expect(cluster.nodes[2].running?.services.metadata.current?.schema.keyspace("b") == nil)
        }
    }
}
