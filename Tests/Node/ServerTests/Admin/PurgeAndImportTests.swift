import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeCore
import SimulatedHost
import Simulation
import Testing

/// Tombstones go once that is safe and not before, on whole nodes.
@Suite struct PurgeAndImportTests {
    private static func start(nodes: Int, shards: Int = 1, _ settings: [String: String] = [:]) throws
        -> SimulatedCluster
    {
        let cluster = try SimulatedCluster(
            seed: 1, nodeCount: nodes, shardCount: shards,
            settings: settings.merging(["continuous_repair": "false", "hinted_handoff_enabled": "false"]) { $1 })
        try cluster.start()
        return cluster
    }

    /// Runs statements through the first node, and returns how many rows the last one has.
    @discardableResult
    private static func run(_ cluster: SimulatedCluster, _ texts: [String], at level: Consistency = .all) async throws
        -> Int
    {
        let connection = try await cluster.clients.connect(to: cluster.nodes[0])
        defer { connection.close() }
        var count = 0
        for text in texts {
            count = try await connection.query(text, options: QueryOptions(consistency: level)).rows.map { _ in 1 }
                .count
        }
        return count
    }

    private static func keyspace(_ factor: Int) -> String {
        "CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': \(factor)}"
    }

    @discardableResult
    private static func operate(
        _ cluster: SimulatedCluster, _ node: Int, _ route: String, _ query: [(String, String)] = [("keyspace", "k")]
    ) async throws -> OperationReport {
        try await AdminClient("127.0.0.1", port: 7_199, host: cluster.nodes[node].machine.host)
            .operate(route, query.map { HTTPRequest.Parameter($0.0, $0.1) }) { _ in }
    }

    /// Makes a snapshot on the first node, and returns its folder.
    private static func snapshot(_ cluster: SimulatedCluster) async throws -> String {
        try await operate(cluster, 0, "/snapshot", [("keyspace", "k"), ("tag", "s")])
        let path: String = try #require(
            cluster.nodes[0].machine.disk.files(under: "/").first { $0.contains("/snapshots/s/") })
        return "/" + path.split(separator: "/").dropLast(2).joined(separator: "/")
    }

    @Test(arguments: [1, 2, 3]) func expiredSSTablesGoOnEveryShardOnceTheyAreRepaired(_ factor: Int) throws {
        try PurgeAndImportTests.start(nodes: 3, shards: 2).run { cluster in
            let table =
                "CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH default_time_to_live = 3 AND gc_grace_seconds = 1 "
                + "AND compaction = {'class': 'TimeWindowCompactionStrategy'} "
                + "AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'}"
            let inserts: [String] = (0..<60).map { "INSERT INTO k.t (k, v) VALUES (\($0), 1)" }
            let files = "SELECT file FROM system_views.tombstones WHERE keyspace_name = 'k' AND table_name = 't'"
            try await PurgeAndImportTests.run(cluster, [PurgeAndImportTests.keyspace(factor), table] + inserts)
            for node in 0..<3 { try await PurgeAndImportTests.operate(cluster, node, "/flush") }
            // The rows expire, and the periodic search for expired SSTables runs.
            try await cluster.clients.sleep(for: .seconds(70))
            #expect(try await PurgeAndImportTests.run(cluster, [files], at: .one) == (factor == 1 ? 0 : 2))
            for node in 0..<3 { try await PurgeAndImportTests.operate(cluster, node, "/repair") }
            try await cluster.waitUntil("the expired SSTables are gone", within: 70) {
                try await PurgeAndImportTests.run(cluster, [files], at: .one) == 0
            }
        }
    }

    @Test func readRepairBringsOverARowThatIsLargerThanAnyWrite() throws {
        try PurgeAndImportTests.start(nodes: 2, ["commitlog_segment_size": "1MiB"]).run { cluster in
            let table = "CREATE TABLE k.t (k int PRIMARY KEY, v map<int, text>)"
            try await PurgeAndImportTests.run(cluster, [PurgeAndImportTests.keyspace(2), table])
            cluster.nodes[1].kill()
            try await cluster.waitUntilSeenDown([1])
            let value = String(repeating: "v", count: 100_000)
            let updates: [String] = (0..<7).map { "UPDATE k.t SET v[\($0)] = '\(value)' WHERE k = 1" }
            try await PurgeAndImportTests.run(cluster, updates, at: .one)
            try await cluster.nodes[1].restart()
            try await cluster.waitUntilMembersAgree()
            #expect(try await PurgeAndImportTests.run(cluster, ["SELECT v FROM k.t WHERE k = 1"]) == 1)
            let preview = try await PurgeAndImportTests.operate(
                cluster, 0, "/repair", [("keyspace", "k"), ("kind", "preview")])
            #expect(preview.result["differences"] == .integer(0))
        }
    }

    /// Both replicas compact all the time, and the table has no grace period.
    @Test func anImportByRowsDoesNotBringBackWhatItsFilesHaveDeleted() throws {
        try PurgeAndImportTests.start(nodes: 2).run { cluster in
            let table =
                "CREATE TABLE k.t (k int PRIMARY KEY, v int) WITH gc_grace_seconds = 0 AND tombstone_gc = "
                + "{'mode': 'immediate'} AND compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}"
            try await PurgeAndImportTests.run(cluster, [PurgeAndImportTests.keyspace(2), table])
            for file in 0..<30 {
                try await PurgeAndImportTests.run(cluster, ["INSERT INTO k.t (k, v) VALUES (\(file), 1)"])
                try await PurgeAndImportTests.operate(cluster, 0, "/flush")
            }
            try await PurgeAndImportTests.run(cluster, ["DELETE FROM k.t WHERE k = 0"])
            let folder: String = try await PurgeAndImportTests.snapshot(cluster)
            try await PurgeAndImportTests.run(cluster, ["TRUNCATE k.t"])
            let compactions: [LoopWork<Void, any Error>] = (0..<2).map { node in
                let host: Host = cluster.nodes[node].machine.host
                return LoopWork("compact", on: host.loops[0], of: host) {
                    for _ in 0..<60 {
                        try await PurgeAndImportTests.operate(cluster, node, "/compact")
                    }
                }
            }
            let report = try await PurgeAndImportTests.operate(cluster, 0, "/import", [("directory", folder)])
            for work in compactions { try await work.value() }
            #expect(report.reason == nil)
            #expect(try await PurgeAndImportTests.run(cluster, ["SELECT k FROM k.t"]) == 29)
        }
    }

    @Test func aHintOfAnImportDoesNotOutliveTheTombstoneOfItsRow() throws {
        let options =
            " WITH gc_grace_seconds = 300 AND tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '1'}"
        try WriteFixture.started(options: options).run { cluster in
            for id in 1...2 { try await cluster.execute("INSERT INTO k.t (id, c) VALUES (\(id), 1)", .all) }
            let folder: String = try await Self.snapshot(cluster)
            try await cluster.execute("DELETE FROM k.t WHERE id = 1", .all)
            // Most of the grace period passes.
            try await cluster.clients.sleep(for: .seconds(240))
            for node in 0..<3 { try await Self.operate(cluster, node, "/repair") }
            await cluster.nodes[2].stop()
            try await cluster.waitUntilSeenDown([2])
            #expect(try await Self.operate(cluster, 0, "/import", [("directory", folder)]).reason == nil)
            // The last node purges the tombstone while the node with the hints is down.
            await cluster.nodes[0].stop()
            try await cluster.nodes[2].restart()
            try await cluster.clients.sleep(for: .seconds(70))
            try await Self.operate(cluster, 2, "/compact")
            try await cluster.nodes[0].restart()
            try await cluster.waitUntilMembersAgree()
            try await cluster.waitUntilNoHintsAreLeft()
            #expect(try await cluster.execute("SELECT id FROM k.t", at: 2, .nodeLocal) == ["2"])
        }
    }

    @Test func anImportLeavesNoRowsOnReplicasThatATruncationReachesFirst() throws {
        let options = " WITH compaction = {'class': 'SizeTieredCompactionStrategy', 'enabled': 'false'}"
        try WriteFixture.started(options: options).run { cluster in
            for id in 0..<20 {
                try await cluster.execute("INSERT INTO k.t (id, c) VALUES (\(id), 1)", .all)
                try await Self.operate(cluster, 0, "/flush")
            }
            let folder: String = try await Self.snapshot(cluster)
            try await cluster.execute("TRUNCATE k.t")
            for (node, delay) in [(1, Duration.milliseconds(600)), (2, .milliseconds(200))] {
                var slow = LinkBehavior()
                slow.latency = SimulatedLatency(minimum: delay, maximum: delay)
                cluster.world.network.setLink(from: cluster.nodes[node].machine, to: cluster.nodes[0].machine, slow)
            }
            async let imported: OperationReport = Self.operate(cluster, 0, "/import", [("directory", folder)])
            try await cluster.clients.sleep(for: .milliseconds(2_500))
            try await cluster.execute("TRUNCATE k.t", at: 1)
            let report: OperationReport = try await imported
            #expect(report.reason?.contains("k.t (\(folder)/") == true)
            #expect(report.reason?.contains("): The table was truncated during the import") == true)
            #expect(try await cluster.execute("SELECT id FROM k.t", at: 2, .nodeLocal) == [])
        }
    }

    @Test func aSnapshotOfATableWithoutRowsRestoresTheTable() throws {
        try PurgeAndImportTests.start(nodes: 1).run { cluster in
            try await PurgeAndImportTests.run(
                cluster, [PurgeAndImportTests.keyspace(1), "CREATE TABLE k.t (k int PRIMARY KEY, v int)"])
            let folder: String = try await PurgeAndImportTests.snapshot(cluster)
            let named: [(String, String)] = [("keyspace", "k"), ("table", "t"), ("directory", folder)]
            #expect(try await PurgeAndImportTests.operate(cluster, 0, "/import", named).state == .done)
            try await PurgeAndImportTests.run(cluster, ["DROP TABLE k.t"])
            #expect(
                try await PurgeAndImportTests.operate(cluster, 0, "/import", [("directory", folder)]).state == .done)
            #expect(try await PurgeAndImportTests.run(cluster, ["SELECT k FROM k.t"]) == 0)
        }
    }

    @Test(arguments: [1, 2]) func aSnapshotThatLacksSomeOrAllOfItsSSTablesIsRefused(_ missingCount: Int) throws {
        try PurgeAndImportTests.start(nodes: 1).run { cluster in
            try await PurgeAndImportTests.run(
                cluster,
                [
                    PurgeAndImportTests.keyspace(1), "CREATE TABLE k.t (k int PRIMARY KEY)",
                    "INSERT INTO k.t (k) VALUES (1)",
                ])
            try await PurgeAndImportTests.operate(cluster, 0, "/flush")
            try await PurgeAndImportTests.run(cluster, ["INSERT INTO k.t (k) VALUES (2)"])
            let folder: String = try await PurgeAndImportTests.snapshot(cluster)
            let machine: SimulatedMachine = cluster.nodes[0].machine
            for path in machine.disk.files(under: folder).filter({ $0.hasSuffix(".sst") }).prefix(missingCount) {
                try await machine.host.disk.remove(path)
            }
            let report = try await PurgeAndImportTests.operate(cluster, 0, "/import", [("directory", folder)])
            #expect(report.reason?.contains("is incomplete") == true)
        }
    }
}
