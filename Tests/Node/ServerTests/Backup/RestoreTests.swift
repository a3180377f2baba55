import AntiEntropy
import CQL
import Cluster
import DataModel
import Driver
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Synchronization
import Testing

@testable import Backup
@testable import NodeCore

@Suite struct RestoreTests {
    /// Two nodes adopt the SSTables whole, and five rewrite them.
    @Test(arguments: [2, 5]) func restoresThreeNodesIntoAnotherCluster(count: Int) throws {
        let saved = Mutex<(SimulatedBucket?, [[String]])>((nil, []))
        try RestoringCluster.run(3, shardCount: 2) { test in
            try await test.backUp()
            let rows = try await test.rows("k.t")
            saved.withLock { $0 = (test.bucket, rows) }
        }
        let (bucket, rows) = saved.withLock { $0 }
        try RestoringCluster.run(count, shardCount: 3, seed: 2, from: bucket) { test in
            let outcome = try await test.restore(.cluster) {
                $0.replication = ["class": "NetworkTopologyStrategy", "replication_factor": "2"]
            }
            try #require(outcome.failure == nil)
            #expect(try await test.select("SELECT id FROM k.t WHERE v = 4").count == 9)
            try await test.write("INSERT INTO k.t (id, c, v) VALUES (1, 7, 7) USING TIMESTAMP 1")
            try await test.write("INSERT INTO k.t (id, c, v) VALUES (2, 7, 7) USING TIMESTAMP 1")
            #expect(rows.count == 45)
            try await test.expectEverywhere("k.t", rows)
            test.nodes[1].crash()
            try await test.nodes.restart(1)
            try await test.expectEverywhere("k.t", rows)
        }
    }

    @Test(arguments: [3, 5]) func replicasDivideTheDownloadAndAllGetWhatOnlyOneCopyHas(count: Int) throws {
        let saved = Mutex<SimulatedBucket?>(nil)
        try RestoringCluster.run(3) { test in
            try await test.nodes.fillLarge(rowCount: 240, byteCount: 20_000)
            for index in 0..<3 {
                try await test.nodes.kill((index + 1) % 3, (index + 2) % 3)
                try await test.nodes.query(
                    "INSERT INTO k.large (id) VALUES (\(1_000 + index))", "DELETE FROM k.large WHERE id = \(index)",
                    at: index)
                try await test.nodes.restart((index + 1) % 3, (index + 2) % 3)
            }
            try await test.backUp()
            saved.withLock { $0 = test.bucket }
        }
        try RestoringCluster.run(count, seed: 2, from: saved.withLock { $0 }) { test in
            let outcome = try await test.restore(.cluster)
            try #require(outcome.failure == nil)
            #expect(outcome.transferredByteCount < outcome.byteCount * 13 / 10)
            for index in 0..<count {
                let ids = try await test.select("SELECT id FROM k.large", at: index).compactMap { Int($0[0]) }
                #expect(ids.sorted() == Array(3..<240) + [1_000, 1_001, 1_002])
            }
        }
    }

    @Test func rowsThatStayHiddenUnderASnapshotAreNotRestored() throws {
        try RestoringCluster.run(2, running: 1, factor: 1) { test in
            let nodes = test.nodes
            try await nodes.fillLarge()
            try await nodes.query(
                "ALTER TABLE k.large WITH gc_grace_seconds = 0",
                "ALTER TABLE k.large WITH compaction = {'class': 'UnifiedCompactionStrategy', 'enabled': false}")
            try await nodes[0].command(.work, "/snapshot", [("tag", "kept")], from: nodes.cluster.clients)
            try await nodes[1].start()
            try await nodes.letCleanupRun()
            for id in 0..<30 { try await test.write("DELETE FROM k.large WHERE id = \(id)") }
            try await nodes.letTimePass(.seconds(120))
            let table = try #require(try nodes.metadata(0).schema.table("k", "large")).id
            try await nodes[1].perform { try await $0.services.engine.compact(table: table) }
            #expect(
                try await nodes[1].perform { try await $0.services.engine.statistics(of: table).tombstoneCount } == 0)
            #expect(try await nodes[1].perform { try await $0.decommission() })
            try await nodes.settle()
            #expect(
                try await nodes[0].perform {
                    try await $0.services.engine.captureForBackup(table: table)?.files.contains { !$0.hidden.isEmpty }
                } == true)
            try await test.backUp()
            try #require(try await test.restore(.keyspace("k")) { $0.target = .keyspace("other") }.failure == nil)
            for name in ["k.large", "other.large"] { #expect(try await nodes.count(name, .one) == 10) }
        }
    }

    @Test func restoresBesideTheLiveTableAndOverwritesOnlyWhenTold() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            let rows = try await test.rows("k.t")
            try await test.backUp()
            try await test.nodes.query("DELETE FROM k.t WHERE id = 5", "ALTER TYPE k.u ADD b text")
            test.objects.intercept = { request in
                #expect(!request.key.hasSuffix(".sst"))
                return nil
            }
            #expect(try await test.restore(.keyspace("k")).message.contains("k.t already exists"))
            test.objects.intercept = nil
            #expect(try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }.failure == nil)
            #expect(try await test.rows("k.copy") == rows)
            #expect(try await test.select("SELECT u.b FROM k.copy WHERE v = 4").count == 9)
            #expect(try await test.rows("k.t").count == rows.count - 2)
            #expect(try await test.restore(.keyspace("k")) { $0.overwrites = true }.failure == nil)
            #expect(try await test.rows("k.t") == rows)
            #expect(
                try await test.select("SELECT index_name FROM system_schema.indexes") == [["'copy_v_idx'"], ["'by_v'"]])
            #expect(test.nodes[0].machine.disk.files().contains { $0.contains("/snapshots/dropped-") })
        }
    }

    @Test func adoptedSSTablesBelongToTheNewTable() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            try #require(try await test.restore(.keyspace("k")) { $0.target = .keyspace("other") }.failure == nil)
            let sizes = try await test.nodes[0].perform { node in
                let id = try #require(node.services.metadata.current?.schema.table("other", "t")).id
                let files =
                    try await node.services.engine.capture(table: id, ranges: .all, entireSSTableByteCount: 0)?.files
                    ?? []
                for file in files {
                    try await file.table.verify()
                    #expect(file.table.statistics.tableID == id)
                }
                return files.map(\.byteCount).sorted()
            }
            #expect(sizes == (try test.files(of: 0).map { test.bucket[$0]?.count }))
        }
    }

    @Test func countersGoOnCountingAndCellsExpireOnTime() throws {
        try RestoringCluster.run(3) { test in
            try await test.write("CREATE TABLE k.n (id int PRIMARY KEY, n counter)")
            try await test.write("UPDATE k.t USING TTL 20 SET v = 9 WHERE id = 99 AND c = 0")
            for index in 0..<3 { try await test.nodes.query("UPDATE k.n SET n = n + 1 WHERE id = 1", at: index, .all) }
            try await test.backUp()
            try await test.write("UPDATE k.n SET n = n + 100 WHERE id = 1")
            // Half of the TTL.
            try await test.nodes.letTimePass(.seconds(10))
            try #require(try await test.restore(.cluster) { $0.overwrites = true }.failure == nil)
            for index in 0..<3 { try await test.nodes.query("UPDATE k.n SET n = n + 10 WHERE id = 1", at: index, .all) }
            #expect(try await test.select("SELECT n FROM k.n") == [["33"]])
            #expect(try await test.select("SELECT v FROM k.t WHERE id = 99") == [["9"]])
            try await test.nodes.letTimePass(.seconds(11))
            #expect(try await test.select("SELECT v FROM k.t WHERE id = 99").isEmpty)
        }
    }

    @Test func refusesNamesReplicationsAndTypesThatDoNotFit() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            try await test.write("ALTER TYPE k.u RENAME a TO z")
            try await test.write("CREATE TABLE k.later (id int PRIMARY KEY, u frozen<u>)")
            let cases: [(String, [String: String]?, String)] = [
                ("system", nil, "system keyspace"), ("a/b", nil, "letters, digits"), ("k", nil, "type k.u differs"),
                ("k", ["class": "EverywhereStrategy"], "another replication"),
                ("n", ["class": "NetworkTopologyStrategy", "mars": "1"], "datacenter mars"),
                ("n", ["class": "LocalStrategy"], "no replicas"), ("n", [:], "is invalid"),
                ("n", ["class": "EverywhereStrategy", "x": "1"], "unknown option x"),
            ]
            for (name, replication, message) in cases {
                let outcome = try await test.restore(.keyspace("k")) {
                    ($0.target, $0.replication, $0.overwrites) = (.keyspace(name), replication, true)
                }
                #expect(outcome.failure?.kind == .invalid && outcome.message.contains(message), "\(outcome.message)")
            }
        }
    }

    @Test func restoresRolesWithTheClusterOnly() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            @Sendable func change(_ edit: @escaping @Sendable (inout AccessRules) -> Void) async throws -> AccessRules {
                try await test.nodes[0].perform { node in
                    try await node.services.metadata.change(timeout: .seconds(5)) { before in
                        var after = before
                        edit(&after.access)
                        return after
                    }.access
                }
            }
            _ = try await change { rules in
                rules.set(Role(name: "root", isSuperuser: true, passwordHash: "old"))
                rules.set(Role(name: "app"))
                rules.set([.select], of: "app", on: .keyspace("k"))
            }
            try await test.backUp()
            _ = try await change { $0.set(Role(name: "root", isSuperuser: true, passwordHash: "new")) }
            try await test.write("DROP KEYSPACE k")
            #expect(try await test.restore(.cluster).message.contains("role root differs"))
            #expect(try await test.restore(.keyspace("k")).failure == nil)
            #expect(try await change { _ in }.permissions(of: ["app"], on: .keyspace("k")) == [.select])
            try await test.write("DROP KEYSPACE k")
            _ = try await change { $0.removeRole("app") }
            #expect(try await test.restore(.cluster).warnings.count == 1)
            let rules = try await change { _ in }
            #expect(rules.roles["root"]?.passwordHash == "new" && rules.roles["app"] != nil)
            #expect(rules.permissions(of: ["app"], on: .keyspace("k")) == [.select])
            #expect(try await test.restore(.cluster) { $0.overwrites = true }.failure == nil)
            #expect(try await change { _ in }.roles["root"]?.passwordHash == "old")
        }
    }

    @Test func restoresToAPointInTimeUnlessTheArchiveLacksRestoredRows() throws {
        try RestoringCluster.run(3, factor: 2, shardCount: 2) { test in
            try await test.write(
                "CREATE BACKUP SCHEDULE s FOR KEYSPACE k TO 's3://bucket' WITH every = '24h' AND continuous = true")
            let archive = ArchivedCluster(nodes: test.nodes, url: try BackupURL("s3://bucket"))
            try await archive.waitForScheduledBackup(after: 0)
            for id in 20..<30 { try await test.write("INSERT INTO k.t (id, c, v) VALUES (\(id), 0, 77)") }
            let rows = try await test.rows("k.t")
            func pause() async throws -> Int64 {
                try await test.nodes.letTimePass(.seconds(2))
                let time = try await test.nodes[0].perform { $0.services.host.time.wallMicroseconds }
                try await test.nodes.letTimePass(.seconds(2))
                return time
            }
            let before = try await pause()
            try await test.write("DROP TABLE k.t")
            try await archive.waitUntilArchived()
            try #require(try await test.restore(RestoringCluster.table) { $0.asOfMicroseconds = before }.failure == nil)
            let after = try await pause()
            try await archive.waitUntilArchived()
            let again = try await test.restore(RestoringCluster.table) {
                ($0.asOfMicroseconds, $0.overwrites) = (after, true)
            }
            #expect(again.failure?.kind == .invalid)
            let outcome = try await test.restore(.keyspace("k")) {
                ($0.asOfMicroseconds, $0.target) = (before, .keyspace("other"))
            }
            try #require(outcome.failure == nil)
            test.nodes[1].crash()
            try await test.nodes.restart(1)
            try await test.expectEverywhere("other.t", rows)
            #expect(try await test.select("SELECT id FROM k.t WHERE v = 77").count == 10)
        }
    }
}
