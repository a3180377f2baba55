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

/// Ranges that return to a node that has had them before.
@Suite struct ReturningRangeTests {
    private func throttle(_ node: SimulatedNode, to bytesPerSecond: Int) async throws {
        try await node.perform {
            await $0.services.streams.source.setThroughput(bytesPerSecond: 0, interDatacenter: bytesPerSecond)
        }
    }

    private func force(_ replication: String, _ nodes: OperatedCluster) async throws {
        try await nodes.alter(replication)
        try await nodes.ring { ring in
            for report in await ring.reports { _ = try await ring.goOnWithoutMissingReplicas(report) }
        }
        try await nodes.settle()
    }

    @Test func rangesThatAnAbortReturnsToALostReplicaSurviveOnTheNewOne() throws {
        try OperatedCluster.run(["a", "a", "b"], replication: "'a': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.fillLarge()
            try await throttle(nodes[0], to: 16_384)
            try await nodes.alter("'a': 1, 'b': 1")
            try await nodes.letTimePass(.seconds(5))
            let dead = try nodes.id(1)
            try await nodes.kill(1)
            try await nodes.ring { _ = try await $0.remove(dead, isForced: true) }
            try await throttle(nodes[0], to: 0)
            try await nodes.settle()
            try await nodes.letCleanupRun()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }

    @Test func anUnhealedRangeThatIsLostAndRegainedIsDiscarded() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1") { nodes in
            try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0")
            try await nodes.fillLarge()
            try await throttle(nodes[0], to: 65_536)
            try await nodes.kill(1)
            try await force("'a': 1, 'b': 1", nodes)
            try await nodes.restart(1)
            try await nodes.fill(.all)
            try #require(nodes[1].running?.services.engine.health.incompleteTables.contains("k.large") == true)
            try await nodes.kill(1)
            try await nodes.alter("'a': 1")
            try await nodes.settle()
            for id in 0..<OperatedCluster.rowCount { try await nodes.query("DELETE FROM k.t WHERE id = \(id)") }
            try await nodes.letTimePass(.seconds(2))
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
            try await nodes[0].perform {
                try await $0.services.engine.flush()
                try await $0.services.engine.compact(table: table)
            }
            try await throttle(nodes[0], to: 0)
            try await force("'a': 1, 'b': 1", nodes)
            try await nodes.restart(1)
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(.all) == 0)
            #expect(try await nodes.count("k.large", at: 1, .localOne) == 40)
        }
    }

    @Test func aRebuildStartsOverIfItsSourceLosesAndRegainsARange() throws {
        try OperatedCluster.run(["a", "a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            try await nodes.fillLarge()
            for index in 0..<2 { try await throttle(nodes[index], to: 32_768) }
            let source = try #require(nodes[0].running?.services.metadata.current?.member(try nodes.id(0)))
            let host = nodes.cluster.clients.host
            let rebuild = LoopWork<Void, any Error>("rebuild", on: host.loops[0], of: host) {
                try await nodes.ring(at: 2) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            try await nodes.waitUntilStreaming("Rebuild", to: 2)
            for tokens in [[source.tokens[0]], source.tokens] {
                try await nodes[0].perform { node in
                    _ = try await node.services.metadata.change(timeout: .seconds(10)) { before in
                        var (after, moved) = (before, source)
                        moved.tokens = tokens
                        after.set(moved)
                        return after
                    }
                }
            }
            try await rebuild.value()
            let streams = try #require(nodes[2].running).services.streams.receiver.progress()
            #expect(Set(streams.filter { $0.title == "Rebuild" }.map(\.id)).count == 2)
        }
    }
}
