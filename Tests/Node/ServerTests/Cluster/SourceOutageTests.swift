import AntiEntropy
import Cluster
import DataModel
import Environment
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// A ring change that may skip dead sources waits for one that goes down later.
@Suite struct SourceOutageTests {
    @Test(arguments: [false, true]) func aForcedRemovalWaitsForASourceThatFailsLater(returns: Bool) throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "2") { nodes in
            try await nodes.fillLarge()
            try await nodes.throttle(to: 1_024)
            let (source, dead) = (try nodes.id(1), try nodes.id(3))
            try await nodes.kill(3)
            _ = try await nodes.ring { try await $0.remove(dead, isForced: true) }
            try await nodes.kill(1)
            try await nodes.throttle(to: 0)
            try await nodes.letTimePass(.seconds(100))
            let report = try #require(try await nodes.ring { await $0.reports }.first)
            #expect(report.waitReason.contains("\(source)") && report.waitReason.contains("forceringchange"))
            if returns {
                try await nodes.restart(1)
            } else {
                _ = try await nodes.ring { try await $0.goOnWithoutMissingReplicas(report) }
            }
            try await nodes.settle()
            guard returns else { return }
            try await nodes.kill(1)
            #expect(try await nodes.count("k.large", .one) == 40)
        }
    }

    @Test func aQueuedRemovalOfADatacenterDoesNotBeginBecauseItsLastNodeRestarts() throws {
        try OperatedCluster.run(["east", "north", "west", "west"], replication: "'east': 1, 'west': 2") { nodes in
            try await nodes.kill(0)
            try await nodes.fill(at: 2, .quorum)
            try await nodes.restart(0)
            try await nodes.kill(3)
            try await nodes.alter("'east': 1")
            try await nodes.letTimePass(.seconds(1))
            try await nodes.kill(2)
            // The change must not begin during the outage.
            try await nodes.letTimePass(.seconds(15))
            try await nodes.restart(2, 3)
            try await nodes.settle()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }

    @Test func aQueuedReplicationWaitsWhileItsDatacenterHasNoNode() throws {
        try OperatedCluster.run(["a", "a", "b", "b"], running: 3, replication: "'a': 2") { nodes in
            try await nodes.fill(.all)
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            try await nodes.alter("'b': 1")
            _ = try await nodes.ring { try await $0.end(of: try await $0.remove(dead)) }
            try await nodes.letTimePass(.seconds(30))
            #expect(try await nodes.ring { await $0.reports }.first?.waitReason.contains("no nodes") == true)
            try await nodes[3].start()
            try await nodes.settle()
            #expect(try await nodes.count(at: 3, .all) == OperatedCluster.rowCount)
        }
    }

    @Test func aRemovalThatWaitsForAnEarlierChangeOutlastsAnOutageOfItsDatacenter() throws {
        try OperatedCluster.run(["east", "north", "west"], replication: "'east': 1, 'west': 1") { nodes in
            try await nodes.fillLarge()
            try await nodes.kill(0)
            try await nodes.fill(at: 2, .localQuorum)
            try await nodes.restart(0)
            try await nodes.throttle(to: 1_024)
            try await nodes.alter("'east': 1, 'north': 1, 'west': 1")
            try await nodes.alter("'east': 1")
            try await nodes.letTimePass(.seconds(1))
            try await nodes.kill(2)
            try await nodes.letTimePass(.seconds(100))
            try await nodes.restart(2)
            try await nodes.throttle(to: 0)
            try await nodes.settle()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }

    @Test func aNodeThatWasCutOffDuringTheAlterLearnsThatTheDatacenterWasUp() throws {
        try OperatedCluster.run(["east", "north", "west"], replication: "'east': 1, 'west': 1") { nodes in
            // The node with the lowest ID begins the change, and it is the one that has to fetch.
            let (late, other) = try nodes.id(0) < nodes.id(1) ? (0, 1) : (1, 0)
            let kept = late == 0 ? "'east': 1" : "'north': 1"
            try await nodes.alter(kept + ", 'west': 1")
            try await nodes.settle()
            nodes[late].machine.suspend()
            try await nodes.cluster.waitUntilSeenDown([late])
            try await nodes.fill(at: 2, .localQuorum)
            try await nodes.alter(kept, at: other)
            try await nodes.letTimePass(.seconds(1))
            try await nodes.kill(2)
            nodes[late].machine.resume()
            try await nodes.letTimePass(.seconds(60))
            try await nodes.restart(2)
            try await nodes.settle()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }

    @Test func theRemovalOfALiveDatacenterOutlastsItsOutage() throws {
        try OperatedCluster.run(["east", "north", "west"], replication: "'east': 1, 'west': 1") { nodes in
            try await nodes.fillLarge()
            try await nodes.kill(0)
            try await nodes.fill(at: 2, .localQuorum)
            try await nodes.restart(0)
            try await nodes.throttle(to: 1_024)
            try await nodes.alter("'east': 1")
            try await nodes.kill(2)
            try await nodes.letTimePass(.seconds(100))
            #expect(nodes[0].running?.isRingChanging == true)
            try await nodes.restart(2)
            try await nodes.settle()
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
        }
    }
}
