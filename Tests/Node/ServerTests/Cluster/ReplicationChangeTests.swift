import AdminProtocol
import AntiEntropy
import Cluster
import DataModel
import Environment
import RingChanges
import SimulatedHost
import Simulation
import Storage
import Testing

@testable import NodeCore

/// ALTER KEYSPACE streams the data itself.
@Suite struct ReplicationChangeTests {
    private let all = OperatedCluster.rowCount

    @Test func aHigherReplicationFactorNeedsNoRepair() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1") { nodes in
            try await nodes.fill(.one)
            try await nodes.alter("3")
            #expect(try await nodes.count(.quorum) == all)
            try await nodes.settle()
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 2, .one) == all)
        }
    }

    @Test func aLowerReplicationFactorKeepsWhatTheRemainingReplicaHadMissed() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.kill(2)
            try await nodes.fill(.quorum)
            try await nodes.restart(2)
            try await nodes.alter("1")
            try await nodes.settle()
            try await nodes.letCleanupRun()
            #expect(try await nodes.count(.quorum) == all)
        }
    }

    @Test func aDatacenterIsAddedByOneStatementAndRebuildWaitsItsTurn() throws {
        try OperatedCluster.run(["east", "west", "west"], replication: "'east': 1") { nodes in
            try await nodes.fill(.one)
            try await nodes.letCleanupRun()
            try await nodes.alter("'east': 1, 'west': 2")
            #expect(try await nodes.count(at: 1, .localQuorum) == all)
            try await nodes.ring(at: 1) { try await $0.rebuild(from: "east", keyspaces: nil) }
            try await nodes.letCleanupRun()
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 2, .localOne) == all)
        }
    }

    @Test func aDeadDatacenterIsRemoved() throws {
        try OperatedCluster.run(["east", "east", "west"], replication: "'east': 2, 'west': 1") { nodes in
            try await nodes.fill(.all)
            try await nodes.kill(2)
            try await nodes.alter("'east': 2")
            try await nodes.settle()
            #expect(try await nodes.count(.all) == all)
        }
    }

    @Test func aChangeThatNeedsADeadNodeSaysSoAndGoesOnAfterItsReplacement() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], running: 3, replication: "2") { nodes in
            try await nodes.fill(.all)
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            try await nodes.alter("3")
            let report = try #require(try await nodes.ring(at: 1) { await $0.reports }.first)
            #expect(
                report.isQueued && report.waitReason.contains("\(dead)")
                    && report.waitReason.contains("forceringchange"))
            try await nodes.replace(2, by: 3)
            try await nodes.settle()
            try await nodes.kill(0, 1)
            #expect(try await nodes.count(at: 3, .one) == all)
        }
    }

    @Test func aQueuedChangeIsTakenBackByAnotherStatement() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "2") { nodes in
            try await nodes.kill(2)
            try await nodes.alter("3")
            #expect(nodes[0].running?.isRingChanging == true)
            try await nodes.alter("2")
            #expect(nodes[0].running?.isRingChanging == false)
        }
    }

    /// Lowers the replication factor, deletes all rows and purges the tombstones, before any cleanup has run.
    private static func leaveStaleRows(_ nodes: OperatedCluster, factor: Int) async throws {
        try await nodes.fill(.all)
        try await nodes.alter("\(factor)")
        try await nodes.settle()
        try await deleteAndPurge(nodes)
    }

    private static func deleteAndPurge(_ nodes: OperatedCluster) async throws {
        try await nodes.query("ALTER TABLE k.t WITH gc_grace_seconds = 0 AND tombstone_gc = {'mode': 'timeout'}")
        for id in 0..<OperatedCluster.rowCount {
            try await nodes.query("DELETE FROM k.t WHERE id = \(id)", at: 0, .all)
        }
        try await nodes.letTimePass(.seconds(2))
        for node in nodes.cluster.nodes {
            try await node.perform { node in
                let table = try #require(node.services.metadata.current?.schema.keyspace("k")?.tables["t"])
                try await node.services.engine.flush()
                try await node.services.engine.compact(table: table.id)
            }
        }
    }

    @Test func rowsOfAnEarlierOwnershipDoNotComeBack() throws {
        try OperatedCluster.run(["a", "a"], replication: "2") { nodes in
            try await Self.leaveStaleRows(nodes, factor: 1)
            try await nodes.alter("2")
            try await nodes.settle()
            #expect(try await nodes.count(.all) == 0)
        }
    }

    @Test func norDoThoseOfANodeThatWasDownWhenTheChangeBegan() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "4") { nodes in
            try await Self.leaveStaleRows(nodes, factor: 3)
            try await nodes.kill(3)
            _ = try await nodes.ring(at: 2) { try await $0.decommission(isForced: false) }
            try await nodes.restart(3)
            try await nodes.settle()
            #expect(try await nodes.count(.all) == 0)
        }
    }

    @Test(arguments: [false, true]) func norDoThoseOfANodeThatWasDownThroughoutAForcedChange(startsFirst: Bool) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await Self.leaveStaleRows(nodes, factor: 2)
            try await nodes.kill(2)
            try await nodes.alter("3")
            try await nodes.forceBlockedChange()
            try await nodes.settle()
            try await nodes.query("INSERT INTO k.t (id, v) VALUES (-1, 1)", at: 0, .quorum)
            if startsFirst { try await nodes.kill(0, 1) }
            try await nodes.restart(2)
            if startsFirst { try await nodes.restart(0, 1) }
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(.all) == 1)
        }
    }

    @Test func aNodeThatCannotDeleteThemAcceptsNoClientsAndSaysWhy() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await Self.leaveStaleRows(nodes, factor: 2)
            await nodes[2].stop()
            try await nodes.cluster.waitUntilSeenDown([2])
            try await nodes.alter("3")
            try await nodes.forceBlockedChange()
            try await nodes.settle()
            let disk = nodes[2].machine.disk
            disk.faults.failingPathPart = "manifest.copy.tmp"
            disk.faults.failureProbability = 1
            let host = nodes.cluster.clients.host
            let start = LoopWork<Void, any Error>("start", on: host.loops[0], of: host) { try await nodes[2].restart() }
            try await nodes.letTimePass(.seconds(20))
            try #require(!nodes[2].isUp)
            let admin = AdminClient("127.0.0.1", port: 7_199, host: nodes[2].machine.host)
            let ready = await #expect(throws: AdminClientError.self) {
                try await admin.get("/ready", as: Readiness.self)
            }
            let enable = await #expect(throws: AdminClientError.self) { try await admin.post("/binary/enable") }
            let disable = await #expect(throws: AdminClientError.self) { try await admin.post("/binary/disable") }
            let drain = await #expect(throws: AdminClientError.self) { try await admin.post("/drain") }
            for refusal in [ready, enable, disable, drain].map({ String(describing: $0) }) {
                #expect(refusal.contains("stale rows") && refusal.contains("after this failure"), "\(refusal)")
            }
            disk.faults.failureProbability = 0
            try await start.value()
            try await nodes.cluster.waitUntilHealed()
            #expect(try await nodes.count(.all) == 0)
        }
    }

    @Test func norDoTheyBeforeFormatsFive() throws {
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", formats: .indexes) { nodes in
            try await nodes.fill(.one)
            try await nodes[1].start()
            try await Self.deleteAndPurge(nodes)
            #expect(try await nodes[1].perform { try await $0.decommission() })
            #expect(try await nodes.count(.one) == 0)
        }
    }

    @Test func rangesThatWereNeverStreamedAreNotCleanedUp() throws {
        let settings = ["auto_bootstrap": "false"]
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", settings: settings) { nodes in
            try await nodes.fill(.one)
            try await nodes[1].start()
            try await nodes.kill(1)
            try await nodes.letCleanupRun()
            await #expect(throws: RingFailure.retainsRanges(keyspaces: ["k"])) {
                try await nodes.ring { try await $0.cleanup(nil) }
            }
            await #expect(throws: RingChangeRefused.retainsUnstreamed(keyspaces: ["k"])) {
                try await nodes.ring { try await $0.decommission(isForced: false) }
            }
            try await nodes.restart(1)
            for _ in 0..<2 { try await nodes.ring(at: 1) { try await $0.rebuild(from: nil, keyspaces: nil) } }
            try await nodes.ring { try await $0.cleanup(nil) }
            #expect(try await nodes.count(.one) == all)
        }
    }

    @Test func undoingAJoinWithoutStreamingBringsNoDeletedRowBack() throws {
        let settings = ["auto_bootstrap": "false"]
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", settings: settings) { nodes in
            try await nodes.fill(.one)
            try await nodes[1].start()
            try await Self.deleteAndPurge(nodes)
            #expect(try await nodes[1].perform { try await $0.decommission() })
            #expect(try await nodes.count(.one) == 0)
        }
    }

    @Test func aJoinWithoutStreamingCanBeUndone() throws {
        let settings = ["auto_bootstrap": "false"]
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", settings: settings) { nodes in
            try await nodes.fill(.one)
            try await nodes[1].start()
            try await nodes.letCleanupRun()
            #expect(try await nodes[1].perform { try await $0.decommission(isForced: true) })
            #expect(try await nodes.count(.one) == all)
        }
    }
}
