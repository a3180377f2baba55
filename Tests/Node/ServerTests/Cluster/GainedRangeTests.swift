import Cluster
import DataModel
import Environment
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Storage
import Synchronization
import Testing

@testable import AntiEntropy
@testable import NodeCore
@testable import RingChanges

/// Ranges that a node gains without streaming are incomplete until self-healing has filled them.
@Suite struct GainedRangeTests {
    private let all = OperatedCluster.rowCount
    private let withoutStreaming = ["auto_bootstrap": "false"]

    @Test(arguments: [1, 3]) func aNodeThatJoinsWithoutStreamingFetchesItsRanges(shardCount: Int) throws {
        try OperatedCluster.run(
            ["a", "a", "a"], running: 2, replication: "2", settings: withoutStreaming, shardCount: shardCount
        ) { nodes in
            try await nodes.fill(.all)
            try await nodes[2].start()
            try await nodes.cluster.waitUntilHealed()
            try await nodes.kill(0)
            #expect(try await nodes.count(at: 2, .one) == all)
        }
    }

    @Test func nodesThatJoinTogetherWithoutStreamingAllBecomeComplete() throws {
        try OperatedCluster.run(["a", "a", "a", "a", "a"], running: 2, replication: "2", settings: withoutStreaming) {
            nodes in
            try await nodes.fill(.all)
            let host = nodes.cluster.clients.host
            let starts: [LoopWork<Void, any Error>] = (2..<5).map { index in
                LoopWork("join", on: host.loops[0], of: host) { try await nodes[index].start() }
            }
            for start in starts { try await start.value() }
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(.all) == all)
        }
    }

    @Test func theSuccessorsOfAnAssassinatedNodeFetchItsRanges() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            try await nodes.fill(.all)
            let dead = try nodes.id(3)
            try await nodes.kill(3)
            try await nodes.ring { try await $0.assassinate(dead) }
            try await nodes.cluster.waitUntilHealed()
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 2, .one) == all)
        }
    }

    @Test(arguments: ["1", "2"]) func onlyNewReplicasWithASourceAreIncomplete(replication: String) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: replication) { nodes in
            let before = try #require(nodes[0].running?.services.metadata.current)
            let after = try Self.assassinating(try nodes.id(2), in: before)
            for index in 0..<2 {
                let node = try nodes.id(index)
                let new = try #require(after.ranges(ownedBy: node)["k"]).subtracting(
                    before.ranges(ownedBy: node)["k"] ?? .all)
                #expect(after.handovers["k", node].tokens { $0.staleBefore != nil } == new)
                #expect(
                    after.handovers["k", node].tokens(where: \.lacksWrites)
                        == (replication == "1" ? TokenRanges.none : new))
            }
        }
    }

    @Test func oldTimestampsThatAreWrittenWhileNewRangesAreFetchedStay() throws {
        try OperatedCluster.run(["a", "a", "a", "a", "a"], running: 2, replication: "2", settings: slowJoins) { nodes in
            try await nodes.fillLarge()
            for index in 2..<5 { try await nodes[index].start() }
            #expect(nodes[4].running?.services.engine.health.incompleteTables.contains("k.large") == true)
            for id in 100..<130 {
                try await nodes.query("INSERT INTO k.large (id, v) VALUES (\(id), '') USING TIMESTAMP 1", at: 0, .all)
            }
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count("k.large", .all) == 70)
        }
    }

    @Test func aNodeStopsWithoutWaitingForItsNewRanges() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "3", settings: slowJoins) { nodes in
            try await nodes.fillLarge()
            try await nodes[3].start()
            try await nodes.waitUntilStreaming("Self-healing", to: 3)
            for index in 0..<3 { nodes[index].kill() }
            let start = nodes.cluster.world.nowNanoseconds
            await nodes[3].stop()
            // A stream tries a silent source for 60 seconds of virtual time.
            #expect(nodes.cluster.world.nowNanoseconds - start < 30_000_000_000)
        }
    }

    @Test(arguments: ["/repair", "/ring/rebuild"]) func anOperationWaitsForNewRanges(path: String) throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "3", settings: slowJoins) { nodes in
            try await nodes.fillLarge()
            try await nodes[3].start()
            #expect(nodes[3].running?.services.engine.health.incompleteTables.contains("k.large") == true)
            try await nodes[3].command(.work, path, [("keyspace", "k")], from: nodes.cluster.clients)
            #expect(nodes[3].running?.services.engine.health.incompleteTables.contains("k.large") == false)
        }
    }

    private var slowJoins: [String: String] {
        withoutStreaming.merging(["stream_throughput_outbound": "192KiB/s"]) { $1 }
    }

    @Test func theOnlyReplicaOfADatacenterWaitsForTheFormerOne() throws {
        try OperatedCluster.run(
            ["b", "b", "a", "a"], running: 3, replication: "'a': 1, 'b': 1", settings: withoutStreaming
        ) {
            nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes[3].start()
            try await nodes.letTimePass(.seconds(20))
            #expect(nodes[3].running?.services.engine.health.incompleteTables.contains("k.t") == true)
            try await nodes.restart(2)
            try await nodes.cluster.waitUntilHealed()
        }
    }

    /// Node 1 retains its ranges and misses a deletion. Node 2 takes them over, and passes them on to node 3.
    @Test(arguments: [false, true]) func aFormerReplicaDoesNotHideTheLossOfLaterWrites(isLost: Bool) throws {
        try OperatedCluster.run(
            ["a", "b", "b", "b"], replication: "'a': 1, 'b': 1", settings: ["num_tokens": "1"], shardCount: 2
        ) { nodes in
            for index in 1...3 { _ = try await nodes[index].perform { try await $0.move(to: [Token(Int64(index))]) } }
            try await nodes.fill(.all)
            try await nodes[1].perform { node in
                let id = NodeID(node.hostID)
                var change = RingChange(
                    id: UUID(high: 1, low: 1), kind: .move, node: id, tokens: [Token(4)], driver: id)
                change.mode = .withoutData
                _ = try await node.services.metadata.change(timeout: .seconds(10)) { [change] in
                    try $0.beginning(change, try #require($0.member(change.node)))
                }
            }
            try await nodes.settle()
            try await nodes.cluster.waitUntilHealed()
            // Its token is negative, and node 1 retains that whole shard.
            try await nodes.query("DELETE FROM k.t WHERE id = 1", at: 0, .all)
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            if isLost { try await nodes.loseFiles(of: 0) }
            try await nodes.ring { try await $0.assassinate(dead) }
            if isLost { try await nodes.letTimePass(.seconds(60)) } else { try await nodes.cluster.waitUntilHealed() }
            #expect(try nodes.isIncomplete(3) == isLost)
            let count = try? await nodes.count("k.t WHERE id = 1", .all)
            #expect(count == (isLost ? nil : 0))
        }
    }

    @Test func rangesThatARemovalHasHandedOverAreNotGainedWhenItsNodeIsAssassinated() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "2") { nodes in
            let (dead, driver) = (try nodes.id(2), try nodes.id(0))
            let present = try #require(nodes[0].running?.services.metadata.current)
            let removal = RingChange(id: UUID(high: 1, low: 1), kind: .remove, node: dead, tokens: [], driver: driver)
            let begun = try present.beginning(removal, try #require(present.member(dead)))
            let handed = try #require(try begun.handingOver(removal.id, .wholeRing))
            #expect(try !Self.assassinating(dead, in: begun).handovers.entries.isEmpty)
            #expect(try Self.assassinating(dead, in: handed).handovers.entries.isEmpty)
        }
    }

    /// The node would otherwise discard rows that it has acknowledged.
    @Test func rangesThatANodeHasOwnedAllAlongAreNotGained() throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            let node = try nodes.id(1)
            let before = try #require(nodes[0].running?.services.metadata.current)
            var after = before
            after.formats = .textIndexes
            after.handovers["k", node].update(.all) { ($0.proof, $0.lacksWrites) = (.quorum, true) }
            let stored = try before.applying(MetadataEdit(from: before, to: after, id: UUID(high: 1, low: 1)))
            #expect(stored.handovers["k", node].tokens { $0.lacksWrites && $0.staleBefore == nil } == .wholeRing)
        }
    }

    private static func assassinating(_ node: NodeID, in metadata: ClusterMetadata) throws -> ClusterMetadata {
        try metadata.assassinating(node) { removal, removing, after in
            ChangePlan(of: removal, in: removing) { $0 != node }.record(.init(ranges: .wholeRing), at: 0, in: &after)
        }
    }

    @Test func streamedWatermarksSurviveAKill() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            let source = try #require(nodes[0].running).services
            let table = try #require(source.metadata.current?.schema.keyspace("k")?.sortedTables.first).id
            let seconds = source.host.time.wallSeconds - 5
            source.repair.watermarks.note(table, .minimum ... .maximum, repairedAtSeconds: seconds)
            try await nodes[1].perform { try await $0.services.ring.rebuild(from: "a", keyspaces: ["k"]) }
            try await nodes.kill(1)
            try await nodes.restart(1)
            let known = nodes[1].running?.services.repair.watermarks.watermark(
                table: table, tokens: Token(1)...Token(1))
            #expect(known == seconds)
        }
    }
}
