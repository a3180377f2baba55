import CQL
import Cluster
import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// The choice between an index and a scan, and that it never changes a result.
@Suite struct IndexBypassTests {
    private static func list(_ numbers: some Sequence<Int>) -> String {
        numbers.map(String.init).joined(separator: ", ")
    }

    /// `indexed` and `plain` have the same 3,000 rows. `v` has four values, and `w` is the key of its partition.
    private func cluster(nodes: Int, limits: QueryLimits = QueryLimits()) throws -> ClusterUnderTest {
        let columns = "(k int, c int, v int, w int, PRIMARY KEY (k, c))"
        let cluster = try ClusterUnderTest(
            nodes: nodes, replication: ClusterUnderTest.simple(min(3, nodes)), limits: limits, formats: .newest,
            "CREATE TABLE indexed \(columns)", "CREATE TABLE plain \(columns)",
            "CREATE INDEX ON indexed (v) USING 'sai'", "CREATE INDEX ON indexed (w) USING 'sai'")
        for key in 0..<600 {
            try write(cluster, "SET v = \(key % 4), w = \(key) WHERE k = \(key) AND c IN (1, 2, 3, 4, 5)")
        }
        return cluster
    }

    private func write(_ cluster: ClusterUnderTest, _ rest: String) throws {
        for table in ["indexed", "plain"] { try cluster.run("UPDATE \(table) \(rest)", .all) }
    }

    private func activities(_ text: String, _ cluster: ClusterUnderTest) throws -> String {
        try cluster.rows("EXPLAIN ANALYZE " + text).joined(separator: "\n")
    }

    @Test(arguments: [1, 5]) func frequentValuesAreScannedAndRareOnesLookedUp(nodes: Int) throws {
        let cluster = try cluster(nodes: nodes)
        for (condition, isScanned) in [
            ("v = 1", true), ("v != 0", true), ("v = 1 OR v = 2", true), ("w >= 0", true), ("w = 7", false),
            ("w < 4", false), ("v = 3 AND w = 7", false),
        ] {
            let texts = ["indexed", "plain"].map { "FROM \($0) WHERE \(condition)" }
            let shown = try activities("SELECT count(*) \(texts[0]) ALLOW FILTERING", cluster)
            #expect(shown.contains("scanning instead") == isScanned, "\(condition)")
            #expect(shown.contains("Choose the scan") == isScanned, "\(condition)")
            for form in [
                "count(*), sum(w) %", "* %", "* % LIMIT 7", "k, max(c) % GROUP BY k", "c % PER PARTITION LIMIT 2",
            ] {
                let pages = try texts.map {
                    Array(
                        try cluster.pages("SELECT \(form.replacing("%", with: $0)) ALLOW FILTERING", size: 333).joined()
                    )
                }
                #expect(pages[0] == pages[1] && !pages[0].isEmpty, "\(form): \(condition)")
            }
        }
    }

    /// The matches are in the first partitions of the ring, from which the estimate extrapolates.
    @Test func aMisleadingEstimateCostsOnlyASlice() throws {
        let cluster = try cluster(nodes: 1)
        for key in try cluster.rows("SELECT DISTINCT k FROM plain LIMIT 12") {
            try write(cluster, "SET v = 9 WHERE k = \(key) AND c IN (\(Self.list(10..<70)))")
        }
        let shown = try activities("SELECT k FROM indexed WHERE v = 9 LIMIT 1000", cluster)
        let (scan, search) = (shown.firstRange(of: "scanning instead"), shown.ranges(of: "The index matched").last)
        #expect(try #require(scan).lowerBound < #require(search).lowerBound)
        #expect(
            try cluster.rows("SELECT * FROM indexed WHERE v = 9")
                == cluster.rows("SELECT * FROM plain WHERE v = 9 ALLOW FILTERING"))
    }

    @Test func aRangeOfValuesInOnePartitionIsLookedUp() throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: 8, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE t (day int, c int, at int, PRIMARY KEY (day, c))", "CREATE INDEX ON t (at) USING 'sai'")
        for day in 0..<48 {
            try cluster.run("UPDATE t SET at = \(day) WHERE day = \(day) AND c IN (\(Self.list(0..<300)))", .all)
        }
        func isScanned(_ days: Range<Int>) throws -> Bool {
            try cluster.rows("EXPLAIN SELECT c FROM t WHERE at >= \(days.lowerBound) AND at < \(days.upperBound)")
                .contains { $0.contains("Choose the scan") }
        }
        #expect(try (0..<48).filter { try isScanned($0..<($0 + 1)) } == [])
        #expect(try isScanned(0..<48))
    }

    @Test func entriesThatMayNotMatchCauseNoScan() throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE t (k int, c int, ref text, v int, PRIMARY KEY (k, c))", "CREATE INDEX ON t (ref) USING 'sai'")
        for key in 1_000..<1_400 {
            try cluster.run(
                "UPDATE t SET ref = 'customer-\(key)', v = \(key) WHERE k = \(key) AND c IN (\(Self.list(0..<100)))",
                .all)
        }
        try cluster.flush()
        let range = try activities(
            "SELECT k FROM t WHERE ref >= 'customer-1100' AND ref < 'customer-1110' ALLOW FILTERING", cluster)
        #expect(range.contains("The index matched") && !range.contains("scanning instead"))
        for machine in cluster.machines {
            machine.disk.faults.failingPathPart = ".idx"
            machine.disk.faults.failureProbability = 1
        }
        try cluster.change("CREATE INDEX ON t (v) USING 'sai'")
        #expect(try !cluster.rows("EXPLAIN SELECT k FROM t WHERE v = 1100").contains { $0.contains("Choose the scan") })
    }

    @Test(arguments: [1, 5]) func tombstonesOfOtherRowsDoNotFailTheScan(nodes: Int) throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 50
        let cluster = try cluster(nodes: nodes, limits: limits)
        try cluster.run(
            "DELETE FROM indexed WHERE k IN (\(Self.list(stride(from: 0, to: 600, by: 4)))) AND c IN (1, 2, 3)", .all)
        #expect(try cluster.rows("SELECT count(*) FROM indexed WHERE v = 1") == ["750"])
        #expect(try cluster.rows("SELECT k FROM indexed WHERE v = 1").count == 750)
    }

    @Test func explainSaysWhatTheReplicasEvaluate() throws {
        let shown = try cluster(nodes: 5).rows("EXPLAIN SELECT sum(w) FROM plain WHERE v = 1 ALLOW FILTERING")
        #expect(shown.contains { $0.contains("On the replicas") && $0.contains("the filter and partial aggregates") })
    }

    /// Rows that INSERT has written are aggregated in batches, and the others one at a time.
    @Test(arguments: [1, 5]) func batchesAndSingleRowsHaveTheSameAggregates(nodes: Int) throws {
        let columns = "(k int, c int, t tinyint, n bigint, d double, f float, PRIMARY KEY (k, c))"
        let cluster = try ClusterUnderTest(
            nodes: nodes, replication: ClusterUnderTest.simple(min(3, nodes)), formats: .newest,
            "CREATE TABLE a \(columns)")
        var random = SeededGenerator(seed: 1)
        var (small, large, count) = (Int8(0), Int64(0), 0)
        for row in 0..<1_500 {
            let (t, n) = (Int8(truncatingIfNeeded: random.next()), Int64(truncatingIfNeeded: random.next()))
            let hasLarge = !random.oneIn(9)
            try cluster.run(
                "INSERT INTO a (k, c, t, d, f\(hasLarge ? ", n" : "")) "
                    + "VALUES (\(row % 7), \(row), \(t), \(t).1, \(t).3\(hasLarge ? ", \(n)" : ""))"
                    + (random.oneIn(50) ? " USING TTL 99999" : ""), .all)
            (small, large, count) = (small &+ t, large &+ (hasLarge ? n : 0), count + (hasLarge ? 1 : 0))
        }
        #expect(
            try cluster.rows("SELECT sum(t), sum(n), count(n), count(*) FROM a") == [
                "\(small) | \(large) | \(count) | 1500"
            ])
        // A function as the argument rules out batches.
        let selectors = [("avg", "t"), ("min", "n"), ("max", "t"), ("sum", "d"), ("avg", "f")]
        let types = ["t": "tinyint", "n": "bigint", "d": "double", "f": "float"]
        let direct = selectors.map { "\($0)(\($1))" }
        let converted = selectors.map { "\($0)(blob_as_\(types[$1] ?? "")(\(types[$1] ?? "")_as_blob(\($1))))" }
        let rows = try [direct, converted].map { try cluster.rows("SELECT \($0.joined(separator: ", ")) FROM a") }
        #expect(rows[0] == rows[1])
    }
}
