import CQL
import Cluster
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// What counts against `tombstone_failure_threshold`, in local reads (one node) and in reads from replicas (three).
@Suite struct TombstoneLimitTests {
    private func cluster(_ nodes: Int, graceSeconds: Int = 1_000) throws -> ClusterUnderTest {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 10
        return try ClusterUnderTest(
            nodes: nodes, replication: ClusterUnderTest.simple(nodes), limits: limits,
            "CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c)) WITH gc_grace_seconds = \(graceSeconds)")
    }

    private func insertNulls(_ cluster: ClusterUnderTest, key: Int, rows: Range<Int>) throws {
        for row in rows { try cluster.run("INSERT INTO t (k, c, v) VALUES (\(key), \(row), null)", .all) }
    }

    private func failsForTombstones(_ text: String, _ cluster: ClusterUnderTest) -> Bool {
        cluster.refusal(text).map { TombstoneReport.isCause(of: $0) } ?? false
    }

    @Test(arguments: [1, 3], ["null cells", "expired rows", "deleted rows"])
    func tombstonesPastTheirGraceDoNotCount(nodes: Int, kind: String) throws {
        let cluster = try cluster(nodes, graceSeconds: 10)
        for row in 0..<20 {
            let text: String =
                switch kind {
                case "null cells": "INSERT INTO t (k, c, v) VALUES (1, \(row), null)"
                case "expired rows": "INSERT INTO t (k, c, v) VALUES (1, \(row), 1) USING TTL 1"
                default: "DELETE FROM t WHERE k = 1 AND c = \(row)"
                }
            try cluster.run(text, .all)
        }
        try cluster.world.run(for: .seconds(2))
        #expect(failsForTombstones("SELECT c FROM t WHERE k = 1", cluster))
        try cluster.world.run(for: .seconds(12))
        #expect(try cluster.rows("SELECT c FROM t").count == (kind == "null cells" ? 20 : 0))
    }

    @Test(arguments: [1, 3], ["SELECT count(*) FROM t WHERE k = 1", "SELECT count(*) FROM t"])
    func anAggregateCountsByThePageSizeOfTheClient(nodes: Int, text: String) throws {
        let cluster = try cluster(nodes)
        try insertNulls(cluster, key: 1, rows: 0..<30)
        #expect(failsForTombstones(text, cluster))
        #expect(try cluster.pages(text, size: 5) == [["30"]])
    }

    @Test(arguments: [1, 3]) func tombstonesBeyondTheLimitOfAnInDoNotCount(nodes: Int) throws {
        let cluster = try cluster(nodes)
        for (key, row) in [(1, 0), (1, 1), (2, 0)] {
            try cluster.run("INSERT INTO t (k, c, v) VALUES (\(key), \(row), 1)", .all)
        }
        for row in 1...12 { try cluster.run("DELETE FROM t WHERE k = 2 AND c = \(row)", .all) }
        let text = "SELECT c FROM t WHERE k IN (1, 2) LIMIT "
        #expect(try cluster.rows(text + "2").count == 2)
        #expect(try cluster.rows(text + "3").count == 3)
        #expect(failsForTombstones(text + "4", cluster))
    }

    /// A replica counts the static rows of partitions 5 and 1, so its first page ends inside partition 3, which is read again.
    /// Far below the limit, only that partition is read again.
    @Test(arguments: [10, 100_000]) func aPartitionThatIsReadAgainDoesNotFailAScan(limit: Int) throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = limit
        let cluster = try ClusterUnderTest(
            limits: limits, formats: .newest, "CREATE TABLE ks.t (k int, c int, s int STATIC, PRIMARY KEY (k, c))")
        for key in [5, 1] { try cluster.run("UPDATE t SET s = 1 WHERE k = \(key)", .all) }
        for row in 0..<16 { try cluster.run("INSERT INTO t (k, c) VALUES (3, \(row))", .all) }
        for row in 0..<6 { try cluster.run("DELETE FROM t WHERE k = 3 AND c = \(row)", .all) }
        let (text, node) = ("SELECT c FROM t WHERE c >= 0 LIMIT 8 ALLOW FILTERING", try #require(cluster.nodes[0]))
        #expect(try cluster.rows(text) == (6..<14).map(String.init))
        let trace = RequestTrace(id: UUID(high: 1, low: 1), source: .loopback(port: 1), host: node.group.host)
        let context = RequestContext(consistency: .quorum, keyspace: "ks", trace: trace)
        _ = try cluster.world.run { try await node.execute(text, [], context) }
        #expect(trace.takeEvents().contains { $0.activity.contains("with a limit of 32 rows") } == (limit == 10))
    }

    /// Before format 16, a replica counts the rows of a dropped column, so it is asked again for more rows than are needed.
    @Test func tombstonesBeyondTheRowsOfAShortReadDoNotCount() throws {
        let cluster = try cluster(3)
        try cluster.change("ALTER TABLE t ADD old int", formats: .first)
        try cluster.run("UPDATE t SET old = 1 WHERE k = 1 AND c IN (0, 1, 2)", .all)
        for row in 3..<14 { try cluster.run("INSERT INTO t (k, c, v) VALUES (1, \(row), 1)", .all) }
        try insertNulls(cluster, key: 1, rows: 14..<30)
        try cluster.change("ALTER TABLE t DROP old", formats: .first)
        #expect(try cluster.rows("SELECT c FROM t WHERE k = 1 LIMIT 7") == (3..<10).map(String.init))
    }

    @Test(arguments: [1, 3]) func eachPartitionOfAnInHasItsOwnLimit(nodes: Int) throws {
        let cluster = try cluster(nodes)
        for key in 0..<40 { try insertNulls(cluster, key: key, rows: 0..<2) }
        let text = "SELECT c FROM t WHERE k IN (\((0..<40).map { "\($0)" }.joined(separator: ", ")))"
        #expect(try cluster.rows(text).count == 80)
        try insertNulls(cluster, key: 39, rows: 2..<11)
        #expect(failsForTombstones(text, cluster))
    }

    @Test(arguments: [1, 3]) func rangeTombstonesBeyondThePageDoNotCount(nodes: Int) throws {
        let cluster = try cluster(nodes)
        for row in stride(from: 0, to: 200, by: 10) {
            try cluster.run("INSERT INTO t (k, c, v) VALUES (1, \(row), \(row % 190 == 0 ? "null" : "1"))", .all)
            try cluster.run("DELETE FROM t WHERE k = 1 AND c > \(row + 1) AND c < \(row + 5)", .all)
        }
        #expect(try cluster.rows("SELECT c FROM t WHERE k = 1 LIMIT 1") == ["0"])
        #expect(try cluster.rows("SELECT c FROM t WHERE k = 1 ORDER BY c DESC LIMIT 1") == ["190"])
        #expect(try cluster.rows("SELECT c FROM t PER PARTITION LIMIT 1") == ["0"])
        #expect(try cluster.rows("SELECT DISTINCT k FROM t") == ["1"])
        #expect(try cluster.pages("SELECT c FROM t WHERE k = 1", size: 3).joined().count == 20)
        #expect(failsForTombstones("SELECT c FROM t WHERE k = 1", cluster))
    }

    @Test(arguments: [1, 3]) func aFilterCountsByThePageSizeOfTheClient(nodes: Int) throws {
        let cluster = try cluster(nodes)
        try insertNulls(cluster, key: 1, rows: 0..<30)
        try cluster.run("INSERT INTO t (k, c, v) VALUES (1, 30, 7)", .all)
        for keys in ["", "k = 1 AND", "k IN (1, 2) AND"] {
            let text = "SELECT c FROM t WHERE \(keys) v = 7 ALLOW FILTERING"
            #expect(failsForTombstones(text, cluster))
            #expect(try cluster.pages(text, size: 5) == [["30"]])
        }
    }

    @Test(arguments: [1, 3]) func readsThatCannotBePagedDoNotFail(nodes: Int) throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 10
        let cluster = try ClusterUnderTest(
            nodes: nodes, replication: ClusterUnderTest.simple(nodes), limits: limits, formats: .newest,
            "CREATE TABLE t (k int, c int, v int, w int, PRIMARY KEY (k, c))", "CREATE INDEX ON t (v) USING 'sai'")
        for row in 0..<60 {
            try cluster.run("INSERT INTO t (k, c, v, w) VALUES (1, \(row), \(row % 2), null)", .all)
            if row % 2 == 0 { try cluster.run("DELETE FROM t WHERE k = 1 AND c = \(row)", .all) }
        }
        #expect(failsForTombstones("SELECT c FROM t", cluster))
        #expect(try cluster.rows("SELECT c FROM t ORDER BY v LIMIT 1") == ["1"])
        #expect(try cluster.rows("SELECT c FROM t WHERE k = 1 ORDER BY v LIMIT 1") == ["1"])
        #expect(try cluster.rows("SELECT c FROM t WHERE k IN (1, 2) ORDER BY c").count == 30)
        #expect(try cluster.rows("SELECT c FROM t WHERE v = 0") == [])
    }

    @Test(arguments: [1, 3]) func everyPathCountsAsCassandraDoes(nodes: Int) throws {
        var limits = QueryLimits()
        limits.tombstoneWarnCount = 0
        let cluster = try ClusterUnderTest(
            nodes: nodes, replication: ClusterUnderTest.simple(nodes), limits: limits, formats: .newest,
            "CREATE TABLE t (k int, c int, v int, s set<int>, m map<decimal, int>, l list<int> static, PRIMARY KEY (k, c))"
        )
        let row = "WHERE k = # AND c = 1"
        let cases: [([String], Int)] = [
            (["INSERT INTO t (k, c, s, m, l) VALUES (#, 1, {1}, {1.0: 1}, [1])"], 0),
            (["INSERT INTO t (k, c, s, m) VALUES (#, 1, null, {})"], 0),
            (["INSERT INTO t (k, c, v, s) VALUES (#, 1, null, {1})"], 1),
            (["INSERT INTO t (k, c, v, m) VALUES (#, 1, 1, {1.0: 1}) USING TTL 1"], 2),
            (["INSERT INTO t (k, c) VALUES (#, 1) USING TTL 1"], 1),
            (["DELETE s, m FROM t \(row)"], 1),
            (["UPDATE t SET s = s - {1, 2} \(row)"], 2),
            (["DELETE FROM t \(row)", "INSERT INTO t (k, c) VALUES (#, 1)"], 0),
            (["DELETE FROM t \(row)", "DELETE v FROM t \(row)"], 1),
            (["DELETE FROM t WHERE k = # AND c > 1 AND c < 5"], 2),
            (["DELETE FROM t WHERE k = # AND c < 5", "DELETE FROM t WHERE k = # AND c >= 5"], 3),
        ]
        for (key, (statements, expected)) in cases.enumerated() {
            for text in statements { try cluster.run(text.replacing("#", with: "\(key)"), .all) }
            try cluster.world.run(for: .seconds(2))
            for keys in ["k = \(key)", "k IN (\(key), -1)", "token(k) = token(\(key))"] {
                let warning = try cluster.run("SELECT * FROM t WHERE \(keys)").warnings.first
                #expect(warning?.split(separator: " ")[5] ?? "0" == "\(expected)", "\(statements), \(keys)")
            }
        }
    }

    @Test(arguments: [1, 3]) func scansCountRejectedRowsAndStaticRows(nodes: Int) throws {
        let cluster = try cluster(nodes)
        try cluster.change("CREATE TABLE s (k int, c int, v int, a int static, b int static, PRIMARY KEY (k, c))")
        for key in 0..<200 {
            try cluster.run("INSERT INTO t (k, c, v) VALUES (\(key), 0, 1) USING TTL \(key % 5 == 0 ? 1 : 0)", .all)
            try cluster.run("INSERT INTO s (k, a, b) VALUES (\(key), 1, null)", .all)
            if key % 40 == 0 { try cluster.run("INSERT INTO s (k, c, v) VALUES (\(key), 0, null)", .all) }
        }
        try cluster.world.run(for: .seconds(2))
        try cluster.flush()
        for clause in ["t WHERE v = 2", "s WHERE a = 2", "s WHERE c = -1"] {
            #expect(try cluster.pages("SELECT k FROM \(clause) ALLOW FILTERING", size: 5) == [[]], "\(clause)")
        }
        #expect(try cluster.pages("SELECT count(*) FROM s", size: 5) == [["200"]])
    }
}
