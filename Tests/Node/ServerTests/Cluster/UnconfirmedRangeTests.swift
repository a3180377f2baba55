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

/// A former owner that was not streamed from keeps its rows until an operator cleans up.
@Suite struct UnconfirmedRangeTests {
    private func holdsRows(_ node: SimulatedNode, of keyspace: String) async throws -> Bool {
        let table = try #require(node.running?.services.metadata.current?.schema.table(keyspace, "t"))
        return try await node.perform { running in
            let all = TokenRanges([Token.minimum...Token.maximum])
            let capture = try await running.services.engine.capture(table: table.id, ranges: all)
            return capture?.estimatedRowStreamSize(in: all).partitionCount ?? 0 > 0
        }
    }

    @Test(arguments: [1, 3]) func regainingOneKeyspaceSparesTheOthers(shardCount: Int) throws {
        let both = "'a': 1, 'b': 1"
        try OperatedCluster.run(["a", "a", "b"], replication: both, shardCount: shardCount) { nodes in
            try await nodes.query(
                "CREATE KEYSPACE j WITH replication = \(OperatedCluster.options(both))",
                "CREATE TABLE j.t (id int PRIMARY KEY)")
            try await nodes.query("INSERT INTO j.t (id) VALUES (1)", at: 0, .all)
            try await nodes.fill(.all)
            try await nodes[2].perform { try await $0.services.engine.flush() }
            try await nodes.kill(2)
            try await nodes.query("ALTER KEYSPACE j WITH replication = \(OperatedCluster.options("'a': 1"))")
            try await nodes.alter("'a': 1")
            try await nodes.settle()
            try await nodes.query(
                "ALTER TABLE k.t WITH tombstone_gc = {'mode': 'immediate'}", "DELETE FROM k.t WHERE id = 0")
            try await nodes.letTimePass(.seconds(5))
            let table = try #require(nodes[0].running?.services.metadata.current?.schema.table("k", "t"))
            for index in 0...1 {
                try await nodes[index].perform { node in
                    try await node.services.engine.flush()
                    try await node.services.engine.compact(table: table.id)
                }
            }
            try await nodes.restart(2)
            try await nodes.alter(both)
            try await nodes.settle()
            try await nodes.letCleanupRun()
            #expect(try await holdsRows(nodes[2], of: "j"))
            #expect(try await nodes.count(at: 2, .localOne) == OperatedCluster.rowCount - 1)
        }
    }

    @Test func aFormerOwnerThatOnlyTheReceiverCannotReachKeepsItsRows() throws {
        try OperatedCluster.run(["a", "a", "a", "b", "c"], replication: "'a': 3") { nodes in
            // The node with the lowest ID drives the change.
            let order = try (0..<5).sorted { try nodes.id($0) > nodes.id($1) }
            let (former, receiver) = (order.filter { $0 < 3 }[0], order.filter { $0 >= 3 }[0])
            try await nodes.fill(.all)
            nodes.cluster.world.network.split([nodes[former].machine], from: [nodes[receiver].machine])
            try await nodes.cluster.waitUntilSeenDown([former], by: [receiver])
            try await nodes.cluster.waitUntilSeenDown([receiver], by: [former])
            try await nodes.alter(receiver == 3 ? "'b': 1" : "'c': 1", at: order[4])
            try await nodes.settle(at: order[4])
            nodes.cluster.world.network.healAll()
            try await nodes.letCleanupRun()
            #expect(try await holdsRows(nodes[former], of: "k"))
        }
    }

    @Test func aNodeThatMissedRangesAndThenLostThemKeepsItsRows() throws {
        try OperatedCluster.run(["a", "a", "b"], replication: "'a': 2, 'b': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.alter("'a': 1, 'b': 1")
            try await nodes.forceBlockedChange()
            try await nodes.settle()
            try await nodes.alter("'a': 1")
            try await nodes.settle()
            try await nodes.restart(2)
            try await nodes.letCleanupRun()
            #expect(try await holdsRows(nodes[2], of: "k"))
        }
    }

    /// Begins to give node 2 the keyspace back while it has its old rows and the only source, node 0, is down.
    private func regainWithoutSource(_ nodes: OperatedCluster) async throws {
        try await nodes.fill(.all)
        try await nodes.kill(2)
        try await nodes.alter("'a': 1")
        try await nodes.settle()
        try await nodes.restart(2)
        try await nodes.kill(0)
        try await nodes.alter("'a': 1, 'c': 1", at: 1)
        let driver = try nodes.id(1)
        try await nodes[1].perform { node in
            _ = try await node.services.metadata.change(timeout: .seconds(10)) { before in
                guard let target = before.queuedReplications.first else { return nil }
                var change = RingChange(id: UUID(high: 1, low: 1), to: target, driver: driver)
                change.mode = .forced
                return try before.beginning(replication: change)
            }
        }
    }

    @Test(arguments: [1, 3]) func aForcedChangeWithoutASourceServesNoStaleRows(shardCount: Int) throws {
        try OperatedCluster.run(["a", "b", "c"], replication: "'a': 1, 'c': 1", shardCount: shardCount) { nodes in
            try await regainWithoutSource(nodes)
            try await nodes.settle(at: 1)
            #expect(try await nodes.count(at: 2, .localOne) == 0)
        }
    }
}
