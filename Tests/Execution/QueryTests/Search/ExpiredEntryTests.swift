import CQL
import Cluster
import DataModel
import SimulatedHost
import Testing

@testable import Query

/// Any expired row that a search reads causes a tombstone warning here.
@Suite struct ExpiredEntryTests {
    private func cluster(_ nodes: Int) throws -> ClusterUnderTest {
        var limits = QueryLimits()
        limits.tombstoneWarnCount = 0
        return try ClusterUnderTest(
            nodes: nodes, replication: ClusterUnderTest.simple(nodes), limits: limits, formats: .newest,
            "CREATE TABLE t (k int, c int, a int, s int static, e set<int>, x text, v vector<float, 2>, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (a) USING 'sai'", "CREATE INDEX ON t (c)", "CREATE INDEX ON t (s)",
            "CREATE INDEX ON t (e)",
            "CREATE INDEX ON t (x) USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}",
            "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}")
    }

    @Test(arguments: [1, 3]) func searchesSkipExpiredEntriesAndKeepTheLatestOfDuplicates(nodes: Int) throws {
        let cluster = try cluster(nodes)
        func insert(_ key: Int, ttl: Int, timestamp: Int = 1) throws {
            try cluster.run(
                "INSERT INTO t (k, c, a, s, e, x, v) VALUES (\(key), 1, \(key), 1, {1}, 'oak', [\(key), 0]) "
                    + "USING TTL \(ttl) AND TIMESTAMP \(timestamp)", .all)
        }
        try insert(27, ttl: 0, timestamp: 2)
        for key in 0..<30 { try insert(key, ttl: 60) }
        try insert(28, ttl: 0, timestamp: 2)
        try insert(29, ttl: 600, timestamp: 2)
        try cluster.world.run(for: .seconds(61))
        for _ in ["memtables", "SSTables"] {
            for clause in [
                "WHERE a >= 0", "WHERE c = 1", "WHERE s = 1", "WHERE e CONTAINS 1", "WHERE x : 'oak'", "ORDER BY a",
                "ORDER BY x BM25 OF 'oak'", "ORDER BY v ANN OF [0, 0]", "WHERE a < 3 OR x : 'oak'",
            ] {
                let text = "SELECT k FROM t \(clause) LIMIT 5"
                #expect(try cluster.rows(text).sorted() == ["27", "28", "29"], "\(clause)")
                #expect(try cluster.run(text).warnings == [], "\(clause)")
            }
            try cluster.flush()
        }
    }

    /// The entries that sort first have all expired, so a search that read their rows would warn.
    @Test(arguments: [1, 3]) func theLatestRowsAreFoundWithoutReadingExpiredOnes(nodes: Int) throws {
        let cluster = try cluster(nodes)
        for row in 0..<1_000 {
            try cluster.run(
                "INSERT INTO t (k, c, a) VALUES (\(row % 2), \(row), \(row)) USING TTL \(row < 20 ? 0 : 60)", .all)
            if row == 500 { try cluster.flush() }
        }
        try cluster.world.run(for: .seconds(61))
        let text = "SELECT a FROM t ORDER BY a DESC LIMIT 3"
        #expect(try cluster.rows(text) == ["19", "18", "17"])
        #expect(try cluster.run(text).warnings == [])
        // A named partition is read whole, without the index.
        #expect(try cluster.rows("SELECT a FROM t WHERE k = 0 ORDER BY a DESC LIMIT 3") == ["18", "16", "14"])
    }

    @Test func expiredVectorsDoNotHideTheLiveOnesBehindThem() throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: 1, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE t (k int PRIMARY KEY, v vector<float, 2>)",
            "CREATE INDEX ON t (v) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'}")
        for key in 0..<9_600 {
            try cluster.run("INSERT INTO t (k, v) VALUES (\(key), [\(key), 0]) USING TTL \(key < 9_000 ? 600 : 0)")
            if [9_499, 9_599].contains(key) { try cluster.flush() }
        }
        try cluster.world.run(for: .seconds(601))
        #expect(try cluster.rows("SELECT k FROM t ORDER BY v ANN OF [0, 0] LIMIT 2") == ["9000", "9001"])
    }
}
