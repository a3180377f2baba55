import AntiEntropy
import Backup
import DataModel
import RingChanges
import Simulation
import Testing

@testable import Views

@Suite struct ViewBuildTests {
    private let slow = ["view_build_throughput": "2KiB/s"]
    private let built = "SELECT view_name FROM system.built_views WHERE keyspace_name = 'k' AND view_name > 'a'"
    private let statuses = "SELECT status FROM system_distributed.view_build_status"

    @Test(arguments: [0, 300]) func aSmallTableIsBuiltAtOnceAndADropRemovesItsStatus(count: Int) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "2", shardCount: 2) { nodes in
            try await nodes.spread(count)
            for _ in 0..<2 {
                try await nodes.createView(awaitsBuild: false)
                try await nodes.cluster.waitUntil("all nodes report success", within: 1) {
                    try await nodes.cluster.execute(statuses) == ["'SUCCESS'", "'SUCCESS'", "'SUCCESS'"]
                }
                #expect(try await nodes.cluster.execute(built) == ["'by_v'"])
                #expect(try await nodes.checkView() == 0)
                try await nodes.expectViewMatches(rowCount: count)
                try await nodes.query("DROP MATERIALIZED VIEW k.by_v")
                #expect(try await nodes.cluster.execute(built) == [])
                try await nodes.cluster.waitUntil("the status rows are deleted", within: 2) {
                    try await nodes.cluster.execute(statuses) == []
                }
            }
        }
    }

    @Test func aThrottledBuildResumesWithinAPartitionAfterAPowerLoss() throws {
        try OperatedCluster.run(["a"], replication: "1", settings: slow) { nodes in
            try await nodes.query("CREATE TABLE k.wide (p int, id int, PRIMARY KEY (p, id))")
            for id in 0..<600 { try await nodes.query("INSERT INTO k.wide (p, id) VALUES (1, \(id))") }
            try await nodes.query(
                "CREATE MATERIALIZED VIEW k.by_id AS SELECT * FROM k.wide WHERE p IS NOT NULL AND id IS NOT NULL "
                    + "PRIMARY KEY (id, p)")
            // Until the throttled build has saved its first page.
            try await nodes.letTimePass(.seconds(25))
            #expect(try await nodes.cluster.execute(built) == [])
            #expect(try await nodes.cluster.execute(statuses, .one) == ["'STARTED'"])
            let progress = "SELECT keys_built FROM system.view_builds_in_progress"
            #expect(try await nodes.cluster.execute(progress) == ["256"])
            nodes[0].crash()
            try await nodes.restart(0)
            #expect(try await nodes.cluster.execute(progress) == ["256"])
            try await nodes.waitUntilViewsAreBuilt()
            #expect(try await nodes.cluster.execute(progress) == [])
            #expect(try await nodes.viewStatus().build.rowCount == 600)
            #expect(try await nodes.count("k.by_id", .one) == 600)
        }
    }

    @Test func aViewIsCompleteOnceItCountsAsBuiltAlthoughANodeJoinedMeanwhile() throws {
        try OperatedCluster.run(["a", "a"], running: 1, replication: "1", settings: slow) { nodes in
            try await nodes.spread(600)
            try await nodes.createView(awaitsBuild: false)
            try await nodes[1].start()
            try await nodes.cluster.waitUntil("the view counts as built", within: 120) {
                try await nodes.viewStatus().build.isBuilt
            }
            #expect(try await nodes.viewStatus().checkedAtMicroseconds != nil)
            try await nodes.expectViewMatches(rowCount: 600)
        }
    }

    @Test func aViewIsCompleteOnceItCountsAsBuiltAlthoughTheLastBuildingNodeLeft() throws {
        try OperatedCluster.run(["a", "a"], replication: "1", settings: ["view_check_throughput": "64KiB/s"]) { nodes in
            let setting = [("name", "view_build_throughput"), ("value", "1KiB/s")]
            try await nodes[1].command(.post, "/settings", setting, from: nodes.cluster.clients)
            try await nodes.query("CREATE TABLE k.wide (p int, id int, PRIMARY KEY (p, id))")
            let ids = (0..<300).map(String.init)
            for key in 0..<6 {
                let inserts = ids.map { "INSERT INTO k.wide (p, id) VALUES (\(key), \($0));" }.joined()
                try await nodes.query("BEGIN UNLOGGED BATCH \(inserts) APPLY BATCH")
            }
            try await nodes.query(
                "CREATE MATERIALIZED VIEW k.by_id AS SELECT * FROM k.wide WHERE p IS NOT NULL AND id IS NOT NULL "
                    + "PRIMARY KEY (id, p)")
            try await nodes.cluster.waitUntil("the first node has built its part", within: 5) {
                try await nodes.viewStatus().build.isBuilt
            }
            _ = try await nodes.ring(at: 1) { try await $0.end(of: try await $0.decommission(isForced: true)) }
            try await nodes.letTimePass(.seconds(1))
            try #require(try await nodes.count("k.by_id", .one) < 1_800)
            #expect(try await nodes.cluster.execute(built) == [])
            try await nodes.cluster.waitUntil("the view counts as built", within: 300) {
                try await nodes.cluster.execute(built) == ["'by_id'"]
            }
            #expect(try await nodes.count("k.by_id", .one) == 1_800)
        }
    }

    @Test(arguments: [65_535, 65_536]) func rowsWithOversizedKeysAreLoggedOnce(byteCount: Int) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            let (value, isOversized) = (String(repeating: "x", count: byteCount), byteCount > 65_535)
            try await nodes.query("DROP TABLE k.t", "CREATE TABLE k.t (id int PRIMARY KEY, v text)")
            for id in 0..<2 { try await nodes.query("INSERT INTO k.t (id, v) VALUES (\(id), '\(value)')") }
            try await nodes.query("INSERT INTO k.t (id) VALUES (2)")
            try await nodes.createView()
            #expect(try await nodes.checkView() == 0)
            #expect(try await nodes.count("k.by_v", .one) == (isOversized ? 0 : 2))
            #expect(nodes[0].logLines.count { $0.contains("too long for its primary key") } == (isOversized ? 1 : 0))
        }
    }

    @Test func aBuildWaitsForAViewReplicaThatIsDown() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "1") { nodes in
            try await nodes.spread(60)
            try await nodes.kill(2)
            try await nodes.createView(awaitsBuild: false)
            try await nodes.letTimePass(.seconds(10))
            #expect(try await nodes.cluster.execute(built) == [])
            try await nodes.restart(2)
            try await nodes.waitUntilViewsAreBuilt()
            #expect(try await nodes.cluster.execute(built) == ["'by_v'"])
            try await nodes.expectViewMatches(rowCount: 60)
        }
    }

    @Test func aRestoredViewIsBuilt() throws {
        try RestoringCluster.run(3) { test in
            try await test.nodes.query(
                "CREATE MATERIALIZED VIEW k.by_c AS SELECT id, c, v FROM k.t WHERE id IS NOT NULL AND c IS NOT NULL "
                    + "PRIMARY KEY (c, id)")
            try await test.backUp()
            try await test.nodes.query("DROP KEYSPACE k")
            try #require(try await test.restore(.cluster).failure == nil)
            try await test.nodes.waitUntilViewsAreBuilt()
            #expect(try await test.nodes.cluster.execute(built) == ["'by_c'"])
            #expect(try await test.nodes.count("k.by_c", .quorum) == 45)
        }
    }

    @Test func rowsThatAStaleReplicaHasBuiltAreRemoved() throws {
        try OperatedCluster.run(["a", "a", "a"], replication: "3") { nodes in
            try await nodes.spread(offset: 500, .all)
            try await nodes.kill(2)
            try await nodes.spread()
            try await nodes.restart(2)
            try await nodes.createView()
            try await nodes.expectViewMatches()
        }
    }
}
