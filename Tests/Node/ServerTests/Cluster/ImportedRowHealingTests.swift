import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import AntiEntropy
@testable import NodeCore

/// The watermark of a replica that missed an import does not cover the imported rows.
@Suite struct ImportedRowHealingTests {
    private func table(_ nodes: OperatedCluster) throws -> UUID {
        try #require(nodes[0].running?.parts.metadata.current?.schema.table("k", "t")).id
    }

    private func noteImport(_ nodes: OperatedCluster) async throws {
        let table = try table(nodes)
        try await nodes[0].perform { node in
            node.parts.repair.watermarks.noteImport(table)
            try await node.parts.repair.watermarks.save()
        }
    }

    /// Without an import, the same rows count as deleted and purged on the other replica.
    @Test(arguments: [true, false]) func healingKeepsRowsOfAnUnrepairedImport(isImported: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let (table, disk) = (try table(nodes), nodes[0].machine.disk)
            try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
            try await nodes.kill(1)
            try await nodes.fill(.one)
            try await nodes[0].perform { try await $0.parts.engine.flush(tables: [table]) }
            let healthy = disk.files()
            let keys = (100..<190).map(String.init).joined(separator: ", ")
            try await nodes.query("DELETE FROM k.t WHERE id IN (\(keys))")
            try await nodes[0].perform { try await $0.parts.engine.flush(tables: [table]) }
            let tombstones = disk.files().filter { $0.hasSuffix(".sst") && !healthy.contains($0) }
            if isImported { try await noteImport(nodes) }
            try await nodes.restart(1)
            let other = try #require(nodes[1].running).parts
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
            let watermarks = try #require(nodes[1].running).parts.repair.watermarks
            watermarks.forget(table)
            #expect(watermarks.unrepairedImports(of: table).contains(tokens))
            #expect(watermarks.watermark(table: table, tokens: tokens) == TokenTimeMap.never)
            watermarks.note(table, tokens, repairedAtSeconds: 1_000)
            #expect(!watermarks.unrepairedImports(of: table).intersects(tokens))
            let former = try #require(nodes[0].running).parts.repair
            _ = former.tables()
            #expect(!former.watermarks.unrepairedImports(of: table).intersects(tokens))
        }
    }
}
