import AntiEntropy
import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import RingChanges
import Simulation
import Storage
import Testing

@testable import NodeCore

/// Self-healing during a ring change.
@Suite struct HealingInRingChangeTests {
    // MARK: Sources

    // Which replicas self-healing may do without during a ring change.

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
            try await nodes.letTimePass(.seconds(30))
            #expect(try nodes.isIncomplete(0))
            try await nodes.restart(4)
            try await nodes.settle()
            try await nodes.kill(4)
            #expect(try await nodes.count(.quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func aDepartingDatacenterIsWaitedForUnlessItIsCompletelyDown() throws {
        let slow = ["inter_dc_stream_throughput_outbound": "20KiB/s"]
        try OperatedCluster.run(["east", "west", "west"], replication: "'east': 1, 'west': 2", settings: slow) {
            nodes in
            try await nodes.fillLarge()
            try await nodes.kill(2)
            try await nodes.fill(.quorum)
            try await nodes.restart(2)
            try await nodes.alter("'east': 1")
            try #require(nodes[0].running?.isRingChanging == true)
            try await nodes.kill(1)
            try await nodes.loseFiles(of: 0)
            try await nodes.letTimePass(.seconds(150))
            #expect(try nodes.isIncomplete(0))
            try await nodes.restart(1)
            try await nodes.cluster.waitUntilHealed()
            try await nodes.settle()
            #expect(try await nodes.count(.quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func aSourceThatLosesAndRegainsARangeIsAskedAgain() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3", settings: ["num_tokens": "1"]) { nodes in
            func move(_ index: Int, to token: Int64) async throws {
                _ = try await nodes.ring(at: index) { try await $0.move(to: [Token(token)]) }
                try await nodes.settle(at: index)
            }
            func throttle(_ index: Int, _ rate: Int) async throws {
                try await nodes[index].perform {
                    await $0.services.streams.source.setThroughput(bytesPerSecond: rate, interDatacenter: rate)
                }
            }
            // Sources are asked in this order. The second replicates the negative tokens, the third the positive ones.
            let sources = try [1, 2, 3].sorted { try nodes.id($0) < nodes.id($1) }
            for (index, token) in zip([0] + sources, [0, 10, 20, Int64.max - 1]) { try await move(index, to: token) }
            try await nodes.query("ALTER TABLE k.t ADD padding text")
            var random = SeededGenerator(seed: 1)
            let padding = String(decoding: random.bytes(2_000_000).map { 97 + $0 % 26 }, as: UTF8.self)
            // This key has a positive token.
            try await nodes.query("UPDATE k.t SET padding = '\(padding)' WHERE id = 7", at: 0, .all)
            try await nodes.kill(sources[0])
            try await nodes.fill(.quorum)
            try await nodes.restart(sources[0])
            for index in [sources[0], sources[2]] { try await throttle(index, 16_384) }
            try await nodes.loseFiles(of: 0)
            try await nodes.letTimePass(.seconds(10))
            try await move(sources[2], to: -10)
            try await nodes[sources[1]].command(.work, "/cleanup", [], from: nodes.cluster.clients)
            try await throttle(sources[0], 0)
            try await nodes.letTimePass(.seconds(10))
            try await move(sources[2], to: .max - 1)
            #expect(try nodes.isIncomplete(0))
            try await throttle(sources[2], 0)
            try await nodes.cluster.waitUntilHealed()
            try await nodes.kill(sources[1])
            #expect(try await nodes.count(.quorum) == OperatedCluster.rowCount)
        }
    }

    @Test func rangesThatWereHealedWithoutADeadNodeAreMarkedForRepair() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let dead = try nodes.id(2)
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.loseFiles(of: 0)
            let services = try #require(nodes[0].running).services
            let file = try #require(services.engine.health.quarantinedSSTables.first { $0.name == "k.t" })
            _ = try await nodes.ring { try await $0.remove(dead) }
            try await nodes.settle()
            #expect(TokenRanges(services.repair.missed.tokens(of: file.table)).contains(file.tokens))
        }
    }

    // MARK: Incomplete replicas that stay

    // A change that takes replicas away waits until those that stay are complete.

    /// Node 0 has lost its rows, and node 2, the only other replica, is down.
    private func withIncompleteReplica(_ body: @escaping @Sendable (OperatedCluster) async throws -> Void) throws {
        try OperatedCluster.run(["east", "north", "west"], replication: "'east': 1, 'west': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.loseFiles(of: 0)
            let services = try #require(nodes[0].running).services
            try await nodes.cluster.waitUntil("self-healing is blocked", within: 30) {
                services.engine.health.quarantinedSSTables.contains {
                    $0.name == "k.t" && services.healer.waitReason(of: $0) != nil
                }
            }
            try await body(nodes)
        }
    }

    /// Only the node that drives a change knows what it waits for.
    private func expectWaitForHealing(_ nodes: OperatedCluster) async throws {
        try await nodes.letTimePass(.seconds(30))
        var waitReasons: [String] = []
        for index in 0..<2 { waitReasons += try await nodes.ring(at: index) { await $0.reports.map(\.waitReason) } }
        #expect(
            waitReasons.contains { $0.contains("self-healing of k") && $0.contains("--accept-loss") }, "\(waitReasons)")
    }

    @Test func aDatacenterThatIsDownIsNotRemovedWhileItHasTheOnlyCompleteReplica() throws {
        try withIncompleteReplica { nodes in
            try await nodes.alter("'east': 1")
            try await expectWaitForHealing(nodes)
            let services = try #require(nodes[0].running).services
            let file = try #require(services.engine.health.quarantinedSSTables.first { $0.name == "k.t" })
            #expect(services.healer.waitReason(of: file)?.contains("down: \(nodes[2].address.hostText)") == true)
            try await nodes.restart(2)
            try await nodes.settle()
            try await nodes.kill(2)
            #expect(try await nodes.count(.one) == OperatedCluster.rowCount)
        }
    }

    @Test(arguments: [false, true]) func anOperatorEndsTheWaitForADeadDatacenter(isForced: Bool) throws {
        try withIncompleteReplica { nodes in
            try await nodes.alter("'east': 1")
            try await expectWaitForHealing(nodes)
            if isForced {
                let report = try #require(try await nodes.ring { await $0.reports }.first)
                _ = try await nodes.ring { try await $0.goOnWithoutMissingReplicas(report) }
            } else {
                try await nodes[0].command(
                    .work, "/scrub", [("keyspace", "k"), ("accept_loss", "true")], from: nodes.cluster.clients)
            }
            try await nodes.settle()
        }
    }

    @Test func aRemovalWithoutASuccessorWaitsUntilTheLossIsGivenUp() throws {
        try withIncompleteReplica { nodes in
            let dead = try #require(
                nodes[0].running?.services.metadata.current?.members.first { $0.datacenter == "west" }
            )
            .id
            _ = try await nodes.ring { try await $0.remove(dead) }
            try await expectWaitForHealing(nodes)
            try await nodes[0].command(
                .work, "/scrub", [("keyspace", "k"), ("accept_loss", "true")], from: nodes.cluster.clients)
            try await nodes.settle()
        }
    }
}
