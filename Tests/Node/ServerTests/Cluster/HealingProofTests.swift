import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import AntiEntropy
@testable import NodeCore

/// What self-healing relies on survives aborted removals, imports and restarts.
@Suite struct HealingProofTests {
    private func table(_ nodes: OperatedCluster) throws -> UUID {
        try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
    }

    private func watermarks(_ nodes: OperatedCluster, _ index: Int) throws -> RepairWatermarks {
        try #require(nodes[index].running).services.repair.watermarks
    }

    @Test func anAbortedRemovalKeepsLossesAndWatermarks() throws {
        let slow = ["stream_throughput_outbound": "16KiB/s"]
        try OperatedCluster.run(["a", "a", "a"], replication: "3", settings: slow) { nodes in
            let (table, dead) = (try table(nodes), try nodes.id(2))
            try await nodes.fill(.all)
            try await nodes[2].perform { try await $0.services.engine.flush(tables: [table]) }
            let files = nodes[2].machine.disk.files().filter { $0.hasSuffix(".sst") }
            try await nodes.fillLarge()
            for index in 0..<3 { try watermarks(nodes, index).note(table, .minimum ... .maximum, repairedAtSeconds: 7) }
            // Watermarks are saved periodically.
            try await nodes.letTimePass(.seconds(10))
            try await nodes.kill(2)
            for path in files { nodes[2].machine.disk.deleteFile(path) }
            let change = try await nodes.ring { try await $0.remove(dead) }
            try await nodes.restart(2)
            #expect(try nodes.isIncomplete(2))
            try await nodes.ring { try await $0.abort(change) }
            try await nodes.settle()
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(at: 2, .nodeLocal) == OperatedCluster.rowCount)
            for index in 0..<3 {
                #expect(try watermarks(nodes, index).watermark(table: table, tokens: Token(1)...Token(1)) == 7)
            }
        }
    }

    @Test func aLostWriteThatReplacedAPurgedTombstoneUncoversNothing() throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let (table, disk) = (try table(nodes), nodes[0].machine.disk)
            func flushed(_ text: String) async throws -> [String] {
                let before = disk.files()
                try await nodes.query(text)
                try await nodes[0].perform { try await $0.services.engine.flush(tables: [table]) }
                return disk.files().filter { $0.hasSuffix(".sst") && !before.contains($0) }
            }
            try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
            // The other replica stays empty, as after a purge.
            try await nodes.kill(1)
            _ = try await flushed("UPDATE k.t SET v = 1 WHERE id = 1")
            let deletion = try await flushed("DELETE v FROM k.t WHERE id = 1")
            try await nodes.letTimePass(.seconds(5))
            let repaired = nodes[0].machine.host.time.wallSeconds
            let update = try await flushed("UPDATE k.t SET v = 2 WHERE id = 1")
            let healthy = disk.files()
            _ = try await nodes[0].perform { try await $0.services.engine.compact(files: deletion + update) }
            let merged = disk.files().filter { $0.hasSuffix(".sst") && !healthy.contains($0) }
            try await nodes.restart(1)
            try watermarks(nodes, 1).note(table, .minimum ... .maximum, repairedAtSeconds: repaired)
            await nodes[0].stop()
            for path in merged { disk.deleteFile(path) }
            try await nodes.restart(0)
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(.all) == 0)
        }
    }

    @Test(arguments: [false, true]) func aHintFromBeforeTheWatermarkAsksForAnotherRepair(isRepaired: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2", settings: ["hinted_handoff_enabled": "true"]) { nodes in
            let table = try table(nodes)
            try await nodes[0].perform { await $0.services.delivery.pause() }
            await nodes[1].stop()
            try await nodes.cluster.waitUntilSeenDown([1])
            try await nodes.fill(.one)
            try await nodes.restart(1)
            let seconds: Int64 = nodes[1].machine.host.time.wallSeconds - (isRepaired ? 0 : 60)
            try watermarks(nodes, 1).note(table, .minimum ... .maximum, repairedAtSeconds: seconds)
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(at: 1, .nodeLocal) == OperatedCluster.rowCount)
            #expect(nodes[1].running?.services.repair.missed.contains(table, .minimum ... .maximum) == isRepaired)
        }
    }

    @Test func anImportIntoUnstreamedRangesIsRememberedAfterARestart() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            let table = try table(nodes)
            try watermarks(nodes, 0).setProvisional([table: .all], mayHaveReturned: false)
            try watermarks(nodes, 0).noteImport(table)
            // Watermarks are saved periodically.
            try await nodes.letTimePass(.seconds(10))
            try await nodes.kill(0)
            try await nodes.restart(0)
            #expect(try watermarks(nodes, 0).unrepairedImports(of: table).contains(Token(1)))
        }
    }

    @Test(arguments: [false, true]) func aRepairRightAfterAnImportIsDatedLater(isLinked: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let table = try table(nodes)
            try await nodes.fill(.all)
            try await nodes[0].perform { try await $0.services.engine.snapshot(named: "s", tables: [table]) }
            let time = nodes[0].machine.host.time
            try await nodes.letTimePass(.microseconds(1_001_000 - time.wallMicroseconds % 1_000_000))
            let start: Int64 = time.wallSeconds
            let query = [("directory", "/data/snapshots/s")] + (isLinked ? [("keyspace", "k"), ("table", "t")] : [])
            try await nodes[0].command(.work, "/import", query, from: nodes.cluster.clients)
            try await nodes[0].command(.work, "/repair", [("keyspace", "k")], from: nodes.cluster.clients)
            let watermark: Int64 = try watermarks(nodes, 0).watermark(table: table, tokens: Token(1)...Token(1))
            #expect(watermark + TombstonePurge.defaultPropagationDelaySeconds > start)
        }
    }

    // MARK: Repair times

    @Test(arguments: [1, 259_200]) func theTimeOfARepairOutlivesAChangedDelayAndARestart(delay: Int) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let time = nodes[0].machine.host.time
            let start = time.wallSeconds
            try await nodes[0].command(.work, "/repair", [("keyspace", "k")], from: nodes.cluster.clients)
            let end = time.wallSeconds
            try await nodes.query(
                "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'repair', 'propagation_delay_in_seconds': '\(delay)'}")
            try await nodes.kill(1)
            try await nodes.restart(1)
            let repair = try #require(nodes[1].running).services.repair
            let table = try #require(repair.tables().first { $0.keyspace == "k" })
            let verified = repair.watermarks.verifiedAt(table, range: .wholeRing, nowSeconds: time.wallSeconds)
            #expect((start - 1...end).contains(verified))
            let tokens = Token(1)...Token(1)
            let watermark = repair.watermarks.watermark(table: table.id, tokens: tokens)
            #expect(repair.watermarks.cut(of: table.id, tokens, watermark: watermark) == watermark + 3_600)
            #expect(repair.watermarks.cut(of: table.id, tokens, watermark: watermark - 1) == nil)
        }
    }

    // MARK: Imported rows

    // The watermark of a replica that missed an import does not cover the imported rows.

    private func noteImport(_ nodes: OperatedCluster) async throws {
        let table = try table(nodes)
        try await nodes[0].perform { node in
            node.services.repair.watermarks.noteImport(table)
            try await node.services.repair.watermarks.save()
        }
    }

    /// Without an import, the same rows count as deleted and purged on the other replica.
    @Test(arguments: [true, false]) func healingKeepsRowsOfAnUnrepairedImport(isImported: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let (table, disk) = (try table(nodes), nodes[0].machine.disk)
            try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
            try await nodes.kill(1)
            try await nodes.fill(.one)
            try await nodes[0].perform { try await $0.services.engine.flush(tables: [table]) }
            let healthy = disk.files()
            let keys = (100..<190).map(String.init).joined(separator: ", ")
            try await nodes.query("DELETE FROM k.t WHERE id IN (\(keys))")
            try await nodes[0].perform { try await $0.services.engine.flush(tables: [table]) }
            let tombstones = disk.files().filter { $0.hasSuffix(".sst") && !healthy.contains($0) }
            if isImported { try await noteImport(nodes) }
            try await nodes.restart(1)
            let other = try #require(nodes[1].running).services
            other.repair.watermarks.note(table, .minimum ... .maximum, repairedAtSeconds: other.host.time.wallSeconds)
            await nodes[0].stop()
            for path in tombstones { disk.deleteFile(path) }
            try await nodes.restart(0)
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(.all) == (isImported ? OperatedCluster.rowCount : 0))
        }
    }

    @Test func anImportIsRememberedThroughStreamsUntilARepair() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1") { nodes in
            let (table, tokens) = (try table(nodes), Token(1)...Token(9))
            try await noteImport(nodes)
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            let watermarks = try #require(nodes[1].running).services.repair.watermarks
            watermarks.forget(table)
            #expect(watermarks.unrepairedImports(of: table).contains(tokens))
            #expect(watermarks.watermark(table: table, tokens: tokens) == TokenTimeMap.never)
            watermarks.note(table, tokens, repairedAtSeconds: 1_000)
            #expect(!watermarks.unrepairedImports(of: table).intersects(tokens))
            let former = try #require(nodes[0].running).services.repair
            _ = former.tables()
            #expect(!former.watermarks.unrepairedImports(of: table).intersects(tokens))
        }
    }
}
