import AntiEntropy
import CQL
import Cluster
import DataModel
import RingChanges
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Writes on pending replicas, when their change is aborted while old replicas are down.
@Suite struct InterruptedReplicationTests {
    /// Begins a change that hands nothing over.
    private func begin(_ replication: String, _ nodes: OperatedCluster) async throws {
        try await nodes.fillLarge()
        try await nodes.throttle(to: 8_192)
        try await nodes.alter(replication)
    }

    private func expectAllRows(_ nodes: OperatedCluster) async throws {
        try await nodes.throttle(to: 0)
        try await nodes.settle()
        try await nodes.letCleanupRun()
        #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        #expect(nodes[0].running?.services.metadata.current?.handovers.unstreamed(of: "k").isEmpty == true)
    }

    @Test func theOnlyNewReplicaHealsBeforeItTakesOver() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1") { nodes in
            try await begin("'b': 1", nodes)
            try await nodes.fill(.all)
            try await nodes.kill(0)
            try await nodes.loseFiles(of: 1)
            // The change must not hand over while the old replica is down.
            try await nodes.letTimePass(.seconds(3))
            try await nodes.restart(0)
            try await expectAllRows(nodes)
        }
    }

    @Test func theOnlyNewReplicaDoesNotTakeOverIncompleteWhileTheOldOneIsDown() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1") { nodes in
            try await begin("'b': 1", nodes)
            try await nodes.fill(.all)
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t")).id
            // Without self-healing, the range stays incomplete after the stream.
            try await nodes[1].perform { node in
                await node.services.healer.stop()
                try await node.services.engine.markIncomplete(.all, tables: [table], .lost)
            }
            try await nodes.throttle(to: 0)
            try await nodes.letTimePass(.seconds(20))
            try await nodes.kill(0)
            // The change must not hand over while the old replica is down.
            try await nodes.letTimePass(.seconds(15))
            #expect(nodes[1].running?.services.metadata.current?.changes.map(\.handedOver.isEmpty) == [true])
            try await nodes.restart(0, 1)
            try await expectAllRows(nodes)
        }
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
            try await nodes.throttle(to: 8_192)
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

    @Test func aChangeThatIsUndoneRetainsNothingWhileTheOldReplicasAreUp() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1") { nodes in
            try await begin("'a': 1, 'b': 1", nodes)
            try await nodes.fill(.all)
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            try await expectAllRows(nodes)
        }
    }

    @Test(arguments: [false, true])
    func aPendingReplicaKeepsItsWritesWhenItsChangeIsUndone(isOldReplicaLost: Bool) throws {
        try OperatedCluster.run(["a", "b", "c", "b"], running: 3, replication: "'b': 1") { nodes in
            try await begin("'a': 1, 'b': 1", nodes)
            try await nodes.fill(.all)
            try await nodes.kill(1)
            try await nodes.alter("'b': 1")
            try await nodes.settle()
            try await nodes.letCleanupRun()
            if isOldReplicaLost { try await nodes.replace(1, by: 3) } else { try await nodes.restart(1) }
            try await nodes.cluster.waitUntilMembersAgree()
            try await nodes.ring(at: isOldReplicaLost ? 3 : 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            try await expectAllRows(nodes)
        }
    }

    @Test func aPendingReplicaKeepsItsWritesWhenAnotherChangeSupersedesItsOwn() throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'b': 1") { nodes in
            try await begin("'a': 1, 'b': 1", nodes)
            try await nodes.fill(.all)
            let dead = try nodes.id(1)
            try await nodes.kill(1)
            try await nodes.alter("'a': 1")
            try await nodes.letCleanupRun()
            try await nodes.ring { _ = try await $0.remove(dead, isForced: true) }
            try await expectAllRows(nodes)
        }
    }

    @Test(arguments: [false, true])
    func aFormerPendingReplicaDoesNotStandInForACompleteOne(wasPending: Bool) throws {
        try OperatedCluster.run(["a", "a", "b", "b"], replication: "'a': 1, 'b': 1") { nodes in
            try await nodes.fill(.all)
            if wasPending {
                try await nodes.fillLarge()
                try await nodes.throttle(to: 8_192)
                let change = try await nodes.ring(at: 1) { try await $0.decommission(isForced: false) }
                try await nodes.kill(1)
                try await nodes.ring { ring in
                    try await ring.abort(change)
                    for report in await ring.reports { _ = try await ring.goOnWithoutMissingReplicas(report) }
                    _ = try await ring.end(of: change)
                }
                try await nodes.restart(1)
                try await nodes.throttle(to: 0)
            }
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            try await nodes.loseFiles(of: 1)
            try await nodes.ring { try await $0.assassinate(dead) }
            try await nodes.letTimePass(.seconds(60))
            #expect(try nodes.isIncomplete(3))
            let error = await #expect(throws: CQLError.self) { try await nodes.count(.all) }
            #expect(String(describing: error).contains("Operation failed"))
        }
    }
}
