import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

/// Serial reads without a ballot.
@Suite struct QuietReadTests {
    private static let key = Array("a".utf8)

    private static func onReplica<Value: Sendable>(
        _ index: Int, _ test: PaxosWorld,
        _ body: @escaping @Sendable (PaxosReplica, PlacementStamp) async throws -> Value
    ) async throws -> Value {
        let node = try #require(test.node(index))
        let shard = node.shard("a")
        return try await node.replica.run(on: shard) { _ in
            let stamp = PlacementStamp(epoch: 0, fingerprint: try node.plan("a", shard).set.fingerprint)
            return try await body(test.acceptors(node)[shard], stamp)
        }
    }

    private static func prepare(_ ballot: Ballot, on index: Int, _ test: PaxosWorld) async throws -> PaxosPromise {
        try await onReplica(index, test) { replica, stamp in
            let message = PaxosPrepare(
                ballot: ballot, since: .max, placement: stamp, table: ReplicaWorld.table, key: key, read: nil)
            return try await replica.prepare(message).promise
        }
    }

    @Test func aReadOfAnIdlePartitionLeavesItsStateAlone() throws {
        try PaxosWorld(seed: 1).run { test in
            let node = try #require(test.node(0))
            _ = try await test.change("a", through: node, .serial, .all) { _, _ in "x" }
            let before = try await Self.prepare(.none, on: 1, test)
            #expect(try await test.serialRead("a", through: node) == "x")
            await test.replicas.pause(.milliseconds(100))
            #expect(try await Self.prepare(.none, on: 1, test) == before)
        }
    }

    /// The write has promises from nodes 1 and 2, and only node 2 has accepted it. The first read does not ask node 2.
    @Test func aWriteThatAReadHasNotSeenIsNeverAppliedLater() throws {
        try PaxosWorld(seed: 2).run { test in
            let node = try #require(test.node(0))
            let ballot = Ballot(microseconds: node.host.time.wallMicroseconds, tie: 1)
            for index in 1...2 { _ = try await Self.prepare(ballot, on: index, test) }
            let value = PaxosProposal(ballot: ballot, mutation: ReplicaWorld.mutation("a", "late", at: 1))
            _ = try await Self.onReplica(2, test) { replica, stamp in
                try await replica.propose(
                    PaxosPropose(
                        placement: stamp, table: ReplicaWorld.table, key: Self.key, proposal: value, decision: nil))
            }
            test.replicas.kill(2)
            #expect(try await test.serialRead("a", through: node) == nil)
            try await test.replicas.restart(2)
            await test.replicas.pause(.seconds(3))
            test.replicas.kill(0)
            #expect(try await test.serialRead("a", through: try #require(test.node(2))) == nil)
        }
    }
}
