import AntiEntropy
import CQL
import Cluster
import Coordination
import DataModel
import Primitives
import Simulation
import Storage
import Testing

@testable import NodeCore
@testable import RingChanges

/// A node that loses data of ranges which it never streamed away does not pass for a complete source of them.
@Suite struct UnstreamedLossTests {
    @Test func aRebuildFailsUntilTheFormerOwnerGivesItsLossUp() throws {
        try OperatedCluster.run(["east", "west", "north"], replication: "'east': 1") { nodes in
            try await nodes.fill(.one)
            try await nodes.kill(1)
            try await nodes.alter("'west': 1")
            try await nodes.forceBlockedChange()
            try await nodes.settle()
            try await nodes.restart(1)
            try await nodes.loseFiles(of: 0)
            try await nodes.letTimePass(.seconds(30))
            let error = await #expect(throws: StreamFailure.self) {
                try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
            }
            #expect(String(describing: error).contains("has lost data"))
            try await nodes[0].command(.work, "/scrub", [("keyspace", "k")], from: nodes.cluster.clients)
            try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: ["k"]) }
        }
    }

    @Test func aFormerOwnerDoesNotHealFromTheEmptyOwnerWhenItRegainsTheRange() throws {
        let settings = ["auto_bootstrap": "false", "num_tokens": "16"]
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", settings: settings) { nodes in
            try await nodes.fill(.one)
            try await nodes[1].start()
            try await nodes.cluster.waitUntilHealed()
            try await nodes.loseFiles(of: 0)
            try await nodes.alter("2")
            try await nodes.letTimePass(.seconds(60))
            #expect(try await nodes.ring { await $0.reports }.count == 1, "the change waits for a scrub")
            try await nodes[0].command(.work, "/scrub", [("keyspace", "k")], from: nodes.cluster.clients)
            try await nodes.settle()
        }
    }

    @Test func aReplicationWithoutReplicasHealsNothing() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.fill(.one)
            try await nodes.loseFiles(of: 0)
            try await nodes.alter("0")
            try await nodes.settle()
            try await nodes.letTimePass(.seconds(30))
            #expect(try nodes.isIncomplete(0))
            try await nodes.alter("1")
            try await nodes.settle()
            let error = await #expect(throws: CQLError.self) { try await nodes.count(.one) }
            #expect(String(describing: error).contains("is corrupt"))
        }
    }

    @Test(arguments: [1, 3]) func ownedRangesHealAndTheOthersWaitForAScrub(shardCount: Int) throws {
        let settings = ["auto_bootstrap": "false", "num_tokens": "16"]
        try OperatedCluster.run(
            ["a", "a", "a"], running: 2, replication: "2", settings: settings, shardCount: shardCount
        ) { nodes in
            try await nodes.fill(.all)
            try await nodes[2].start()
            try await nodes.cluster.waitUntilHealed()
            try await nodes.loseFiles(of: 0)
            try await nodes.letTimePass(.seconds(60))
            #expect(try await nodes.count(.all) == OperatedCluster.rowCount)
            #expect(try nodes.isIncomplete(0))
            try await nodes.restart(0)
            try await nodes.letTimePass(.seconds(20))
            #expect(try nodes.isIncomplete(0))
            try await nodes[0].command(.work, "/scrub", [("keyspace", "k")], from: nodes.cluster.clients)
            #expect(try !nodes.isIncomplete(0))
        }
    }

    @Test(arguments: [false, true]) func aRangeThatIsHandedOverHealsFromItsNewOwnerOnlyIfStreamed(isStreamed: Bool)
        throws
    {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            let (former, new) = (try nodes.id(0), try nodes.id(1))
            let present = try #require(nodes[0].running?.services.metadata.current)
            var change = RingChange(
                id: UUID(high: 1, low: 1), kind: .move, node: former, tokens: [Token(1)], driver: former)
            change.mode = isStreamed ? .strict : .withoutData
            let begun = try present.beginning(change, try #require(present.member(former)))
            var handed = try #require(try begun.handingOver(change.id, .wholeRing))
            ChangePlan(of: begun.changes[0], in: begun) { _ in true }.record(
                .init(ranges: .wholeRing), at: 0, in: &handed)
            let topology = Topology(handed, local: former)
            let plan = HealingPlan(
                TokenRanges(topology.placement(for: .simple(factor: 1)).ranges(of: former, pending: true)),
                [topology.placement(for: .simple(factor: 1))], local: former, declaredDead: [],
                formerOwners: handed.handovers.holders(of: "k"), states: RangeMap(.incomplete(.lost, sinceSeconds: 1)),
                in: topology,
                isAlive: { _ in true })
            #expect(plan.obstacle(lacking: [new: TokenRanges.none]) == (isStreamed ? nil : .onlyReplica))
        }
    }
}
