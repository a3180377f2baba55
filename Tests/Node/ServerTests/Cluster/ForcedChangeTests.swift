import AntiEntropy
import CQL
import Cluster
import Coordination
import DataModel
import Environment
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore
@testable import RingChanges

/// Ring changes that go on while a node is down or incomplete.
@Suite struct ForcedChangeTests {
    private let all = OperatedCluster.rowCount

    @Test(arguments: [1, 3]) func aNodeThatMissedAForcedChangeFetchesItsNewRanges(shardCount: Int) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "2", shardCount: shardCount) { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.alter("3")
            try await nodes.forceBlockedChange()
            try await nodes.settle()
            #expect(nodes[0].running?.services.metadata.current?.handovers.entries.isEmpty == false)
            try await nodes.restart(2)
            try await nodes.cluster.waitUntilHealed()
            #expect(nodes[0].running?.services.metadata.current?.handovers.entries.isEmpty == true)
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 2, .one) == all)
        }
    }

    @Test func aDeadNodeIsReplacedWhileASourceWaitsForItToHeal() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "3") { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.loseFiles(of: 1)
            try await nodes.replace(2, by: 3)
            try await nodes.kill(0)
            #expect(try await nodes.count(at: 3, .quorum) == all)
        }
    }

    @Test func aDecommissionDoesNotOvertakeAChangeOfReplicationThatWaits() throws {
        try OperatedCluster.run(["east", "west", "west", "west"], replication: "'east': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(3)
            try await nodes.alter("'west': 3")
            await #expect(throws: RingChangeRefused.changingReplication(keyspace: "k")) {
                try await nodes.ring { try await $0.decommission(isForced: true) }
            }
            try await nodes.restart(3)
            try await nodes.settle()
            #expect(try await nodes.count(at: 1, .all) == all)
        }
    }

    @Test(arguments: [false, true]) func fewerVotersKeepALiveMajority(losesFirst: Bool) throws {
        let names = losesFirst ? ["b", "b", "b", "a", "a", "a"] : ["a", "a", "a", "b", "b", "b"]
        try OperatedCluster.run(names, replication: "'a': 3, 'b': 3") { nodes in
            let voters = try #require(nodes[0].running?.services.metadata.current?.voters)
            let ids = try (0..<6).map(nodes.id)
            let (live, dead) = ids[..<3].allSatisfy(voters.contains) ? (0, 3) : (3, 0)
            let spare = try #require(ids.first { !voters.contains($0) })
            try await nodes.kill(dead, dead + 1, dead + 2)
            try await nodes.alter("'\(names[live])': 3", at: live)
            try await nodes.settle(at: live)
            #expect(try await nodes[live].perform { try await $0.remove(spare.uuid) })
            let remaining = try #require(nodes[live].running?.services.metadata.current?.voters)
            #expect(remaining.count == 3)
            #expect(Set(remaining).intersection(ids[live..<live + 3]).count == 2)
        }
    }

    @Test func aForcedDecommissionStreamsToTheReplicasThatStay() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.kill(0)
            try await nodes.fill(at: 1, .quorum)
            try await nodes.restart(0)
            for index in [2, 1] {
                _ = try await nodes.ring(at: index) { try await $0.end(of: try await $0.decommission(isForced: true)) }
                try await nodes.settle()
            }
            #expect(try await nodes.count(.one) == all)
        }
    }

    @Test func anAbortedRemovalLeavesItsNodeTheRangesToFetch() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "3") { nodes in
            let (dead, driver) = (try nodes.id(3), try nodes.id(0))
            let present = try #require(nodes[0].running?.services.metadata.current)
            let removal = RingChange(id: UUID(high: 1, low: 1), kind: .remove, node: dead, tokens: [], driver: driver)
            let begun = try present.beginning(removal, try #require(present.member(dead)))
            let handed = try #require(try begun.handingOver(removal.id, .wholeRing))
            let aborting = try #require(try handed.aborting(removal.id))
            let back = try aborting.revertingHandover(
                removal.id, after: try #require(aborting.change(removal.id)).stepEpoch)
            let owned = present.ranges(ownedBy: try nodes.id(3))
            #expect(back.handovers["k", dead].tokens(where: \.lacksWrites) == owned["k"])
        }
    }

    /// Before format 15, unstreamed ranges are never discarded.
    @Test func anAbortDoesNotRetainTheStaleRowsOfASuccessorThatWasDown() throws {
        try OperatedCluster.run(["a", "a", "b"], replication: "'a': 1, 'b': 1") { nodes in
            let (dead, successor, driver) = (try nodes.id(0), try nodes.id(1), try nodes.id(2))
            let present = try #require(nodes[2].running?.services.metadata.current)
            let owned = present.ranges(ownedBy: try nodes.id(0))
            let ranges: TokenRanges = try #require(owned["k"])
            let removal = RingChange(id: UUID(high: 1, low: 1), kind: .remove, node: dead, tokens: [], driver: driver)
            var begun = try present.beginning(removal, try #require(present.member(dead)))
            begun.handovers["k", successor].update(ranges) { $0.gain(at: 0, hasSource: true) }
            let handed = try #require(try begun.handingOver(removal.id, .wholeRing))
            let aborting = try #require(try handed.aborting(removal.id))
            var back = try aborting.revertingHandover(removal.id, after: aborting.changes[0].stepEpoch)
            ChangePlan(of: aborting.changes[0], in: aborting) { $0 == driver }.recordAbort(in: &back)
            #expect(back.handovers.unstreamed(of: "k").isEmpty)
            #expect(back.handovers["k", successor].tokens { $0.staleBefore == 0 } == ranges)
        }
    }

    @Test func replicasThatStayAfterARemovalExchangeTheirRows() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            let dead = try nodes.id(2)
            try await nodes.kill(0)
            try await nodes.fill(at: 1, .quorum)
            try await nodes.restart(0)
            try await nodes.kill(2)
            #expect(try await nodes[0].perform { try await $0.remove(dead.uuid) })
            try await nodes.settle()
            try await nodes.kill(1)
            #expect(try await nodes.count(.one) == all)
        }
    }

    /// Node 0 holds the only copy of some rows, as hints for node 3, and its hint delivery is paused.
    private func withHintsForANodeThatHasLeft(_ body: @escaping @Sendable (OperatedCluster) async throws -> Void) throws
    {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "1", settings: ["hinted_handoff_enabled": "true"]) {
            nodes in
            try await nodes[0].perform { await $0.services.delivery.pause() }
            try await nodes.kill(3)
            try await nodes.fill(.any)
            try await nodes.restart(3)
            _ = try await nodes.ring(at: 3) { try await $0.end(of: try await $0.decommission(isForced: false)) }
            try await body(nodes)
        }
    }

    @Test func hintsForANodeThatHasLeftReachThePresentOwners() throws {
        try withHintsForANodeThatHasLeft { nodes in
            try await nodes.settle()
            nodes[0].kill()
            try await nodes.restart(0)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(.all) == all)
        }
    }

    @Test func aChangeOfReplicationWaitsForAnOnlyReplicaThatWasDeclaredLost() throws {
        try OperatedCluster.run(["a", "b"], replication: "'a': 1") { nodes in
            try await nodes.fill(.all)
            let voter = try nodes.id(0)
            try await nodes.kill(0)
            try await nodes.ring(at: 1) { try await $0.recoverVoters(without: [voter]) }
            try await nodes.alter("'b': 1", at: 1)
            try await nodes.letTimePass(.seconds(10))
            try await nodes.restart(0)
            try await nodes.settle(at: 1)
            #expect(try await nodes.count(at: 1, .all) == all)
        }
    }

    @Test func hintsThatCannotBeForwardedAreKept() throws {
        try withHintsForANodeThatHasLeft { nodes in
            try await nodes[0].perform { await $0.services.hints.setEnabled(false) }
            try await nodes[0].perform { await $0.services.delivery.resume() }
            try await nodes.letTimePass(.seconds(30))
            try await nodes[0].perform { await $0.services.hints.setEnabled(true) }
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            #expect(try await nodes.count(.all) == all)
        }
    }

    @Test func onlyAClockFarInTheFutureStopsATruncation() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.fill(.all)
            nodes[2].machine.time.jump(byMicroseconds: -2_000_000)
            try await nodes.cluster.waitUntilClockIsMeasured(of: 2)
            try await nodes.query("TRUNCATE k.t", at: 2)
            #expect(try await nodes.count(.all) == 0)

            try await nodes.fill(.all)
            for jump: Int64 in [3_602_000_000, -3_600_000_000] {
                nodes[2].machine.time.jump(byMicroseconds: jump)
                try await nodes.cluster.waitUntilClockIsMeasured(of: 2)
                // Whatever takes a timestamp leaves the clock ahead after it is corrected.
                _ = try await nodes[2].perform { $0.services.messages.clock.next() }
                let error = await #expect(throws: CQLError.self) { try await nodes.query("TRUNCATE k.t", at: 2) }
                #expect(String(describing: error).contains("minutes ahead"))
                #expect(try await nodes.count(.one) == all)
            }
            try await nodes.restart(2)
            try await nodes.query("TRUNCATE k.t", at: 2)
            #expect(try await nodes.count(.all) == 0)
        }
    }

    @Test func aNodeThatJoinedWithoutDataAfterATruncationLeadsCounters() throws {
        try OperatedCluster.run(["a", "a", "a"], running: 2, replication: "3", settings: ["auto_bootstrap": "false"]) {
            nodes in
            try await nodes.query("CREATE TABLE k.c (id int PRIMARY KEY, n counter)", "TRUNCATE k.c")
            try await nodes[2].start()
            try await nodes.cluster.waitUntilMembersAgree()
            try await nodes.query("UPDATE k.c SET n = n + 1 WHERE id = 1", at: 2, .all)
            #expect(try await nodes.count("k.c", .one) == 1)
        }
    }
}
