import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Ring changes while an SSTable is corrupt or missing.
@Suite struct CorruptionInRingChangeTests {
    // MARK: Corrupt SSTables

    // A corrupt SSTable that other replicas can heal does not block a ring change.

    /// Gives node 0 one SSTable of a table, and flips a bit in its rows.
    private func corrupt(_ name: String, _ nodes: OperatedCluster) async throws {
        let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", name)).id
        let paths: [String] = try await nodes[0].perform { node in
            try await node.services.engine.flush()
            try await node.services.engine.compact(table: table)
            return node.services.engine.shards[0].table(table)?.liveSSTables.map(\.path) ?? []
        }
        nodes[0].machine.disk.flipBit(0, ofByte: 64, in: try #require(paths.first))
    }

    @Test func aSourceHealsAnSSTableThatTheNewReplicaRejects() throws {
        try OperatedCluster.run(["a", "a", "b"], replication: "'a': 2", settings: ["sstable_verify_window": "0s"]) {
            nodes in
            try await nodes.fillLarge()
            try await corrupt("large", nodes)
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            #expect(try await nodes.count("k.large", at: 2, .one) == 40)
        }
    }

    @Test func aDeadNodeIsRemovedWhileItsSuccessorWaitsForItToHeal() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3", settings: ["num_tokens": "16"]) { nodes in
            try await nodes.fill(.all)
            let dead = try nodes.id(3)
            try await nodes.kill(3)
            try await corrupt("t", nodes)
            await nodes[0].stop()
            try await nodes.restart(0)
            let host = nodes.cluster.clients.host
            let removal = LoopWork<Void, any Error>("remove", on: host.loops[0], of: host) {
                _ = try await nodes.ring(at: 1) { try await $0.remove(dead) }
            }
            try await nodes.cluster.waitUntil("the dead node is removed", within: 120) {
                nodes[1].running?.services.metadata.current?.member(dead)?.state == .left
            }
            try await removal.value()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }

    // MARK: Missing SSTables

    /// An SSTable that is missing during a cleanup, and is put back later.
    @Test(arguments: [false, true]) func itsOwnedRowsSurviveAndItsDeletedRowsDoNotReturn(isCorrupt: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
            let disk = nodes[0].machine.disk
            try await nodes.fill(.all)
            let before = disk.files()
            try await nodes[0].perform { try await $0.services.engine.flush(tables: [table]) }
            let path = try #require(disk.files().first { $0.hasSuffix(".sst") && !before.contains($0) })
            var bytes = try #require(disk.contents(of: path))
            if isCorrupt { bytes[100] ^= 1 }
            try await nodes.alter("1")
            try await nodes.settle()
            // As after a deletion of its rows and a purge.
            try await nodes[1].perform { try await $0.services.engine.truncate(id: table) }
            let ownedCount = try await nodes.count(.all)
            try #require((1..<OperatedCluster.rowCount).contains(ownedCount))
            await nodes[0].stop()
            disk.deleteFile(path)
            try await nodes.restart(0)
            try await nodes.alter("2")
            try await nodes.letTimePass(.seconds(10))
            await nodes[0].stop()
            disk.putFile(bytes, at: path)
            try await nodes.restart(0)
            if isCorrupt {
                try await nodes.letTimePass(.seconds(30))
            } else {
                try await nodes.cluster.waitUntilHealed()
            }
            #expect(try nodes.isIncomplete(0) == isCorrupt)
            if isCorrupt { return }
            try await nodes.settle()
            #expect(try await nodes.count(.all) == ownedCount)
        }
    }
}
