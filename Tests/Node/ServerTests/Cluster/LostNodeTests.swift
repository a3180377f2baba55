import AntiEntropy
import Cluster
import DataModel
import Environment
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Nodes that are lost for good: their successors get every row, and no loss is a dead end.
@Suite struct LostNodeTests {
    private let all = OperatedCluster.rowCount

    @Test(arguments: ["true", "false"]) func aReplacementStreamsFromAnotherDatacenter(autoBootstrap: String) throws {
        try OperatedCluster.run(
            ["east", "north", "west", "west"], running: 3, replication: "'east': 1, 'north': 1, 'west': 1",
            settings: ["auto_bootstrap": autoBootstrap]
        ) { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.replace(2, by: 3)
            #expect(try await nodes.count(at: 3, .localOne) == all)
        }
    }

    @Test func aReplacementGetsWhatAQuorumAcrossDatacentersAcknowledged() throws {
        try OperatedCluster.run(
            ["east", "east", "east", "west", "west", "west"], running: 5, replication: "'east': 3, 'west': 2"
        ) { nodes in
            try await nodes.kill(2, 4)
            try await nodes.fill(.quorum)
            try await nodes.restart(2, 4)
            try await nodes.kill(3)
            try await nodes.replace(3, by: 5)
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 2, .quorum) == all)
        }
    }

    @Test func theOnlyReplicaIsGivenUpOnlyByForce() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1") { nodes in
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            await #expect(throws: RingChangeRefused.onlyReplica(keyspaces: ["k"])) {
                try await nodes.ring { try await $0.remove(dead) }
            }
            #expect(try await nodes[0].perform { try await $0.remove(dead.uuid, isForced: true) })
        }
    }

    @Test func twoLostVotersOfThreeAreRecoveredAndReplaced() throws {
        try OperatedCluster.run(["a", "a", "a", "a", "a"], running: 3, replication: "3") { nodes in
            try await nodes.fill(.all)
            let (one, other) = (try nodes.id(1), try nodes.id(2))
            await #expect(throws: RingFailure.isSeenAlive(one)) {
                try await nodes.ring { try await $0.recoverVoters(without: [one]) }
            }
            try await nodes.kill(1, 2)
            await #expect(throws: VoterRecoveryRefused.unaccounted([other])) {
                try await nodes.ring { try await $0.recoverVoters(without: [one]) }
            }
            try await nodes.ring { try await $0.recoverVoters(without: [one, other]) }
            try await nodes.query("CREATE TABLE k.u (id int PRIMARY KEY)")
            try await nodes.replace(1, by: 3)
            try await nodes.replace(2, by: 4)
            try await nodes.kill(0)
            #expect(try await nodes.count(at: 3, .quorum) == all)
        }
    }

    @Test func aChangeOfReplicationHandsNothingToLostNodes() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.fill(.all)
            let lost = [try nodes.id(1), try nodes.id(2)]
            try await nodes.kill(1, 2)
            try await nodes.ring { try await $0.recoverVoters(without: Set(lost)) }
            try await nodes.alter("1")
            try await nodes.letCleanupRun()
            for node in lost { #expect(try await nodes[0].perform { try await $0.remove(node.uuid) }) }
            try await nodes.settle()
            #expect(try await nodes.count(.all) == all)
        }
    }

    @Test func aDecommissionIsNotForcedPastANodeThatIsDown() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            try await nodes.kill(3)
            let id = try await nodes.ring(at: 2) { try await $0.decommission(isForced: false) }
            let report = try await nodes.blockedChange(advising: "abortdecommission")
            await #expect(throws: RingFailure.cannotForceDecommission) {
                try await nodes.ring { try await $0.force(id) }
            }
            await #expect(throws: RingFailure.cannotForceDecommission) {
                try await nodes.ring { try await $0.goOnWithoutMissingReplicas(report) }
            }
        }
    }

    @Test func theRemovalOfANodeThatDiedWhileLeavingNamesTheAbort() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            let dead = try nodes.id(2)
            try await nodes.kill(3)
            let change = try await nodes.ring(at: 2) { try await $0.decommission(isForced: false) }
            try await nodes.kill(2)
            try await nodes.restart(3)
            let failure = await #expect(throws: RingFailure.self) { try await nodes.ring { try await $0.remove(dead) } }
            #expect(failure?.description.contains("nodetool abortdecommission \(dead.uuid)") == true)
            try await nodes.ring { try await $0.abort(change) }
            try await nodes.settle()
            #expect(try await nodes[0].perform { try await $0.remove(dead.uuid) })
        }
    }

    @Test func aDeadDatacenterIsRemovedWhileASurvivorIsIncomplete() throws {
        try OperatedCluster.run(["east", "east", "west", "west", "north"], replication: "'east': 2, 'west': 2") {
            nodes in
            try await nodes.fill(.all)
            try await nodes[1].perform { try await $0.services.engine.flush() }
            try await nodes.kill(2, 3)
            await nodes[1].stop()
            let disk = nodes[1].machine.disk
            for path in disk.files() where path.hasSuffix(".sst") { disk.deleteFile(path) }
            try await nodes.restart(1)
            try await nodes.alter("'east': 2")
            try await nodes.settle()
            try await nodes.kill(0)
            #expect(try await nodes.count(at: 1, .one) == all)
        }
    }

    @Test func votersAreNotRecoveredWhileTheyHaveAMajority() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            await #expect(throws: VoterRecoveryRefused.hasMajority) {
                try await nodes.ring { try await $0.recoverVoters(without: [dead]) }
            }
        }
    }

    @Test func aVoterThatWasTakenForLostFollowsTheSurvivorsWhenItReturns() throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let voter = try nodes.id(0)
            try await nodes.kill(0)
            try await nodes.ring(at: 1) { try await $0.recoverVoters(without: [voter]) }
            try await nodes.query("CREATE TABLE k.u (id int PRIMARY KEY)", at: 1)
            try await nodes.restart(0)
            try await nodes.query("INSERT INTO k.u (id) VALUES (1)", at: 0, .all)
            #expect(nodes[1].running?.services.metadata.current?.lostNodes == [])
        }
    }

    @Test func twoDeadReplicasOfOneRangeAreReplacedTogether() throws {
        try OperatedCluster.run(
            ["east", "east", "east", "west", "west", "west", "west", "west"], running: 6, replication: "'west': 3"
        ) { nodes in
            try await nodes.fill(at: 3, .all)
            try await nodes.kill(4, 5)
            let first = LoopWork("replace", on: nodes.cluster.clients.host.loops[0], of: nodes.cluster.clients.host) {
                try await nodes.replace(4, by: 6)
            }
            _ = try await nodes.blockedChange(advising: "forceringchange")
            try await nodes.replace(5, by: 7)
            try await first.value()
            try await nodes.kill(3)
            #expect(try await nodes.count(at: 7, .quorum) == all)
        }
    }
}
