import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Glibc
import Primitives
import SimulatedHost
import TestSupport
import Testing

@testable import Query

/// Replicas that filter, aggregate and project, compared with a cluster of format 15, whose replicas send whole rows.
@Suite struct PushdownTests: HotReads {
    private static let isAlone = getenv("MARTLET_PLANT_TESTS") != nil

    private func sentByteCount(_ cluster: ClusterUnderTest) throws -> Int {
        try cluster.nodes.compactMap { $0?.group.coordination.services.messages }.reduce(0) { total, messages in
            try total + cluster.world.run { await messages.traffic() }.reduce(0) { $0 + Int($1.counts.sentBytes) }
        }
    }

    private func measured<Value>(_ cluster: ClusterUnderTest, _ body: () throws -> Value) throws -> (Value, Int) {
        let before = try sentByteCount(cluster)
        return (try body(), try sentByteCount(cluster) - before)
    }

    // MARK: Budgets

    @Test func aggregatesAndSelectiveFiltersSendOnePercentOfTheTable() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE ks.t (k int, c int, n bigint, v text, PRIMARY KEY (k, c))")
        let (value, rowCount) = (String(repeating: "v", count: 1_000), 20_000)
        let rows = (0..<100).map(String.init).joined(separator: ", ")
        for key in 0..<200 {
            try cluster.run("UPDATE t SET n = \(key), v = '\(value)' WHERE k = \(key) AND c IN (\(rows))", .all)
        }
        for level in [Consistency.one, .quorum] {
            for (text, expected) in [
                ("SELECT count(*), count(v) FROM t", ["20000 | 20000"]),
                ("SELECT sum(n), avg(n), min(n), max(n + c) FROM t", ["1990000 | 99 | 0 | 298"]),
                ("SELECT k, c FROM t WHERE v > 'w' ALLOW FILTERING", []),
                ("SELECT v FROM t WHERE n = 7 AND c > 98 ALLOW FILTERING", ["'\(value)'"]),
            ] {
                let (found, byteCount) = try measured(cluster) { try cluster.rows(text, level) }
                #expect(found == expected)
                #expect(byteCount <= rowCount * 1_000 / 100, "\(level): \(text)")
            }
        }
    }

    /// Small rows, for which the requests and digests of each page weigh most.
    @Test(arguments: cases([100], long: [1_000]))
    func aCountOfSmallRowsSendsOnePercentOfTheTable(partitionCount: Int) throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE ks.t (k int, c int, n bigint, v text, PRIMARY KEY (k, c))")
        let (rows, rowCount) = ((0..<1_000).map(String.init).joined(separator: ", "), partitionCount * 1_000)
        for key in 0..<partitionCount {
            try cluster.run(
                "UPDATE t SET n = 2, v = 'twenty-eight bytes of a text' WHERE k = \(key) AND c IN (\(rows))", .all)
        }
        for level in [Consistency.one, .quorum] {
            for (text, expected) in [
                ("SELECT count(*) FROM t", ["\(rowCount)"]), ("SELECT sum(n) FROM t", ["\(2 * rowCount)"]),
                ("SELECT k FROM t WHERE n = 3 ALLOW FILTERING", []),
            ] {
                let (found, byteCount) = try measured(cluster) { try cluster.rows(text, level) }
                #expect(found == expected)
                #expect(byteCount <= rowCount * 44 / 100, "\(level): \(text)")
            }
        }
    }

    @Test func aSmallColumnTravelsWithoutTheLargeValueBesideIt() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE ks.t (k int, c int, n int, v text, PRIMARY KEY (k, c))")
        let keys = (0..<8).map(String.init).joined(separator: ", ")
        let value = String(repeating: "v", count: 1 << 20)
        for key in 0..<8 {
            for row in 0..<2 {
                try cluster.run("UPDATE t SET n = 1, v = '\(value)' WHERE k = \(key) AND c = \(row)", .all)
            }
        }
        for level in [Consistency.one, .quorum] {
            for restriction in ["", "WHERE k IN (\(keys))", "WHERE k IN (\(keys)) AND c IN (0, 1)"] {
                let (rows, byteCount) = try measured(cluster) {
                    try cluster.rows("SELECT n FROM t \(restriction)", level)
                }
                #expect(rows == Array(repeating: "1", count: 16))
                #expect(byteCount <= 16 * 4_096, "\(level): \(restriction)")
            }
        }
    }

    @Test func theHotPathFetchesOnlySelectedValues() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE ks.t (k int, c int, n int, v text, PRIMARY KEY (k, c))")
        try cluster.run("UPDATE t SET v = '\(String(repeating: "v", count: 50_000))' WHERE k = 0 AND c = 3", .all)
        for node in 0..<6 {
            for text in ["SELECT c, n FROM t WHERE k = 0", "SELECT c, n FROM t WHERE k = 0 AND c = 3"] {
                let (found, byteCount) = try measured(cluster) { try hotRows(text, cluster, .quorum, on: node) }
                #expect(texts(try #require(found).rows) == ["3 | null"])
                #expect(byteCount <= 4_096, "node \(node): \(text)")
            }
        }
    }

    @Test func aReplicaComparesALargePageOnTheHotPath() throws {
        let cluster = try ClusterUnderTest(
            formats: .newest, "CREATE TABLE ks.t (k int, c int, v text, PRIMARY KEY (k, c))")
        let rows = (0..<400).map(String.init)
        try cluster.run(
            "UPDATE t SET v = '\(String(repeating: "v", count: 1_000))' WHERE k = 0 AND c IN (\(rows.joined(separator: ", ")))",
            .all)
        #expect(try hotRows("SELECT c FROM t WHERE k = 0", cluster, .quorum).map { texts($0.rows) } == rows)
    }

    @Test func eachMatchOfAnIndexIsSentOnceAndOnlyIfItPassesTheFilter() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE ks.t (k int PRIMARY KEY, tag int, n int, v text)",
            "CREATE INDEX ON t (tag)")
        let value = String(repeating: "v", count: 5_000)
        for key in 0..<90 { try cluster.run("UPDATE t SET tag = 1, n = \(key), v = '\(value)' WHERE k = \(key)", .all) }
        for level in [Consistency.one, .quorum, .all] {
            for (text, rowCount, sentCount) in [
                ("SELECT v FROM t WHERE tag = 1", 90, 90), ("SELECT n FROM t WHERE tag = 1", 90, 0),
                ("SELECT v FROM t WHERE tag = 1 AND n = 7 ALLOW FILTERING", 1, 1),
            ] {
                let (rows, byteCount) = try measured(cluster) { try cluster.rows(text, level) }
                #expect(rows.count == rowCount)
                #expect(byteCount <= sentCount * 5_000 + 90 * 300, "\(level): \(text)")
            }
        }
    }

    @Test func anIndexOfWidePartitionsSendsOnlyTheRowsThatAreNeeded() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE ks.t (k int, c int, tag int, v text, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (tag)")
        let (value, rows) = (String(repeating: "v", count: 10_000), (0..<90).map(String.init))
        for key in 0..<2 {
            try cluster.run(
                "UPDATE t SET tag = \(key), v = '\(value)' WHERE k = \(key) AND c IN (\(rows.joined(separator: ", ")))",
                .all)
        }
        try cluster.flush()
        // All entries of tag 1 but one become stale.
        try cluster.run("UPDATE t SET tag = 2 WHERE k = 1 AND c IN (\(rows.dropLast().joined(separator: ", ")))", .all)
        for node in 0..<6 {
            for text in [
                "SELECT v FROM t WHERE k = 0 AND tag = 0 LIMIT 1", "SELECT v FROM t WHERE tag = 0 LIMIT 1",
                "SELECT count(v) FROM t WHERE tag = 0", "SELECT v FROM t WHERE tag = 1",
                "SELECT v FROM t WHERE tag = 0 PER PARTITION LIMIT 1",
            ] {
                let (found, byteCount) = try measured(cluster) { try cluster.rows(text, on: node) }
                #expect(found.count == 1)
                #expect(byteCount <= 40_000, "node \(node): \(text)")
            }
        }
    }

    @Test func aLimitOfEachPartitionDoesNotShrinkThePagesAfterAMatch() throws {
        let cluster = try ClusterUnderTest(
            nodes: 2, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE ks.t (k int, c int, tag text, PRIMARY KEY (k, c))")
        let rows = (0..<1_000).map(String.init).joined(separator: ", ")
        for key in 0..<100 {
            try cluster.run("UPDATE t SET tag = 'twenty bytes of text' WHERE k = \(key) AND c IN (\(rows))", .all)
        }
        let remote = try cluster.own("SELECT DISTINCT k FROM t", 1)
        for key in stride(from: 0, to: remote.count, by: 10) {
            try cluster.run("UPDATE t SET tag = 'x' WHERE k = \(remote[key]) AND c = 0", .all)
        }
        let results = try ["", "PER PARTITION LIMIT 1"].map { limit in
            try measured(cluster) { try cluster.rows("SELECT k FROM t WHERE tag = 'x' \(limit) ALLOW FILTERING", .one) }
        }
        #expect(results[1].0 == results[0].0)
        #expect(results[1].1 <= 2 * results[0].1)
    }

    // MARK: Results

    @Test func tombstonesBeyondTheLastGroupCauseNoWarning() throws {
        let cluster = try ClusterUnderTest(
            nodes: 2, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE ks.t (k int, c int, a int, b int, PRIMARY KEY (k, c))")
        let rows = (0..<100).map(String.init).joined(separator: ", ")
        for key in 0..<500 { try cluster.run("UPDATE t SET a = 1, b = null WHERE k = \(key) AND c IN (\(rows))", .all) }
        let start = try cluster.own("SELECT token(k) FROM t LIMIT 1", 1)[0]
        let text = "SELECT k, count(*) FROM t WHERE token(k) >= \(start) GROUP BY k LIMIT"
        for (limit, count) in [(1, 0), (30, 1)] {
            #expect(try cluster.run("\(text) \(limit)", .one).warnings.count { $0.contains("tombstone") } == count)
        }
    }

    @Test func aRowMatchesIfOnlyTheMergeOfItsReplicasDoes() throws {
        let cluster = try ClusterUnderTest(
            nodes: 4, formats: .newest, "CREATE TABLE ks.t (k int, c int, a int, b int, PRIMARY KEY (k, c))")
        let rows = (0..<500).map(String.init).joined(separator: ", ")
        try cluster.run("UPDATE t SET a = 0, b = 0 WHERE k = 0 AND c IN (\(rows))", .all)
        let replicas = try (0..<4).filter { try !cluster.own("SELECT c FROM t LIMIT 1", $0).isEmpty }
        let other = try #require((0..<4).first { !replicas.contains($0) })
        for (node, column) in zip(replicas, ["a", "b"]) {
            try cluster.alone(node) { try $0.run("UPDATE t SET \(column) = 1 WHERE k = 0 AND c = 7", on: node, .one) }
        }
        let text = "SELECT c FROM t WHERE a = 1 AND b = 1 ALLOW FILTERING"
        #expect(try cluster.rows(text, on: other, .all) == ["7"])
        for node in replicas { #expect(try cluster.own(text, node) == ["7"]) }
    }

    private func change(_ random: inout SeededGenerator, timestamp: Int) -> String {
        let (key, group, row, value) = (random.below(12), random.below(3), random.below(60), random.below(10))
        let rows = (row..<(row + 1 + random.below(50))).map(String.init).joined(separator: ", ")
        let (using, place) = ("USING TIMESTAMP \(timestamp)", "WHERE k = \(key) AND g = \(group)")
        return switch random.below(20) {
        case 0: "DELETE FROM t \(using) WHERE k = \(key)"
        case 1: "DELETE FROM t \(using) \(place) AND c IN (\(rows))"
        case 2: "DELETE FROM t \(using) \(place) AND c > \(row) AND c < \(row + 9)"
        case 3: "DELETE a FROM t \(using) \(place) AND c IN (\(rows))"
        case 4, 5: "UPDATE t \(using) SET s = \(value) WHERE k = \(random.below(16))"
        case 6, 7: "UPDATE t \(using) SET m = m + {\(value)} \(place) AND c IN (\(rows))"
        case 8: "INSERT INTO t (k, g, c) VALUES (\(key), \(group), \(row)) \(using)"
        case 9, 10: "UPDATE t \(using) SET d = \(value % 2).\(random.oneIn(2) ? "0" : "00") \(place) AND c IN (\(rows))"
        case 11, 12, 13: "UPDATE t \(using) SET b = \(value) \(place) AND c IN (\(rows))"
        default: "UPDATE t \(using) SET a = \(value), b = \(random.below(10)) \(place) AND c IN (\(rows))"
        }
    }

    private func query(_ random: inout SeededGenerator, isIndexed: Bool) -> String {
        func pick(_ choices: String...) -> String { choices[random.below(choices.count)] }
        let value = random.below(10)
        let place = pick("", "", "k = \(value)", isIndexed ? "" : "k IN (1, 2, \(value + 3))")
        let filter = pick(
            isIndexed ? "b = \(value)" : "", isIndexed ? "a = \(value) AND d > 0.5" : "", "a = \(value)",
            "a > \(value) AND b < 5", "s = \(value)", "s > 3", "m CONTAINS \(value)", "c > 40",
            "b IN (1, \(value))")
        let aggregates = pick("count(*)", "k, g, c, count(*), s", "sum(a), avg(b), min(d), max(d), count(s), max(c)")
        let (selectors, grouping) = [
            (pick("*", "k, c", "s, a", "writetime(b), m"), ""), (aggregates, ""),
            (aggregates, pick(" GROUP BY k", " GROUP BY k, g")), ("k, g, a", " GROUP BY k, g"),
        ][random.below(4)]
        let conditions = [place, filter].filter { !$0.isEmpty }.joined(separator: " AND ")
        let order = place.hasPrefix("k =") && !isIndexed && random.oneIn(3) ? " ORDER BY g DESC, c DESC" : ""
        let perPartition = selectors != aggregates || !grouping.isEmpty ? pick("", "", " PER PARTITION LIMIT 2") : ""
        return "SELECT \(selectors) FROM t \(conditions.isEmpty ? "" : "WHERE ")\(conditions)\(grouping)\(order)"
            + "\(perPartition)\(pick("", "", " LIMIT \(1 + value)")) ALLOW FILTERING"
    }

    /// Returns the statements whose results differ, and the share of the bytes that pushdown still sends.
    private func differences(seed: UInt64, isIndexed: Bool = false) throws -> (statements: [String], share: Double) {
        let table =
            "CREATE TABLE ks.t (k int, g int, c int, a int, b bigint, d decimal, m set<int>, s int STATIC, "
            + "PRIMARY KEY (k, g, c))"
        let clusters = try [FormatVersion.newest, .indexFilters].map {
            try ClusterUnderTest(nodes: 5, seed: seed, formats: $0, table)
        }
        for cluster in clusters {
            for column in isIndexed ? ["a", "b", "m", "s"] : [] { try cluster.change("CREATE INDEX ON t (\(column))") }
        }
        var random = SeededGenerator(seed: seed)
        var (statements, byteCounts) = ([String](), [0, 0])
        for step in 1...150 {
            let (text, node, isLost) = (change(&random, timestamp: step), random.below(5), random.oneIn(3))
            for cluster in clusters {
                // Only a replica can take a write alone.
                var isRefused = !isLost
                if isLost { try cluster.alone(node) { isRefused = $0.refusal(text, on: node, .one) != nil } }
                if isRefused { try cluster.run(text, .all) }
                if step % 60 == 0 { try cluster.flush() }
            }
            guard step > 110 else { continue }
            let (select, size) = (query(&random, isIndexed: isIndexed), [-1, 7, 100][random.below(3)])
            // The first read meets the differences. It repairs them, so that the second is answered by pushdown.
            for _ in 0..<2 {
                let results = try clusters.map { cluster in
                    try measured(cluster) { try cluster.pages(select, .all, size: size).filter { !$0.isEmpty } }
                }
                if results[0].0 != results[1].0 { statements.append("step \(step), page size \(size): \(select)") }
                for index in 0..<2 { byteCounts[index] += results[index].1 }
            }
        }
        return (statements, Double(byteCounts[0]) / Double(byteCounts[1]))
    }

    @Test(arguments: seeds(3, long: 30)) func resultsAreThoseOfWholeRows(seed: UInt64) throws {
        let (statements, share) = try differences(seed: seed)
        #expect(statements == [])
        #expect(share < 0.9)
    }

    @Test(arguments: seeds(2, long: 30)) func indexMatchesAreThoseThatAreReadByKey(seed: UInt64) throws {
        #expect(try differences(seed: seed, isIndexed: true).statements == [])
    }

    #if PLANTS
    @Test(.enabled(if: isAlone), arguments: seeds(2, long: 10, from: 100))
    func resultsAreThoseOfWholeRowsUnderSwitches(seed: UInt64) throws {
        TestSwitches.hasSmallLimits = true
        defer { TestSwitches.hasSmallLimits = false }
        #expect(try differences(seed: seed, isIndexed: seed % 2 == 1).statements == [])
    }

    @Test(.enabled(if: isAlone), arguments: [InjectedBug.trustReducedPage, .trustMatchedRows])
    func everyPlantedBugOfPushdownIsFound(plant: InjectedBug) throws {
        InjectedBug.active = plant
        defer { InjectedBug.active = nil }
        #expect(
            try seeds(10).contains {
                try !differences(seed: $0, isIndexed: plant == .trustMatchedRows).statements.isEmpty
            })
    }
    #endif

    @Test func aReplicaWithAnotherSchemaDoesNotEvaluateTheStatement() throws {
        let cluster = try ClusterUnderTest(formats: .newest, "CREATE TABLE ks.t (k int PRIMARY KEY, a int)")
        let executor = try #require(cluster.nodes[0]).group.executors[0]
        let statement = try executor.parse("SELECT k FROM t WHERE a = ? ALLOW FILTERING", keyspace: "ks")
        let plan = try #require(statement.pushablePlan)
        let run = SelectRun(
            plan: plan, bindings: Bindings(values: [.bytes([0, 0, 0, 1])], nowMicroseconds: 0, timeUUIDs: nil),
            limit: 5, perPartitionLimit: 5, pageSize: -1, resuming: nil,
            tombstones: TombstoneLimit(count: nil, consistency: .one, address: .loopback))
        let encoded = try #require(PushedStatement(statement, for: run, in: executor.catalog)).encoded
        func isEvaluated(_ bytes: [UInt8]) -> Bool {
            (try? PushedStatement(decoding: bytes))?.makeRun(
                in: executor.catalog, table: plan.table.definition.id, nowSeconds: 0) != nil
        }
        #expect(isEvaluated(encoded))
        #expect(!isEvaluated([1] + encoded.dropFirst()))
        #expect(!encoded.indices.contains { isEvaluated(Array(encoded[..<$0])) })
    }

    @Test(arguments: ["count(*) FROM t WHERE at < currentTimestamp()", "max(now()) FROM t WHERE a = 1"])
    func aStatementThatReadsTheClockStaysOnTheCoordinator(text: String) throws {
        let cluster = try ClusterUnderTest("CREATE TABLE ks.t (k int PRIMARY KEY, a int, at timestamp)")
        let executor = try #require(cluster.nodes[0]).group.executors[0]
        #expect(try executor.parse("SELECT \(text) ALLOW FILTERING", keyspace: "ks").pushablePlan == nil)
    }
}
