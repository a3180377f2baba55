import CQL
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Slices that the hot path reads here and holds against the digests of other replicas.
@Suite struct ComparedSliceTests: HotReads {
    private func cluster(seed: UInt64 = 1) throws -> ClusterUnderTest {
        try ClusterUnderTest(
            seed: seed, "CREATE TABLE ks.t (k int, c int, v int, m set<int>, s int STATIC, PRIMARY KEY (k, c))",
            "CREATE TABLE ks.plain (k int, c int, v int, w int, PRIMARY KEY (k, c))")
    }

    @Test(arguments: [UInt64(1), 2, 3]) func whatIsAnsweredAtOnceIsWhatAllReplicasHaveTogether(seed: UInt64) throws {
        try checkRandomReads(try cluster(seed: seed), seed: seed)
        try checkRandomRowReads(try cluster(seed: seed), seed: seed)
    }

    /// The general path searches the index, and the hot path filters.
    @Test(arguments: [UInt64(4), 5, 6]) func anIndexedConditionGivesTheSameRowsOnBothPaths(seed: UInt64) throws {
        let cluster = try ClusterUnderTest(
            seed: seed, "CREATE TABLE ks.t (k int, c int, v int, m set<int>, s int STATIC, PRIMARY KEY (k, c))",
            "CREATE INDEX ON ks.t (v) USING 'sai'")
        try checkRandomReads(cluster, seed: seed, isIndexed: true)
    }

    /// With many small rows elsewhere, the table's mean does not show the large ones.
    @Test(arguments: [0, 2_000]) func largeRowsAreLeftToTheIndex(smallCount: Int) throws {
        let cluster = try ClusterUnderTest(
            "CREATE TABLE ks.t (k int, c int, v int, b text, PRIMARY KEY (k, c))",
            "CREATE INDEX ON ks.t (v) USING 'sai'")
        for row in 0..<smallCount { try cluster.run("INSERT INTO t (k, c, v) VALUES (\(2 + row), 0, 0)", .all) }
        let large = String(repeating: "x", count: 8_000)
        for row in 0..<20 { try cluster.run("INSERT INTO t (k, c, v, b) VALUES (1, \(row), \(row), '\(large)')", .all) }
        #expect(try hotRows("SELECT c, b FROM t WHERE k = 1 AND v = 7", cluster) == nil)
        #expect(try cluster.rows("SELECT c FROM t WHERE k = 1 AND v = 7", .all) == ["7"])
    }

    @Test func onlyARareValueInALargePartitionIsLeftToTheIndex() throws {
        let cluster = try ClusterUnderTest(
            "CREATE TABLE ks.t (k int, c int, v int, PRIMARY KEY (k, c))", "CREATE INDEX ON ks.t (v) USING 'sai'")
        for (key, count) in [(1, 700), (2, 80)] {
            let rows = (0..<count).map(String.init).joined(separator: ", ")
            try cluster.run("UPDATE t SET v = 0 WHERE k = \(key) AND c IN (\(rows))", .all)
        }
        try cluster.run("UPDATE t SET v = 1 WHERE k IN (1, 2) AND c = 150", .all)
        func hot(_ text: String) throws -> [String]? { try hotRows(text, cluster).map { texts($0.rows) } }
        #expect(try hot("SELECT c FROM t WHERE k = 2 AND v = 1") == ["150"])
        #expect(try hot("SELECT count(*) FROM t WHERE k = 2 AND v = 0") == ["80"])
        #expect(try hot("SELECT c FROM t WHERE k = 1 AND v = 0 LIMIT 2") == ["0", "1"])
        #expect(try hot("SELECT c FROM t WHERE k = 1 AND v = 1") == nil)
        #expect(try cluster.rows("SELECT c FROM t WHERE k = 1 AND v = 1", .all) == ["150"])
    }

    @Test(arguments: [
        ("INSERT INTO t (k, c, v) VALUES (1, 5, 0)", false), ("DELETE FROM t WHERE k = 1 AND c = 5", false),
        ("UPDATE t SET v = 0 WHERE k = 1 AND c = 20", false), ("UPDATE t SET s = 1 WHERE k = 1", false),
        ("UPDATE t SET v = 0 WHERE k = 1 AND c = 30", true), ("INSERT INTO t (k, c, v) VALUES (2, 10, 0)", true),
    ])
    func onlyADifferenceWithinThePageTakesTheGeneralWay(written: String, isAnswered: Bool) throws {
        let cluster = try cluster()
        for row in [10, 20, 30] { try cluster.run("INSERT INTO t (k, c, v) VALUES (1, \(row), \(row))", .all) }
        try cluster.alone(2) { try $0.run(written, on: 2, .one) }
        let page = try hotRows("SELECT v FROM t WHERE k = 1", cluster, pageSize: 2)
        #expect(page.map { texts($0.rows) } == (isAnswered ? ["10", "20"] : nil))
        #expect(page?.hasMore != false)
    }

    @Test func aRowBehindTheLastOneHereIsNotOverlooked() throws {
        let cluster = try cluster()
        try cluster.run("INSERT INTO t (k, c, v) VALUES (1, 1, 1)", .all)
        #expect(try hotRows("SELECT v FROM t WHERE k = 1", cluster).map { texts($0.rows) } == ["1"])
        #expect(try hotRows("SELECT v FROM t WHERE k = 2", cluster)?.rows == [])
        try cluster.alone(1) { try $0.run("INSERT INTO t (k, c, v) VALUES (1, 2, 2)", on: 1, .one) }
        #expect(try hotRows("SELECT v FROM t WHERE k = 1", cluster) == nil)
    }

    /// The second is alive for whoever counts the rows of a digest, and is not shown.
    @Test func aDigestThatEndsBeforeTheRowsDoIsNotTrusted() throws {
        let cluster = try cluster()
        for text in ["v = 1 WHERE k = 1 AND c = 1", "m = m + {1} WHERE k = 1 AND c = 2", "v = 3 WHERE k = 1 AND c = 3"]
        {
            try cluster.run("UPDATE t SET " + text, .all)
        }
        try cluster.change("ALTER TABLE ks.t DROP m")
        try cluster.alone(1) { try $0.run("UPDATE t SET v = 4 WHERE k = 1 AND c = 3", on: 1, .one) }
        #expect(try hotRows("SELECT v FROM t WHERE k = 1 LIMIT 2", cluster) == nil)
        #expect(try cluster.rows("SELECT v FROM t WHERE k = 1 LIMIT 2", .all) == ["1", "4"])
    }

    @Test func aReplicaGoesOnWithMoreRowsThanOneTurnTakes() throws {
        let cluster = try cluster()
        let inserts: [String] = (0..<300).map { "INSERT INTO t (k, c, v) VALUES (1, \($0), \($0))" }
        try cluster.run("BEGIN UNLOGGED BATCH \(inserts.joined(separator: "; ")); APPLY BATCH", .all)
        #expect(try hotRows("SELECT v FROM t WHERE k = 1", cluster).map { texts($0.rows) } == (0..<300).map { "\($0)" })
    }

    @Test func tooFewReplicasAndSerialLevelsAreLeftToTheGeneralWay() throws {
        let cluster = try cluster()
        cluster.kill(2)
        #expect(try hotRows("SELECT v FROM t WHERE k = 1", cluster, .quorum)?.rows == [])
        #expect(try hotRows("SELECT v FROM t WHERE k = 1", cluster, .all) == nil)
        #expect(try hotRows("SELECT v FROM t WHERE k = 1", cluster, .serial) == nil)
    }

    @Test func aRowWhoseCellsWereDeletedOnDifferentReplicasIsNotShown() throws {
        let cluster = try cluster()
        let text = "SELECT c FROM plain WHERE k = 1 AND c = 1"
        try cluster.run("UPDATE plain SET v = 1, w = 1 WHERE k = 1 AND c = 1", .all)
        #expect(try hotRows(text, cluster).map { texts($0.rows) } == ["1"])
        try cluster.alone(0) { try $0.run("DELETE v FROM plain WHERE k = 1 AND c = 1", on: 0, .one) }
        try cluster.alone(1) { try $0.run("DELETE w FROM plain WHERE k = 1 AND c = 1", on: 1, .one) }
        #expect(try hotRows(text, cluster) == nil)
        #expect(try cluster.rows(text, .all) == [])
    }
}
