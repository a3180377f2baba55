import Cluster
import DataModel
import Environment
import Glibc
import NodeCore
import Primitives
import RingChanges
import SimulatedHost
import Simulation
import Testing

@testable import Views

@Suite struct ViewCheckTests {
    private let all = OperatedCluster.rowCount

    /// Three running nodes with an empty view.
    private func run(
        replication: String = "3", settings: [String: String] = [:],
        _ body: @escaping @Sendable (OperatedCluster) async throws -> Void
    ) throws {
        try OperatedCluster.run(
            ["a", "a", "a", "a"], running: 3, replication: replication, settings: settings, shardCount: 2
        ) { nodes in
            try await nodes.createView()
            try await body(nodes)
        }
    }

    @Test(arguments: ["1", "2", "3", "5"]) func lostUpdatesAreFixed(replication: String) throws {
        try run(replication: replication) { nodes in
            try await nodes.spread(offset: 500)
            try await nodes.waitUntilViewUpdatesAreDelivered()
            try await nodes.setViewUpdates(false, on: [0, 1, 2])
            try await nodes.spread(10)
            #expect(try await nodes.checkView() == 20)
            try await nodes.expectViewMatches()
            #expect(try await nodes.checkView() == 0)
            #expect(try await nodes.cluster.execute("SELECT fixed_rows FROM system_views.materialized_views") == ["20"])
        }
    }

    @Test func aKeyThatReturnsAtOneTimestampReachesTheView() throws {
        try run { nodes in
            try await nodes.waitUntilViewsAreIdle()
            for (value, ttl) in [(1, 1_000), (2, 2_000), (1, 3_000)] {
                try await nodes.query("UPDATE k.t USING TIMESTAMP 5 AND TTL \(ttl) SET v = \(value) WHERE id = 1")
            }
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.expectViewMatches(rowCount: 1)
        }
    }

    @Test func baseReplicasThatDifferAreRepairedAlthoughTheirPartnersMirrorThem() throws {
        try run { nodes in
            try await nodes.spread(all, .all)
            for table in ["t", "by_v"] { try await nodes.loseRows(of: table, on: [1, 2]) }
            #expect(try await nodes.checkView() == all)
            try await nodes.expectViewMatches()
            #expect(try await nodes.count(at: 2, .one) == all)
        }
    }

    @Test func aWriteThatArrivesAfterItsViewRowWasRemovedAppearsAgain() throws {
        try run { nodes in
            let write = "INSERT INTO k.t (id, v) VALUES (1, 2) USING TIMESTAMP 100"
            try await nodes.query(write, at: 0, .all)
            try await nodes.loseRows(of: "t", on: [0, 1, 2])
            #expect(try await nodes.checkView() == 1)
            try await nodes.expectViewMatches(rowCount: 0)
            try await nodes.query(write, at: 0, .all)
            try await nodes.waitUntilViewsAreChecked(since: nodes.nowMicroseconds)
            try await nodes.expectViewMatches(rowCount: 1)
        }
    }

    @Test(arguments: [
        ("v, id", "v = 1, x = 7", "v = 2, x = 7", "v = 1", ["7"]),
        ("id", "s = s + {1}", "s = s + {1}", "s = null", []),
    ])
    func aNewWriteCountsLongAfterAnOverride(
        key: String, lost: String, restored: String, new: String, expected: [String]
    ) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.lost (id int PRIMARY KEY, v int, x int, s set<int>)",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT id, v, x FROM k.lost WHERE id IS NOT NULL "
                    + "AND v IS NOT NULL PRIMARY KEY (\(key))",
                "UPDATE k.lost USING TIMESTAMP 10 SET \(lost) WHERE id = 1")
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.loseRows(of: "lost", on: [0])
            #expect(try await nodes.checkView() == 1)
            try await nodes.query("UPDATE k.lost USING TIMESTAMP 10 SET \(restored) WHERE id = 1")
            // Between two of the checks that follow an override.
            try await nodes.letTimePass(.seconds(120))
            try await nodes.query("UPDATE k.lost SET \(new) WHERE id = 1")
            try await nodes.letTimePass(.seconds(10))
            #expect(try await nodes.cluster.execute("SELECT x FROM k.by_v") == expected)
        }
    }

    @Test(arguments: ["power", "removal", "healing", "period"])
    func aCheckStartsByItself(cause: String) throws {
        try run(settings: ["continuous_repair_window": "1m", "commitlog_sync": "periodic"]) { nodes in
            try await nodes.spread(all, .all)
            try await nodes.loseRows(of: "by_v", on: [0, 1, 2])
            // No check starts without a cause.
            try await nodes.letTimePass(.seconds(70))
            #expect(try await nodes.count("k.by_v", .all) == 0)
            let start = nodes.nowMicroseconds
            switch cause {
            case "power":
                nodes[2].crash()
                try await nodes.restart(2)
            case "removal":
                _ = try await nodes.ring(at: 2) { try await $0.end(of: try await $0.decommission(isForced: true)) }
                await nodes[2].stop()
            case "healing": try await nodes.loseFiles(of: 1)
            default:
                let setting = [("name", "continuous_repair"), ("value", "true")]
                for index in 0..<3 {
                    try await nodes[index].command(.post, "/settings", setting, from: nodes.cluster.clients)
                }
            }
            try await nodes.waitUntilViewsAreChecked(since: start)
            try await nodes.expectViewMatches()
        }
    }

    @Test func aHintThatArrivesAfterACheckLeavesNoDeletedRowInTheView() throws {
        let settings = ["hinted_handoff_enabled": "true", "max_hint_window": "30s"]
        try OperatedCluster.run(["a", "a"], replication: "1", settings: settings) { nodes in
            try await nodes.createView()
            try await nodes[0].command(.post, "/hints/pause", from: nodes.cluster.clients)
            try await nodes.kill(1)
            // Writes to the base partitions of the node that is down fail.
            for id in 0..<40 { try? await nodes.query("INSERT INTO k.t (id, v) VALUES (\(id), \(id + 100))") }
            // The hint window closes.
            try await nodes.letTimePass(.seconds(60))
            for id in 0..<40 { try? await nodes.query("DELETE FROM k.t WHERE id = \(id)") }
            let restart = nodes.nowMicroseconds
            try await nodes.restart(1)
            try await nodes.waitUntilViewsAreChecked(since: restart)
            try await nodes[0].command(.post, "/hints/resume", from: nodes.cluster.clients)
            try await nodes.cluster.waitUntilNoHintsAreLeft()
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.viewStatus().fixedRowCount > 0)
            try await nodes.expectViewMatches(rowCount: 0)
        }
    }

    @Test func aCheckNamesTheLimitThatAValueExceedsWithItsViewKey() throws {
        try OperatedCluster.run(["a"], replication: "1", settings: ["commitlog_segment_size": "1MiB"]) { nodes in
            try await nodes.query("DROP TABLE k.t", "CREATE TABLE k.t (id int PRIMARY KEY, v text, x text)")
            for (column, count) in [("v", 60_000), ("x", 500_000)] {
                try await nodes.query(
                    "UPDATE k.t SET \(column) = '\(String(repeating: "x", count: count))' WHERE id = 1")
            }
            try await nodes.createView(awaitsBuild: false)
            try await nodes.cluster.waitUntil("the build has read the row", within: 30) {
                try await nodes.viewStatus().build.share == 1
            }
            let failure = await #expect(throws: ViewFailure.self) { try await nodes.checkView() }
            #expect(String(describing: failure).contains("commitlog_segment_size"))
        }
    }

    @Test func aCheckNamesTheReplicaThatIsDownAndIsRepeatedOnceThatIsDeclaredLost() throws {
        try run { nodes in
            try await nodes.spread(all, .all)
            try await nodes.loseRows(of: "by_v", on: [0, 1])
            let dead = try nodes.id(2)
            try await nodes.kill(2)
            let failure = await #expect(throws: AdminRequestFailure.self) {
                try await nodes[0].command(.work, "/views/check", from: nodes.cluster.clients)
            }
            #expect(String(describing: failure).contains("The check of k.by_v is incomplete"))
            #expect(String(describing: failure).contains("\(nodes[2].address.hostText):7000 is down"))
            try await nodes[0].perform { node in
                _ = try await node.services.metadata.change(timeout: .seconds(10)) { before in
                    var after = before
                    after.lostNodes = [dead]
                    return after
                }
            }
            try await nodes.waitUntilViewsAreChecked(since: nodes.nowMicroseconds)
            try await nodes.expectViewMatches()
            #expect(try await nodes.viewStatus(at: 1).failure == nil)
        }
    }

    @Test func aThrottledCheckCompletesUnderConstantWrites() throws {
        try run(replication: "2", settings: ["view_check_throughput": "8KiB/s"]) { nodes in
            try await nodes.spread(60)
            try await nodes.loseRows(of: "by_v", on: [1])
            try await nodes[0].command(.post, "/views/check", [("wait", "false")], from: nodes.cluster.clients)
            var seconds = 0
            while try await nodes.viewStatus().checkedAtMicroseconds == nil, seconds < 200 {
                try await nodes.spread(10, offset: seconds % 3)
                try await nodes.letTimePass(.seconds(1))
                seconds += 1
            }
            #expect((10..<200).contains(seconds))
            try await nodes.expectViewMatches(rowCount: 60)
        }
    }

    @Test(arguments: [0, 5, 15, 40]) func fixesDoNotUndoATruncation(delayMilliseconds: Int) throws {
        try run { nodes in
            try await nodes.spread(200, .all)
            try await nodes.loseRows(of: "by_v", on: [0, 1, 2])
            try await nodes[1].command(.post, "/views/check", [("wait", "false")], from: nodes.cluster.clients)
            try await nodes.cluster.clients.sleep(for: .milliseconds(delayMilliseconds))
            try await nodes.query("TRUNCATE k.t")
            try await nodes.expectViewMatches(rowCount: 0)
            #expect(try await nodes.viewStatus().checkReason == "a table was truncated")
        }
    }

    #if PLANTS
    @Test(.enabled(if: getenv("MARTLET_PLANT_TESTS") != nil)) func everyPlantedBugOfViewUpdatesIsFoundAndFixed() throws
    {
        InjectedBug.active = .loseViewUpdate
        defer { InjectedBug.active = nil }
        try run(settings: ["continuous_repair": "true", "continuous_repair_window": "1m"]) { nodes in
            try await nodes.spread(all, .all)
            let missing = all - (try await nodes.count("k.by_v", .all))
            #expect(missing > 0)
            try await nodes.waitUntilViewsAreChecked(since: nodes.nowMicroseconds, within: 70)
            try await nodes.expectViewMatches()
            #expect(try await nodes.viewStatus().fixedRowCount == missing)
        }
    }
    #endif

    @Test func aCheckCoversOnlyDoubtsFromBeforeItBegan() {
        var doubts = RangeDoubts()
        doubts.add(CheckPass.both, TokenRanges([Token(0)...Token(99)]), at: 1)
        doubts.add([.base], TokenRanges([Token(10)...Token(19)]), at: 2)
        doubts.clear(.base, Token(0)...Token(49), through: 1)
        #expect(doubts.tokens(.base).runs == [Token(10)...Token(19), Token(50)...Token(99)])
        #expect(doubts.tokens(.view).runs == [Token(0)...Token(99)])
    }

    @Test func aPurgedValueDoesNotStayInARowThatWasHiddenLate() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.late (id int PRIMARY KEY, v int, x int) WITH gc_grace_seconds = 60",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.late WHERE id IS NOT NULL AND v IS NOT NULL "
                    + "PRIMARY KEY (v, id)")
            let first = "INSERT INTO k.late (id, v, x) VALUES (1, 1, 7) USING TIMESTAMP 1"
            try await nodes.query(first, "UPDATE k.late SET v = 2, x = null WHERE id = 1")
            // The row is hidden late in the grace period, which then ends.
            try await nodes.letTimePass(.seconds(50))
            try await nodes.query(first)
            try await nodes.letTimePass(.seconds(15))
            for path in ["/flush", "/compact"] {
                try await nodes[0].command(.work, path, [("keyspace", "k")], from: nodes.cluster.clients)
            }
            try await nodes.query("UPDATE k.late SET v = 1 WHERE id = 1")
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.cluster.execute("SELECT x FROM k.by_v") == ["null"])
        }
    }

    @Test func aValueThatOutlastedARowDeletionDoesNotReturn() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.late (id int PRIMARY KEY, v int, x int) WITH gc_grace_seconds = 10",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.late WHERE id IS NOT NULL AND v IS NOT NULL "
                    + "PRIMARY KEY (v, id) WITH gc_grace_seconds = 10",
                "INSERT INTO k.late (id, v) VALUES (1, 1) USING TIMESTAMP 10",
                "UPDATE k.late USING TIMESTAMP 30 SET x = 7 WHERE id = 1",
                "DELETE FROM k.late USING TIMESTAMP 20 WHERE id = 1", "DELETE FROM k.late WHERE id = 1")
            // The grace period passes.
            try await nodes.letTimePass(.seconds(30))
            for path in ["/flush", "/compact"] {
                try await nodes[0].command(.work, path, [("keyspace", "k")], from: nodes.cluster.clients)
            }
            try await nodes.query("UPDATE k.late SET v = 1 WHERE id = 1")
            #expect(try await nodes.cluster.execute("SELECT x FROM k.by_v") == ["null"])
        }
    }

    @Test(arguments: ["c, id", "c, v, id"]) func aRowThatReturnsToADecimalScaleIsComplete(key: String) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.prices (id int, c decimal, v int, x int, PRIMARY KEY (id, c))",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.prices WHERE id IS NOT NULL AND c IS NOT NULL "
                    + "AND v IS NOT NULL PRIMARY KEY (\(key))")
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.query(
                "INSERT INTO k.prices (id, c, v) VALUES (1, 1.5, 7) USING TIMESTAMP 10",
                "UPDATE k.prices USING TIMESTAMP 20 SET x = 1 WHERE id = 1 AND c = 1.50",
                "UPDATE k.prices USING TIMESTAMP 30 SET x = 2 WHERE id = 1 AND c = 1.5")
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.cluster.execute("SELECT v FROM k.by_v") == ["7"])
        }
    }

    @Test func aKeyColumnChangesItsScaleBesideANewerCell() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.prices (id int PRIMARY KEY, v decimal, x int)",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.prices WHERE id IS NOT NULL AND v IS NOT NULL "
                    + "PRIMARY KEY (id, v)")
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.query(
                "UPDATE k.prices USING TIMESTAMP 10 SET v = 1.50 WHERE id = 1",
                "UPDATE k.prices USING TIMESTAMP 100 SET x = 1 WHERE id = 1",
                "UPDATE k.prices USING TIMESTAMP 20 SET v = 1.5 WHERE id = 1")
            #expect(try await nodes.checkView() == 0)
        }
    }

    @Test func aClusteringColumnKeepsItsScaleBesideANewerTombstone() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.prices (id int, c decimal, v int, x int, PRIMARY KEY (id, c))",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.prices WHERE id IS NOT NULL AND c IS NOT NULL "
                    + "PRIMARY KEY (id, c)")
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.query(
                "DELETE x FROM k.prices USING TIMESTAMP 90 WHERE id = 1 AND c = 1.50",
                "UPDATE k.prices USING TIMESTAMP 10 SET v = 1 WHERE id = 1 AND c = 1.50",
                "UPDATE k.prices USING TIMESTAMP 10 SET v = 1 WHERE id = 2 AND c = 1.50",
                "DELETE x FROM k.prices USING TIMESTAMP 90 WHERE id = 2 AND c = 1.5",
                "UPDATE k.prices USING TIMESTAMP 20 SET v = 1 WHERE id = 2 AND c = 1.5")
            #expect(try await nodes.checkView() == 0)
        }
    }

    @Test func aDeletionUnderADecimalKeyShadowsNoNewerWrite() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.prices (id int, c decimal, x int, PRIMARY KEY (id, c))",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.prices WHERE id IS NOT NULL AND c IS NOT NULL "
                    + "PRIMARY KEY (c, id)")
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.query(
                "INSERT INTO k.prices (id, c) VALUES (1, 1.50) USING TIMESTAMP 10",
                "DELETE x FROM k.prices USING TIMESTAMP 30 WHERE id = 1 AND c = 1.50",
                "DELETE FROM k.prices USING TIMESTAMP 20 WHERE id = 1 AND c = 1.50",
                "INSERT INTO k.prices (id, c) VALUES (1, 1.50) USING TIMESTAMP 25")
            #expect(try await nodes.cluster.execute("SELECT id FROM k.by_v WHERE c = 1.50") == ["1"])
        }
    }

    @Test(arguments: [("tuple<int, int, int>", "(1, 2)"), ("varint", "blobAsVarint(0x0002)")])
    func aCheckFindsABaseKeyThatAClusteringKeyChanges(type: String, key: String) throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            try await nodes.query(
                "CREATE TABLE k.exact (id \(type) PRIMARY KEY, v int)",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.exact WHERE id IS NOT NULL AND v IS NOT NULL "
                    + "PRIMARY KEY (v, id)", "INSERT INTO k.exact (id, v) VALUES (\(key), 7)")
            try await nodes.waitUntilViewsAreIdle()
            try await nodes.loseRows(of: "by_v", on: [0])
            #expect(try await nodes.checkView() == 1)
            #expect(try await nodes.cluster.execute("SELECT v FROM k.by_v") == ["7"])
        }
    }

    @Test func exactBaseKeysWaitForTheirFormatsAndHideNoRow() throws {
        let settings: [String: String] = ["upgrade_delay": "120s"]
        try OperatedCluster.run(["a", "a"], replication: "1", settings: settings, formats: .views) { nodes in
            try await nodes.query(
                "CREATE TABLE k.exact (id tuple<int, int, int> PRIMARY KEY, v int)",
                "CREATE MATERIALIZED VIEW k.by_v AS SELECT * FROM k.exact WHERE id IS NOT NULL AND v IS NOT NULL "
                    + "PRIMARY KEY (v, id)")
            try await nodes.waitUntilViewsAreIdle()
            for id in 0..<40 { try await nodes.query("INSERT INTO k.exact (id, v) VALUES ((\(id), 2), \(id))") }
            for index in 0..<2 {
                await nodes[index].stop()
                nodes[index].configuration.formats = .newest
                try await nodes.restart(index)
            }
            try await nodes.cluster.waitUntil("a check has fixed the keys", within: 300) {
                try await nodes.viewStatus().fixedRowCount >= 40
            }
            try await nodes.waitUntilViewsAreIdle()
            #expect(try await nodes.checkView() == 0)
            #expect(try await nodes.viewStatus().fixedRowCount == 40)
            #expect(try await nodes.count("k.by_v", .one) == 40)
        }
    }
}
