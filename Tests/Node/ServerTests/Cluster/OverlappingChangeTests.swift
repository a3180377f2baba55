import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeRuntime
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Ring changes during which a rebuild runs or another ALTER comes.
@Suite struct OverlappingChangeTests {
    private func beginSlowRebuild(_ nodes: OperatedCluster) async throws -> LoopWork<Void, any Error> {
        try await nodes[0].perform {
            await $0.services.streams.source.setThroughput(bytesPerSecond: 0, interDatacenter: 65_536)
        }
        let host = nodes.cluster.clients.host
        let rebuild = LoopWork<Void, any Error>("rebuild", on: host.loops[0], of: host) {
            try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
        }
        try await nodes.waitUntilStreaming("Rebuild", to: 1)
        return rebuild
    }

    private func deleteRows(_ nodes: OperatedCluster) async throws {
        try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
        for id in 0..<OperatedCluster.rowCount { try await nodes.query("DELETE FROM k.t WHERE id = \(id)") }
        try await nodes.letTimePass(.seconds(2))
    }

    private func compact(_ nodes: OperatedCluster) async throws {
        let table = try #require(nodes[1].running?.services.metadata.current?.schema.table("k", "t")).id
        try await nodes[1].perform {
            try await $0.services.engine.flush()
            try await $0.services.engine.compact(table: table)
        }
    }

    @Test func aRebuildFromPresentReplicasKeepsTheTombstonesOfAllTables() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.fillLarge()
            let rebuild = try await beginSlowRebuild(nodes)
            let services = try #require(nodes[1].running).services
            let table = try #require(services.metadata.current?.schema.table("k", "t")).id
            #expect(services.repair.watermarks.holds.isHeld(table, nowSeconds: 0))
            try await rebuild.value()
        }
    }

    @Test func aFormerOwnerThatRegainsItsRangeDuringARebuildBringsNoDeletedRowBack() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1") { nodes in
            try await nodes.fill(.one)
            try await nodes.fillLarge()
            for replication in ["0", "'b': 1"] {
                try await nodes.alter(replication)
                try await nodes.settle()
            }
            try await deleteRows(nodes)
            let rebuild = try await beginSlowRebuild(nodes)
            try await nodes.alter("'a': 1, 'b': 1, 'c': 1")
            try await rebuild.value()
            try await compact(nodes)
            try await nodes.settle()
            #expect(try await nodes.count(.all) == 0)
            #expect(try await nodes.count("k.large", .localOne) == 40)
        }
    }

    @Test func anotherAlterReplacesAChangeThatANodeCannotApply() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1") { nodes in
            try await nodes.fill(.one)
            nodes[2].machine.disk.faults.failingPathPart = "shards-"
            nodes[2].machine.disk.faults.failureProbability = 1
            try await nodes.alter("'c': 1")
            try await nodes.cluster.waitUntil("the driver names the way out", within: 30) {
                for index in 0..<3
                where try await nodes.ring(at: index, { await $0.reports }).first?.waitReason.contains("stop them")
                    == true
                { return true }
                return false
            }
            try await nodes.kill(2)
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            #expect(try await nodes.count(.one) == OperatedCluster.rowCount)
        }
    }
}
