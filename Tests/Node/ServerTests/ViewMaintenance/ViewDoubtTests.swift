import CQL
import DataModel
import Driver
import Environment
import Glibc
import NodeCore
import NodeRuntime
import Primitives
import SimulatedHost
import Simulation
import Testing
import Views

@testable import Storage
@testable import Tables

/// Checks cover what is in doubt, and nothing else.
@Suite struct ViewDoubtTests {
    @Test(arguments: [3, 5], ["true", "false"]) func anOutageCostsOnlyTheRowsThatWereWritten(
        nodeCount: Int, hints: String
    ) throws {
        try OperatedCluster.run(
            Array(repeating: "a", count: nodeCount), replication: "3", settings: ["hinted_handoff_enabled": hints],
            shardCount: 2
        ) { nodes in
            try await nodes.createView()
            try await nodes.spread(60, offset: 500, .all)
            try await nodes.waitUntilViewsAreIdle()
            // Only a scan would find these rows.
            try await nodes.setViewUpdates(false, on: Array(0..<nodeCount))
            for id in 100..<140 { try await nodes.query("INSERT INTO k.t (id, v) VALUES (\(id), \(id))", at: 0, .all) }
            try await nodes.setViewUpdates(true, on: Array(0..<nodeCount))
            try await nodes.letTimePass(.seconds(5))
            try await nodes.kill(2)
            try await nodes.spread(30)
            for id in 30..<40 { try await nodes.query("DELETE FROM k.t WHERE id = \(id)", at: 0, .quorum) }
            try await nodes.letTimePass(.seconds(20))
            #expect(try await nodes.viewStatus().failure == "\(nodes[2].address.hostText):7000 is down")
            // The suspects survive a crash of the node that has them.
            nodes[0].crash()
            try await nodes.restart(0, 2)
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.viewStatus().lagNanoseconds == 0)
            #expect(try await nodes.checkView() == 40)
            try await nodes.expectViewMatches(rowCount: 90)
        }
    }

    /// Each of two writes misses another replica, so that only one replica derives the right view row.
    private func runWithCrossedWrites(_ check: @escaping @Sendable ([String]) -> Void) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.createView()
            try await nodes.letTimePass(.seconds(5))
            for down in [1, 2] {
                if down == 1 { try await nodes.kill(1) }
                try await nodes.query("UPDATE k.t SET v = \(down) WHERE id = 1", at: 0, .quorum)
                if down == 1 { nodes[2].kill() }
                try await nodes.restart(down)
            }
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.kill(0)
            check(try await nodes.cluster.execute("SELECT v FROM k.by_v", at: 1, .quorum))
        }
    }

    @Test func withoutLagAQuorumHasTheWrites() throws { try runWithCrossedWrites { #expect($0 == ["2"]) } }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfSuspectsIsFound() throws {
        InjectedBug.active = .forgetSuspectRow
        defer { InjectedBug.active = nil }
        try runWithCrossedWrites { #expect($0.count == 2) }
    }
    #endif

    @Test func aRangeWaitsOnlyForItsReplicasAndIsNotRepeatedAfterACrash() throws {
        try OperatedCluster.run(["a", "a", "a", "a"], replication: "1") { nodes in
            try await nodes.createView()
            // Such a view row has the token of its base row.
            try await nodes.spread(100, offset: 0)
            try await nodes.letTimePass(.seconds(5))
            try await nodes.loseRows(of: "by_v", on: [0, 1, 2, 3])
            try await nodes.kill(3)
            let base = try nodes.tableID(named: "t")
            try await nodes[0].perform { $0.services.views.noteImport(into: base) }
            try await nodes.letTimePass(.seconds(20))
            let status = try await nodes.viewStatus()
            #expect((50..<100).contains(status.fixedRowCount) && status.lagNanoseconds > 0)
            try await nodes.loseRows(of: "by_v", on: [0, 1, 2])
            nodes[0].crash()
            try await nodes.restart(0, 3)
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.count("k.by_v", .one) == 100 - status.fixedRowCount)
        }
    }

    @Test(arguments: [false, true]) func aLargeDeletionReachesTheViewAfterAFailure(isMissed: Bool) throws {
        try OperatedCluster.run(["a", "a"], replication: isMissed ? "2" : "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.wide (p int, id int, v int, PRIMARY KEY (p, id))",
                "CREATE MATERIALIZED VIEW k.by_id AS SELECT * FROM k.wide WHERE p IS NOT NULL AND id IS NOT NULL PRIMARY KEY (id, p)"
            )
            try await nodes.query(
                "UPDATE k.wide SET v = 1 WHERE p = 1 AND id IN (\((0..<1_500).map(String.init).joined(separator: ", ")))",
                at: 0, .all)
            try await nodes.letTimePass(.seconds(10))
            if isMissed { try await nodes.kill(1) } else { nodes.cluster.delay(from: 0, to: 1, milliseconds: 400) }
            try await nodes.query("DELETE FROM k.wide WHERE p = 1 AND id >= 10")
            for node in nodes.cluster.nodes where node.isUp { node.crash() }
            nodes.cluster.delay(from: 0, to: 1, milliseconds: 1)
            try await nodes.restart(0, 1)
            try await nodes.letTimePass(.seconds(1))
            try await nodes.waitUntilViewsAreIdle()
            for index in 0..<2 { #expect(try await nodes.count("k.by_id", at: index, .one) == 10) }
        }
    }

    @Test func trimmingAPartitionThatGrowsPutsNothingInDoubt() throws {
        try OperatedCluster.run(["a", "a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.wide (p int, id int, v int, PRIMARY KEY (p, id))",
                "CREATE MATERIALIZED VIEW k.by_id AS SELECT * FROM k.wide WHERE p IS NOT NULL AND id IS NOT NULL PRIMARY KEY (id, p)",
                "UPDATE k.wide SET v = 1 WHERE p = 1 AND id IN (\((0..<2_500).map(String.init).joined(separator: ", ")))"
            )
            try await nodes.waitUntilViewsAreIdle()
            nodes.cluster.delay(from: 0, to: 1, milliseconds: 400)
            try await nodes.query(
                "DELETE FROM k.wide WHERE p = 1 AND id < 2500", "UPDATE k.wide SET v = 1 WHERE p = 1 AND id = 5000")
            for index in 0..<2 { #expect(try await nodes.viewStatus(at: index).checkState == "idle") }
            try await nodes.waitUntilViewUpdatesAreDelivered()
            #expect(try await nodes.count("k.by_id", .one) == 1)
        }
    }

    @Test func theSuspectsOfADroppedViewAreRemoved() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.createView()
            try await nodes.kill(2)
            try await nodes.spread()
            try await nodes.query("DROP MATERIALIZED VIEW k.by_v")
            try await nodes.cluster.waitUntil("no suspect is left", within: 30) {
                try await nodes.cluster.execute("SELECT count(*) FROM system.view_suspects") == ["0"]
            }
        }
    }

    @Test func aJoiningNodeDeletesNoValuesOfReturningRows() throws {
        try OperatedCluster.run(["a", "a", "a"], running: 2, replication: "3") { nodes in
            try await nodes.query(
                "CREATE TABLE k.b (id int PRIMARY KEY, v int, x int) WITH gc_grace_seconds = 5",
                "CREATE MATERIALIZED VIEW k.w AS SELECT * FROM k.b WHERE id IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, id)"
            )
            for id in 0..<60 {
                try await nodes.query(
                    "INSERT INTO k.b (id, v, x) VALUES (\(id), 1, 7)", "UPDATE k.b SET v = 2 WHERE id = \(id)", at: 0,
                    .quorum)
            }
            try await nodes.letTimePass(.seconds(10))
            try await nodes.throttle(to: 10)
            let host = nodes.cluster.clients.host
            host.background.run("join", on: host.loops[0]) { try? await nodes[2].start() }
            try await nodes.letTimePass(.seconds(5))
            try #require(!nodes[2].isUp)
            for id in 0..<60 { try await nodes.query("UPDATE k.b SET v = 1 WHERE id = \(id)", at: 0, .quorum) }
            #expect(
                try await nodes.cluster.execute("SELECT x FROM k.w", at: 0, .quorum) == Array(repeating: "7", count: 60)
            )
        }
    }

    @Test func aHealingNodeGetsItsViewRowsFromTheOthers() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.createView()
            try await nodes.spread(10, offset: 500, .all)
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.throttle(to: 1)
            let paths = try await nodes[2].perform { [id = try nodes.tableID(named: "t")] node in
                try await node.engine.flush()
                return node.engine.shards[0].table(id)?.sstables.map(\.table.path) ?? []
            }
            await nodes[2].stop()
            for path in paths { nodes[2].machine.disk.deleteFile(path) }
            try await nodes.restart(2)
            try await nodes.letTimePass(.seconds(5))
            try await nodes.spread(10)
            try await nodes.letTimePass(.seconds(2))
            try #require(try nodes.isIncomplete(2))
            #expect(try await nodes.lines("id, v", of: "by_v", at: 2, .one) == nodes.lines("id, v", of: "t", .quorum))
        }
    }

}
