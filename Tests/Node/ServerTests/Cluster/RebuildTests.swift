import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeRuntime
import Primitives
import RingChanges
import Simulation
import Storage
import Testing

@testable import NodeCore

/// A rebuild recovers the ranges that a former owner never streamed.
@Suite struct RebuildTests {
    /// Leaves all rows on node 0, which streams slowly, and their ranges with node 1. Then begins a rebuild there.
    private func duringRebuild(
        _ body: @escaping @Sendable (OperatedCluster, LoopWork<Void, any Error>) async throws -> Void
    ) throws {
        try OperatedCluster.run(["east", "west", "north"], replication: "'east': 1") { nodes in
            try await nodes.fill(.one)
            try await nodes.fillLarge()
            for replication in ["0", "'west': 1"] {
                try await nodes.alter(replication)
                try await nodes.settle()
            }
            try await nodes[0].perform {
                await $0.services.streams.source.setThroughput(bytesPerSecond: 65_536, interDatacenter: 65_536)
            }
            let host = nodes.cluster.clients.host
            let rebuild = LoopWork<Void, any Error>("rebuild", on: host.loops[0], of: host) {
                try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            try await nodes.waitUntilStreaming("Rebuild", to: 1)
            try await body(nodes, rebuild)
        }
    }

    @Test func rangesThatMoveOnDuringARebuildStayRecoverable() throws {
        try duringRebuild { nodes, rebuild in
            try await nodes.alter("'north': 1")
            try await rebuild.value()
            try await nodes.settle()
            await #expect(throws: RingFailure.retainsRanges(keyspaces: ["k"])) {
                try await nodes.ring { try await $0.cleanup(nil) }
            }
            try await nodes.ring(at: 2) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            #expect(try await nodes.count(at: 2, .one) == OperatedCluster.rowCount)
        }
    }

    @Test func aRebuildBringsNoOldRowsIntoRangesThatWereLostAndRegained() throws {
        try OperatedCluster.run(["east", "west"], replication: "'east': 1, 'west': 1") { nodes in
            try await nodes.fillLarge()
            try await nodes.query("ALTER TABLE k.large WITH gc_grace_seconds = 0")
            try await nodes[0].perform {
                await $0.services.streams.source.setThroughput(bytesPerSecond: 65_536, interDatacenter: 65_536)
            }
            let host = nodes.cluster.clients.host
            let rebuild = LoopWork<Void, any Error>("rebuild", on: host.loops[0], of: host) {
                try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            try await nodes.waitUntilStreaming("Rebuild", to: 1)
            try await nodes.alter("'east': 1")
            try await nodes.settle()
            for id in 0..<40 { try await nodes.query("DELETE FROM k.large WHERE id = \(id)") }
            try await nodes.letTimePass(.seconds(2))
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "large")).id
            try await nodes[0].perform {
                try await $0.services.engine.flush()
                try await $0.services.engine.compact(table: table)
            }
            try await nodes.alter("'east': 1, 'west': 1")
            try await nodes.settle()
            try await rebuild.value()
            #expect(try await nodes.count("k.large", .all) == 0)
        }
    }

    @Test func tablesThatARebuildHasYetToFetchKeepTheirTombstones() throws {
        try duringRebuild { nodes, rebuild in
            let services = try #require(nodes[1].running).services
            let table = try #require(services.metadata.current?.schema.table("k", "t")).id
            #expect(services.repair.watermarks.holds.isHeld(table, nowSeconds: 0))
            try await rebuild.value()
            #expect(!services.repair.watermarks.holds.isHeld(table, nowSeconds: 0))
        }
    }

    @Test func anOnlyReplicaRecoversRetainedRangesBesideThoseThatItStreamed() throws {
        let settings = ["auto_bootstrap": "false", "num_tokens": "16"]
        try OperatedCluster.run(["a", "a", "a"], running: 1, replication: "1", settings: settings) { nodes in
            try await nodes.fill(.one)
            try await nodes[1].start()
            try nodes[2].configuration.set("auto_bootstrap", "true")
            try await nodes[2].start()
            try await nodes.settle()
            for index in 1...2 {
                try await nodes.ring(at: index) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            #expect(try await nodes.count(.one) == OperatedCluster.rowCount)
        }
    }
}
