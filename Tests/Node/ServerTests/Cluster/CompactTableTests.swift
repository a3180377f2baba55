import AdminProtocol
import CQL
import Cluster
import DataModel
import SimulatedHost
import Simulation
import Storage
import Synchronization
import Testing

@testable import Backup
@testable import NodeCore

/// Compact tables of every form in a cluster, and in copies of it.
@Suite struct CompactTableTests {
    private static let settings: [String: String] = [
        "backup_destinations": "s3://bucket"
    ]
    private static let tables: [String] = ["plain", "dense", "bare", "counts"]
    private static let compactRows: [String] = ["1 2 3", "1 1 null 4", "1 1 9 5", "1 1 8 6", "1 7", "1 8"]
    private static let ordinaryRows: [String] = [
        "1 null 2 3 null", "1 1 null 4", "1 1 9 5", "1 1 8 6", "1 7 0x", "1 null 8 null",
    ]

    private func create(_ nodes: OperatedCluster) async throws {
        let options: String = "WITH COMPACT STORAGE AND read_repair = 'NONE'"
        try await nodes.query(
            "CREATE TABLE k.plain (k int PRIMARY KEY, a int, b int, c int, value int, z int) \(options)",
            "ALTER TABLE k.plain DROP (b, value)", "ALTER TABLE k.plain DROP c USING TIMESTAMP 5",
            "CREATE INDEX ON k.plain (z)",
            "CREATE TABLE k.dense (k int, a int, b int, v int, PRIMARY KEY (k, a, b)) \(options) "
                + "AND CLUSTERING ORDER BY (a ASC, b DESC)",
            "CREATE TABLE k.bare (k int, c int, PRIMARY KEY (k, c)) \(options)",
            "CREATE TABLE k.counts (k int PRIMARY KEY, n counter) \(options)")
    }

    private func fill(_ nodes: OperatedCluster) async throws {
        try await nodes.query(
            "INSERT INTO k.plain (k, a, z) VALUES (1, 2, 3)", "INSERT INTO k.dense (k, a, v) VALUES (1, 1, 4)",
            "INSERT INTO k.dense (k, a, b, v) VALUES (1, 1, 9, 5)",
            "INSERT INTO k.dense (k, a, b, v) VALUES (1, 1, 8, 6)",
            "INSERT INTO k.dense (k, a, b, v) VALUES (1, 1, 7, null)", "INSERT INTO k.bare (k, c) VALUES (1, 7)",
            "UPDATE k.counts SET n = n + 8 WHERE k = 1", at: 0, .quorum)
    }

    private func rows(_ nodes: OperatedCluster, in keyspace: String = "k", at index: Int = 0) async throws -> [String] {
        var rows: [[String]] = []
        for table in Self.tables {
            rows += try await RestoringCluster(nodes: nodes).select("SELECT * FROM \(keyspace).\(table)", at: index)
        }
        return rows.map { $0.joined(separator: " ") }
    }

    private func dropCompactStorage(_ nodes: OperatedCluster) async throws {
        for table in Self.tables { try await nodes.query("ALTER TABLE k.\(table) DROP COMPACT STORAGE") }
    }

    private func operate(_ nodes: OperatedCluster, _ path: String, _ name: String, _ value: String) async throws {
        let report: OperationReport = try await AdminClient("127.0.0.1", port: 7_199, host: nodes[0].machine.host)
            .operate(path, [HTTPRequest.Parameter(name, value)]) { _ in }
        #expect(report.reason == nil)
    }

    @Test func repairedRowsSurviveAFlushAndARestart() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3", shardCount: 2) { nodes in
            try await create(nodes)
            try await nodes.kill(2)
            try await fill(nodes)
            try await RestoringCluster(nodes: nodes).flush()
            try await nodes.restart(2)
            #expect(try await rows(nodes, at: 2) == [])
            try await operate(nodes, "/repair", "keyspace", "k")
            try await nodes.kill(2)
            try await nodes.restart(2)
            try await nodes.kill(0, 1)
            #expect(try await rows(nodes, at: 2) == Self.compactRows)
        }
    }

    @Test func hintsAreDeliveredAfterDropCompactStorage() throws {
        let settings: [String: String] = Self.settings.merging(["hinted_handoff_enabled": "true"]) { $1 }
        try OperatedCluster.run(["a", "a", "a"], replication: "3", settings: settings) { nodes in
            try await create(nodes)
            try await nodes.kill(2)
            try await fill(nodes)
            try await dropCompactStorage(nodes)
            try await nodes.restart(2)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            try await nodes.kill(0, 1)
            #expect(try await rows(nodes, at: 2) == Self.ordinaryRows)
        }
    }

    @Test(arguments: [false, true]) func aSnapshotRecreatesItsTables(isDropped: Bool) throws {
        try OperatedCluster.run(["a"], replication: "1", settings: Self.settings) { nodes in
            try await create(nodes)
            try await fill(nodes)
            if isDropped { try await dropCompactStorage(nodes) }
            let schema: Schema = try #require(nodes[0].running?.services.metadata.current?.schema)
            let ids = Self.tables.compactMap { schema.table("k", $0)?.id }
            try await nodes[0].perform { try await $0.services.engine.snapshot(named: "s", tables: .init(ids)) }
            for removal in ["TRUNCATE", "DROP TABLE"] {
                for table in Self.tables { try await nodes.query("\(removal) k.\(table)") }
                try await operate(nodes, "/import", "directory", "/data/snapshots/s")
                #expect(try await rows(nodes) == (isDropped ? Self.ordinaryRows : Self.compactRows))
            }
        }
    }

    @Test func aBackupIsRestoredOnlyWithNewFormats() throws {
        let saved = Mutex<SimulatedBucket?>(nil)
        try OperatedCluster.run(["a"], replication: "1", settings: Self.settings) { nodes in
            let test = RestoringCluster(nodes: nodes)
            try await create(nodes)
            try await fill(nodes)
            try await test.backUp()
            #expect(try await test.restore(.keyspace("k")) { $0.target = .keyspace("copy") }.failure == nil)
            #expect(try await rows(nodes, in: "copy") == Self.compactRows)
            saved.withLock { $0 = test.bucket }
        }
        let bucket: SimulatedBucket = try #require(saved.withLock { $0 })
        try OperatedCluster.run(["a"], replication: "1", settings: Self.settings, formats: .backups) { nodes in
            let test = RestoringCluster(nodes: nodes)
            test.objects["bucket"] = bucket
            let outcome = try await test.restore(.keyspace("k")) { $0.target = .keyspace("copy") }
            #expect(outcome.message.contains("COMPACT STORAGE, which needs formats 7"))
        }
    }

    @Test func olderFormatsRefuseCompactTablesAndImportThemAsOrdinaryOnes() throws {
        try OperatedCluster.run(["a"], replication: "1", formats: .backups) { nodes in
            let text: String = "CREATE TABLE k.old (k int PRIMARY KEY, v int) WITH COMPACT STORAGE"
            let error = await #expect(throws: CQLError.self) { try await nodes.query(text) }
            #expect(error?.message.contains("compact tables need 7") == true)
            nodes[0].machine.disk.putFile(Array(text.utf8), at: "/in/schema.cql")
            nodes[0].machine.disk.putFile(Array(#"{"files": []}"#.utf8), at: "/in/manifest.json")
            try await operate(nodes, "/import", "directory", "/in")
            try await nodes.query("ALTER TABLE k.old ADD w int")
        }
    }
}
