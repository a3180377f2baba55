import AntiEntropy
import Cluster
import DataModel
import Simulation
import Testing

@testable import NodeCore

/// Writes on pending replicas, when their change is aborted so that a dead node can be removed or replaced.
@Suite struct InterruptedReplicationTests {
    private func throttle(_ nodes: OperatedCluster, to bytesPerSecond: Int) async throws {
        for node in nodes.cluster.nodes where node.isUp {
            try await node.carryOut {
                await $0.parts.streams.source.setThroughput(
                    bytesPerSecond: bytesPerSecond, interDatacenter: bytesPerSecond)
            }
        }
    }

    /// Begins a change that hands nothing over.
    private func begin(_ replication: String, _ nodes: OperatedCluster) async throws {
        try await nodes.fillLarge()
        try await throttle(nodes, to: 8_192)
        try await nodes.alter(replication)
    }

    private func expectAllRows(_ nodes: OperatedCluster) async throws {
        try await throttle(nodes, to: 0)
        try await nodes.settle()
        try await nodes.letCleanupRun()
        #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        #expect(nodes[0].running?.parts.metadata.current?.retained.unstreamed(of: "k") == [])
    }

    @Test func aPendingReplicaKeepsItsWritesWhenTheOnlyOldOneIsReplaced() throws {
        try OperatedCluster.run(["a", "b", "c", "b"], running: 3, replication: "'b': 1") { nodes in
            try await begin("'a': 1, 'b': 1", nodes)
            try await nodes.fill(.all)
            try await nodes.kill(1)
            try await nodes.replace(1, by: 3)
            try await expectAllRows(nodes)
        }
    }

    @Test func aLocalQuorumSurvivesTheRemovalOfOneOfItsNodes() throws {
        try OperatedCluster.run(["a", "a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            try await begin("'a': 2, 'b': 1", nodes)
            try await nodes.kill(2)
            try await nodes.fill(.localQuorum)
            let dead = try nodes.id(1)
            try await nodes.kill(1)
            try await nodes.restart(2)
            try await nodes.ring { _ = try await $0.remove(dead) }
            try await nodes.settle()
            try await nodes.letCleanupRun()
            #expect(try await nodes.count(.quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func aLocalQuorumSurvivesTheDeathOfALeavingNode() throws {
        try OperatedCluster.run(["a", "a", "b", "c"], replication: "'a': 1, 'b': 1") { nodes in
            try await nodes.fillLarge()
            try await throttle(nodes, to: 8_192)
            let change = try await nodes.ring(at: 1) { try await $0.decommission(isForced: false) }
            try await nodes.kill(2)
            try await nodes.fill(.localQuorum)
            let dead = try nodes.id(1)
            try await nodes.kill(1)
            try await nodes.restart(2)
            try await nodes.ring { ring in
                try await ring.abort(change)
                for report in await ring.reports { _ = try await ring.goOnWithoutMissingReplicas(report) }
                _ = try await ring.end(of: change)
                _ = try await ring.remove(dead)
            }
            try await expectAllRows(nodes)
        }
    }

    @Test func aChangeThatIsUndoneRetainsNothing() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1") { nodes in
            try await begin("'a': 1, 'b': 1", nodes)
            try await nodes.fill(.all)
            try await nodes.kill(1)
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            try await nodes.restart(1)
            try await expectAllRows(nodes)
        }
    }
}
