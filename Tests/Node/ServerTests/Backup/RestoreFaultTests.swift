import AntiEntropy
import CQL
import Cluster
import DataModel
import Driver
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import Backup
@testable import NodeCore

@Suite struct RestoreFaultTests {
    @Test func returnsOnlyWhenASlowNodeServesTheRestoredTable() throws {
        try RestoringCluster.run(3) { test in
            let rows = try await test.rows("k.t")
            try await test.backUp()
            try await test.write("DELETE FROM k.t WHERE id = 5")
            test.nodes[2].machine.disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(100), maximum: .milliseconds(100))
            #expect(try await test.restore(RestoringCluster.table) { $0.overwrites = true }.failure == nil)
            #expect(try await test.rows("k.t", at: 2) == rows)
        }
    }

    @Test(arguments: [0, 2]) func isListedAsRunningUntilASlowNodeServesTheRestoredTable(asked: Int) throws {
        try RestoringCluster.run(3) { test in
            let rows = try await test.rows("k.t")
            try await test.backUp()
            try await test.write("DELETE FROM k.t WHERE id = 5")
            test.nodes[2].machine.disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(300), maximum: .milliseconds(300))
            let job = try await test.submit(.restore, RestoringCluster.table) { $0.overwrites = true }
            while try await !test.select("SHOW BACKUP JOBS", at: asked).contains(where: {
                $0[0] == "\(job)" && $0[4].contains("succeeded")
            }) {
                try await test.nodes.cluster.clients.sleep(for: .milliseconds(100))
            }
            #expect(try await test.rows("k.t", at: 2) == rows)
        }
    }

    @Test func aStagingTableIsInvisibleAndCancellingRemovesIt() throws {
        try RestoringCluster.run(3) { test in
            let (job, table) = try await test.beginSlowRestore()
            #expect(try await test.select("SELECT id FROM system_schema.tables WHERE keyspace_name = 'k'").count == 1)
            test.nodes[2].kill()
            try await test.nodes[0].perform { try await $0.services.backups.cancel(job) }
            try await test.nodes.restart(2)
            for index in 0..<3 {
                #expect(try await !test.stores(table, at: index))
                #expect(!test.nodes[index].machine.disk.files().contains { $0.contains("/import/") })
            }
            #expect(!test.nodes[0].machine.disk.files().contains { $0.contains("/snapshots/") })
        }
    }

    @Test func aTableThatIsCreatedMeanwhileIsNotReplaced() throws {
        try RestoringCluster.run(3) { test in
            let (job, table) = try await test.beginSlowRestore()
            try await test.write("CREATE TABLE k.copy (id int PRIMARY KEY)")
            #expect(try await test.outcome(job).message.contains("k.copy already exists"))
            try await test.nodes.cluster.waitUntil("the staging table is removed", within: 10) {
                try await !test.stores(table)
            }
        }
    }

    @Test func survivesItsDriverWhichHealsWhenItReturns() throws {
        try RestoringCluster.run(3) { test in
            let (job, _) = try await test.beginSlowRestore()
            test.nodes[0].crash()
            let outcome = try await test.outcome(job, at: 1)
            #expect(outcome.failure == nil && outcome.warnings.count == 1)
            // Self-healing needs both other replicas.
            try await test.nodes.kill(2)
            try await test.nodes.restart(0)
            #expect(test.nodes[0].running?.services.engine.health.incompleteTables == ["k.copy"])
            let rows = try await test.rows("k.t")
            try await test.expectEverywhere("k.copy", rows)
            try await test.nodes.restart(2)
            try await test.nodes.cluster.waitUntilHealed()
            #expect(test.nodes[0].running?.services.metadata.current?.missedRestores(of: try test.nodes.id(0)) == [])
            try await test.nodes.kill(1, 2)
            #expect(try await test.rows("k.copy") == rows)
        }
    }

    @Test func aReplicaThatReturnsStreamsFromThoseThatHaveFinished() throws {
        try RestoringCluster.run(3) { test in
            try await test.backUp()
            try await test.nodes.kill(2)
            let job = try await test.submit(.restore, RestoringCluster.table) {
                ($0.target, $0.bytesPerSecond) = (RestoringCluster.copy, 100)
            }
            try await test.nodes.letTimePass(.seconds(3))
            try await test.nodes.restart(2)
            let outcome = try await test.outcome(job)
            #expect(outcome.failure == nil && outcome.warnings.isEmpty)
            #expect(outcome.transferredByteCount < outcome.byteCount * 13 / 10)
            try await test.expectEverywhere("k.copy", test.rows("k.t"))
        }
    }

    @Test(arguments: [false, true]) func aRestartKeepsTheTablesThatWereLoaded(isProgressCorrupt: Bool) throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.nodes.fillLarge(rowCount: 2, byteCount: 5_000)
            try await test.backUp()
            let job = try await test.submit(.restore, .keyspace("k")) {
                ($0.target, $0.bytesPerSecond) = (.keyspace("other"), 100)
            }
            let disk = test.nodes[0].machine.disk
            func progress() -> [String] { disk.files().filter { $0.contains("/restore-progress/") } }
            try await test.nodes.cluster.waitUntil("a table is loaded", within: 600) { !progress().isEmpty }
            try await test.nodes.letTimePass(.seconds(1))
            let path = try #require(progress().first)
            test.nodes[0].crash()
            if isProgressCorrupt { disk.flipBit(0, ofByte: 20, in: path) }
            try await test.nodes.restart(0)
            let outcome = try await test.outcome(job)
            #expect(outcome.failure == nil)
            #expect((outcome.transferredByteCount < outcome.byteCount) == !isProgressCorrupt)
            #expect(try await test.nodes.count("other.large", .one) == 2)
            try await test.expectEverywhere("other.t", test.rows("k.t"))
            try await test.nodes.cluster.waitUntil("the progress is removed", within: 10) { progress().isEmpty }
        }
    }

    @Test func stagingTablesSurviveAPowerFailure() throws {
        try RestoringCluster.run(3) { test in
            let (job, table) = try await test.beginSlowRestore()
            test.objects.faults.isUnreachable = true
            for index in 0..<3 { test.nodes[index].crash() }
            try await test.nodes.restart(0, 1, 2)
            #expect(try await test.stores(table))
            test.objects.faults.isUnreachable = false
            try #require(try await test.outcome(job).failure == nil)
            try await test.expectEverywhere("k.copy", test.rows("k.t"))
        }
    }

    @Test(arguments: [true, false]) func followsARingChange(joins: Bool) throws {
        try RestoringCluster.run(4, running: 3, factor: 2) { test in
            let rows = try await test.rows("k.t")
            try await test.backUp()
            let job = try await test.submit(.restore, RestoringCluster.table) {
                ($0.target, $0.bytesPerSecond) = (RestoringCluster.copy, 100)
            }
            try await test.nodes.letTimePass(.seconds(3))
            if joins {
                try await test.nodes[3].start()
            } else {
                _ = try await test.nodes.ring(at: 2) { try await $0.end(of: try await $0.decommission(isForced: true)) }
                test.nodes[2].kill()
            }
            #expect(try test.nodes[0].running?.services.backups.job(job).hasEnded == false)
            let outcome = try await test.outcome(job)
            #expect(outcome.failure == nil && outcome.warnings.isEmpty)
            try await test.expectEverywhere("k.copy", rows)
        }
    }

    /// One schema that exceeds the limit of a value, and several that together exceed the limit of a snapshot.
    @Test(arguments: [(17, 0), (13, 3)]) func stagesOnlyWhatANodeCanReadBack(mebibytes: Int, fitting: Int) throws {
        try RestoringCluster.run(1, factor: 1) { test in
            var metadata = try #require(test.nodes[0].running?.services.metadata.current)
            var keyspace = try #require(metadata.schema.keyspace("k"))
            keyspace.tables["t"]?.options.comment = String(repeating: "x", count: mebibytes << 20)
            var staged = RestoredSchema()
            staged.schema.keyspaces["k"] = keyspace
            for job in 0..<fitting { try metadata.stage(staged, plan: nil, for: UUID(high: 0, low: UInt64(job))) }
            _ = try MetadataCodec.decodeMetadata(MetadataCodec.encode(metadata))

            let error = #expect(throws: BackupError.self) {
                try metadata.stage(staged, plan: nil, for: UUID(high: 1, low: 0))
            }
            #expect(error?.kind == .invalid)
        }
    }

    @Test func aMergedSchemaThatCannotBeDecodedIsNotRetried() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            func tuple(_ type: String) -> String { "tuple<\(repeatElement(type, count: 350).joined(separator: ","))>" }
            try await test.nodes.query("CREATE TABLE k.wide (id int PRIMARY KEY, v \(tuple("frozen<u>")))")
            try await test.backUp()
            try await test.nodes.query("DROP TABLE k.wide", "ALTER TYPE k.u ADD b \(tuple("int"))")
            let outcome = try await test.restore(.table(keyspace: "k", name: "wide"))
            #expect(outcome.failure?.kind == .invalid, "\(outcome.message)")
        }
    }

    @Test func aMissedRestoreIsNotLoggedAsCorruption() throws {
        try RestoringCluster.run(3) { test in
            try await test.backUp()
            try await test.nodes.kill(2)
            _ = try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }
            try await test.nodes.restart(2)
            try await test.nodes.cluster.waitUntilHealed()
            #expect(test.nodes[2].logLines.contains { $0.contains("has missed a restore") })
            #expect(test.nodes[2].logLines.filter { $0.contains("An SSTable is corrupt") } == [])
        }
    }

    @Test func failsWhileARangeHasNoLiveReplica() throws {
        try RestoringCluster.run(3, factor: 1) { test in
            try await test.backUp()
            try await test.nodes.kill(2)
            let outcome = try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }
            #expect(outcome.message.contains("All replicas of a token range of k are down"))
        }
    }

    @Test func aCopyThatHasLostItsTombstonesIsLeftOut() throws {
        try RestoringCluster.run(3) { test in
            try await test.write("ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}")
            let id = try #require(test.nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
            try await test.flush()
            for index in 1...2 {
                try await test.nodes[index].perform { try await $0.services.engine.compact(table: id) }
            }
            try await test.backUp()
            try #require(try test.files(of: 0).count == 2)
            let tombstones = try test.files(of: 0)[0]
            test.bucket.corrupt(tombstones)
            let outcome = try await test.restore(RestoringCluster.table) { $0.target = RestoringCluster.copy }
            #expect(outcome.warnings.count == 1 && outcome.warnings[0].contains(tombstones))
            let rows = try await test.rows("k.t")
            try await test.expectEverywhere("k.copy", rows)

            let missing = try test.files(of: 1)[0]
            test.bucket.remove(missing)
            let failed = try await test.restore(RestoringCluster.table) { $0.overwrites = true }
            #expect(failed.failure?.kind == .corrupt && failed.message.contains(missing))
            #expect(try await test.rows("k.t") == rows)
        }
    }

    @Test func leavesOutTheStaleRowsOfAFormerOwner() throws {
        try RestoringCluster.run(2, running: 1, factor: 1) { test in
            try await test.write("ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}")
            try await test.nodes[1].start()
            try await test.nodes.settle()
            for id in 0..<24 { try await test.write("DELETE FROM k.t WHERE id = \(id)") }
            let id = try #require(test.nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
            try await test.flush()
            try await test.nodes[1].perform { try await $0.services.engine.compact(table: id) }
            try await test.backUp()
            let outcome = try await test.restore(.keyspace("k")) {
                ($0.target, $0.replication) = (.keyspace("other"), ["class": "EverywhereStrategy"])
            }
            try #require(outcome.failure == nil)
            try await test.expectEverywhere("other.t", [])
        }
    }

    @Test func aPublishedTableUsesTheCommitLog() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            try #require(try await test.restore(.cluster) { $0.overwrites = true }.failure == nil)
            try await test.write("INSERT INTO k.t (id, c, v) VALUES (99, 0, 9)")
            test.nodes[0].kill()
            try await test.nodes.restart(0)
            #expect(try await test.select("SELECT v FROM k.t WHERE id = 99") == [["9"]])
        }
    }

    @Test func keepsTombstonesUntilAllCopiesAreLoaded() throws {
        try RestoringCluster.run(3) { test in
            try await test.write("ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}")
            // The copies are loaded in the order of their nodes' IDs.
            let order = try (0..<3).sorted { try test.nodes.id($0) < test.nodes.id($1) }
            try await test.nodes.kill(order[2])
            try await test.nodes.query("DELETE FROM k.t WHERE id = 5", at: order[0], .quorum)
            try await test.nodes.restart(order[2])
            let (job, table) = try await test.beginSlowRestore()
            while try test.nodes[0].running?.services.backups.job(job).hasEnded == false {
                try await test.nodes[0].perform { try await $0.services.engine.compact(table: table) }
                try await test.nodes.letTimePass(.seconds(1))
            }
            try await test.expectEverywhere("k.copy", test.rows("k.t", at: order[0]))
        }
    }

    @Test func rejectsAnSSTableThatWasCorruptBeforeItsUpload() throws {
        try RestoringCluster.run(1, factor: 1) { test in
            try await test.backUp()
            let key = try test.files(of: 0)[1]
            test.bucket.corrupt(key, at: 10)
            try await test.nodes[0].perform { node in
                let path = node.services.engine.options.dataDirectory + "/download.sst"
                try await node.services.host.disk.open(path, .create).write(test.bucket[key] ?? [], at: 0)
                let id = try #require(node.services.metadata.current?.schema.table("k", "t")).id
                let ingest = try #require(try await TableIngest.begin(id, in: node.services.engine))
                let error = await #expect(throws: StorageError.self) {
                    try await ingest.restore(path, visible: .minimum ... .maximum, wanted: .all)
                }
                #expect(error?.description.contains("checksum of a block") == true)
            }
        }
    }

    @Test(arguments: [("v > 1", 14, false), ("v > 1", 15, true), ("v IS NOT NULL", 14, true)])
    func aRestoredViewNeedsTheFormatOfItsFilter(filter: String, format: UInt16, isAccepted: Bool) throws {
        try WriteFixture.started().run { cluster in
            try await cluster.execute("CREATE TABLE k.u (k int PRIMARY KEY, v int)")
            try await cluster.execute(
                "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.u WHERE k IS NOT NULL AND \(filter) PRIMARY KEY (v, k)"
            )
            var metadata = try #require(cluster.nodes[0].running?.services.metadata.current)
            metadata.formats = FormatVersion(rawValue: format)
            let saved = try #require(metadata.schema.keyspace("k"))
            var staged = RestoredSchema()
            staged.schema.keyspaces["k"] = saved
            staged.schema.keyspaces["k"]?.tables["w"] = nil
            try? staged.addViews(of: saved, as: "k", scope: .cluster, in: metadata) { UUID(high: 1, low: 1) }
            #expect((staged.schema.table("k", "w") != nil) == isAccepted)
        }
    }
}
