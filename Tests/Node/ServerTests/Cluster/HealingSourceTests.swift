import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Which replicas self-healing may do without during a ring change.
@Suite struct HealingSourceTests {
    private let slow = ["stream_throughput_outbound": "64KiB/s", "inter_dc_stream_throughput_outbound": "64KiB/s"]

    @Test func aNodeThatIsBeingRemovedStillCountsTowardTheQuorumSize() throws {
        try OperatedCluster.run(["east", "east", "east", "west", "west"], replication: "'east': 3, 'west': 2") {
            nodes in
            let dead = try nodes.id(3)
            try await nodes.kill(1, 2)
            try await nodes.fill(.quorum)
            try await nodes.restart(1, 2)
            try await nodes.kill(3, 4)
            try await nodes.loseFiles(of: 0)
            _ = try await nodes.ring { try await $0.remove(dead) }
            try await nodes.wait(30)
            #expect(try nodes.isIncomplete(0))
            try await nodes.restart(4)
            try await nodes.settle()
            try await nodes.kill(4)
            #expect(try await nodes.count(.quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func aDepartingDatacenterIsWaitedForUnlessItIsCompletelyDown() throws {
        try OperatedCluster.run(["east", "west", "west"], replication: "'east': 1, 'west': 2", settings: slow) {
            nodes in
            try await nodes.fillLarge()
            try await nodes.kill(2)
            try await nodes.fill(.quorum)
            try await nodes.restart(2)
            try await nodes.alter("'east': 1")
            try await nodes.kill(1)
            try await nodes.loseFiles(of: 0)
            try await nodes.wait(150)
            #expect(try nodes.isIncomplete(0))
            try await nodes.restart(1)
            try await nodes.wait(100)
            try await nodes.settle()
            #expect(try await nodes.count(.quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func rangesThatWereHealedWithoutADeadNodeAreMarkedForRepair() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let dead = try nodes.id(2)
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.loseFiles(of: 0)
            let parts = try #require(nodes[0].running).parts
            let file = try #require(parts.engine.health.setAside.first { $0.name == "k.t" })
            _ = try await nodes.ring { try await $0.remove(dead) }
            try await nodes.settle()
            #expect(TokenRanges(parts.repair.missed.tokens(of: file.table)).contains(file.tokens))
        }
    }
}
