import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeRuntime
import SimulatedHost
import Simulation
import TestSupport
import Testing

@Suite struct LargeClusterTests {
    @Test func nodesStartTogetherLoseARackAndGetItBack() throws {
        let shape = ClusterShape(threeRacksOf: runsLongTests ? 200 : 12)
        let cluster = try SimulatedCluster(seed: 1, shape: shape, shardCount: 1, settings: ["num_tokens": "4"])
        try cluster.run { cluster in
            @Sendable func together(_ indexes: [Int], _ body: @escaping @Sendable (SimulatedNode) async throws -> Void)
                async throws
            {
                try await withThrowingTaskGroup(of: Void.self) { group in
                    for index in indexes { group.addTask { try await body(cluster.nodes[index]) } }
                    try await group.waitForAll()
                }
                try await cluster.waitUntilMembersAgree()
            }
            try await together(Array(cluster.nodes.indices)) { try await $0.start() }
            try await cluster.execute(
                "CREATE KEYSPACE k WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}")
            try await cluster.execute(WriteFixture.table)
            let rack = cluster.nodes.indices.filter { $0 % 3 == 1 }
            for index in rack { cluster.nodes[index].crash() }
            try await cluster.waitUntilSeenDown(rack, by: [0])
            for id in 0..<200 {
                try await cluster.execute("INSERT INTO k.t (id, c, v) VALUES (\(id), 0, 'v')", .quorum)
            }
            try await cluster.execute("CREATE TABLE k.later (id int PRIMARY KEY)")
            try await together(rack) { try await $0.restart() }
            try await cluster.waitUntil("the hints are delivered", within: 60) {
                try await cluster.nodes[0].perform { await $0.services.hints.backlog().isEmpty }
            }
            #expect(try await cluster.execute("SELECT id FROM k.t", .all).count == 200)
            #expect(try await cluster.execute("SELECT id FROM k.later", .all).isEmpty)
        }
    }
}
