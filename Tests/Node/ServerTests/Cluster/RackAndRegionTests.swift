import AntiEntropy
import Cluster
import DataModel
import Environment
import NodeRuntime
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Testing

@testable import NodeCore

/// Ring changes that involve a whole rack, another region, or a source that is sick.
@Suite struct RackAndRegionTests {
    private static func receivedByteCount(_ nodes: OperatedCluster, at receivers: [Int], from sources: [Int])
        async throws -> Int
    {
        let ids = try sources.map(nodes.id)
        var total = 0
        for receiver in receivers {
            let traffic = try await nodes[receiver].perform { await $0.services.messages.service.traffic() }
            total += traffic.filter { ids.contains($0.node) }.reduce(0) { $0 + Int($1.counts.receivedBytes) }
        }
        return total
    }

    @Test(arguments: [3, 4]) func aNewDatacenterReceivesItsDataOnce(nodeCount: Int) throws {
        let west = Array(3..<3 + nodeCount)
        try OperatedCluster.run(["east", "east", "east"] + west.map { _ in "west" }, replication: "'east': 3") {
            nodes in
            try await nodes.fillLarge(rowCount: 100)
            let before = try await Self.receivedByteCount(nodes, at: west, from: [0, 1, 2])
            try await nodes.alter("'east': 3, 'west': 3")
            try await nodes.settle()
            let crossed = try await Self.receivedByteCount(nodes, at: west, from: [0, 1, 2]) - before
            // The table has 6 MB. Gossip and the comparisons come on top.
            #expect((3_000_000..<8_000_000).contains(crossed))
            try await nodes.kill(0, 1, 2, 3, 4)
            #expect(try await nodes.count("k.large", at: 5, .localOne) == 100)
        }
    }

    @Test func aJoinStreamsAroundAHungDisk() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "3") { nodes in
            try await nodes.fillLarge()
            nodes[1].machine.disk.faults.isHung = true
            try await nodes.letTimePass(.seconds(20))
            try await nodes[3].start()
            nodes[1].machine.disk.faults.isHung = false
            try await nodes.settle()
            try await nodes.kill(0, 2)
            #expect(try await nodes.count("k.large", at: 3, .one) == 40)
        }
    }

    @Test func allNodesOfARackAreReplacedAtOnce() throws {
        let (size, shape) = (5, ClusterShape(threeRacksOf: 30))
        let cluster = try SimulatedCluster(
            seed: 3, shape: shape, shardCount: 1, settings: ["continuous_repair": "false", "num_tokens": "4"])
        // The first rack has five nodes, and the others three each.
        let (lost, successors) = ((0..<size).map { 3 * $0 }, (size..<2 * size).map { 3 * $0 })
        try cluster.run { cluster in
            let nodes = OperatedCluster(cluster: cluster)
            for node in (lost + [1, 2, 4, 5, 7, 8]).sorted() { try await nodes[node].start() }
            try await cluster.waitUntilMembersAgree()
            try await nodes.query("CREATE KEYSPACE k WITH replication = \(shape.replication)")
            try await nodes.fillLarge(rowCount: 200, byteCount: 20_000)
            try await nodes.throttle(to: 1_024)
            for node in lost { nodes[node].kill() }
            try await cluster.waitUntilSeenDown(lost)
            try await withThrowingTaskGroup(of: Void.self) { group in
                for (dead, successor) in zip(lost, successors) {
                    group.addTask { try await nodes.replace(dead, by: successor) }
                }
                try await cluster.waitUntil("all replacements run", within: 120) {
                    nodes[1].running?.services.metadata.current?.changes.count == size
                }
                #expect(try await nodes.count("k.large", at: 1, .quorum) == 200)
                try await nodes.throttle(to: 0)
                try await group.waitForAll()
            }
            try await nodes.settle(at: 1)
            try await nodes.kill(1, 2, 4, 5, 7, 8)
            #expect(try await nodes.count("k.large", at: successors[0], .one) == 200)
        }
    }
}
