import CQL
import Cluster
import Coordination
import DataModel
import SimulatedHost
import Testing

@testable import Query

/// The sequential round trips of large reads on six nodes, measured in virtual time.
@Suite struct ReadRoundTripTests {
    private func roundTrips(_ text: String, _ level: Consistency, _ cluster: ClusterUnderTest, pageSize: Int = -1)
        throws -> (rows: [String], count: Int)
    {
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(20), maximum: .milliseconds(20))
        cluster.world.network.defaultLink.windowByteCount = 16 << 20
        // This opens the connections.
        try cluster.run(text, level, pageSize: pageSize)
        let start = cluster.world.nowNanoseconds
        guard case .rows(let rows) = try cluster.run(text, level, pageSize: pageSize).kind else { return ([], 0) }
        return (NodeUnderTest.texts(rows), Int((cluster.world.nowNanoseconds - start) / 40_000_000))
    }

    private func list(_ numbers: some Sequence<Int>) -> String { numbers.map(String.init).joined(separator: ", ") }

    /// One row in 40 matches, so that the index costs less than a scan.
    @Test func aThousandRowsByKeyOrByIndexShareTheirRequests() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE t (k int, c int, v int, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (v)")
        for start in stride(from: 0, to: 1_000, by: 50) {
            let keys = list(start..<(start + 50))
            try cluster.run("UPDATE t SET v = 1 WHERE k IN (\(keys)) AND c = 0", .all)
            try cluster.run("UPDATE t SET v = 2 WHERE k IN (\(keys)) AND c IN (\(list(1..<40)))", .all)
        }
        #expect(try cluster.rows("EXPLAIN SELECT k FROM t WHERE v = 1").contains { $0.contains("Choose the index") })
        for level in [Consistency.one, .quorum] {
            let byKey = try roundTrips("SELECT k FROM t WHERE k IN (\(list(0..<1_000))) AND c = 0", level, cluster)
            #expect(byKey.rows == (0..<1_000).map(String.init))
            #expect(byKey.count == 1)
            for pageSize in [1_000, 5_000] {
                let byIndex = try roundTrips("SELECT k FROM t WHERE v = 1", level, cluster, pageSize: pageSize)
                #expect(byIndex.rows.sorted() == byKey.rows.sorted())
                #expect(byIndex.count <= 3)
            }
        }
    }

    /// A replica counts each of these partitions as a row, although none has the wanted one.
    @Test func aSmallLimitDoesNotTakeARoundTripForEachStaticRow() throws {
        let cluster = try ClusterUnderTest(
            nodes: 2, replication: ClusterUnderTest.simple(2), formats: .newest,
            "CREATE TABLE t (k int, c int, s int STATIC, PRIMARY KEY (k, c))")
        for start in stride(from: 0, to: 1_000, by: 50) {
            try cluster.run("UPDATE t SET s = 1 WHERE k IN (\(list(start..<(start + 50))))", .all)
        }
        let found = try roundTrips("SELECT k FROM t WHERE c = 7 LIMIT 1 ALLOW FILTERING", .quorum, cluster)
        #expect(found.rows.isEmpty)
        #expect(found.count <= 12)
    }

    /// The matches are larger than the table's mean. Replicas stop early if the client wants their large column.
    @Test(arguments: [(1_500, "k"), (8_000, "k"), (1_500, "k, w")])
    func aThousandLargerMatchesTakeAtMostTwoRoundTrips(size: Int, selectors: String) throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE t (k int, c int, v int, w text, PRIMARY KEY (k, c))",
            "CREATE INDEX ON t (v)")
        let value = String(repeating: "w", count: size)
        for start in stride(from: 0, to: 1_000, by: 10) {
            let keys = list(start..<(start + 10))
            try cluster.run("UPDATE t SET v = 1, w = '\(value)' WHERE k IN (\(keys)) AND c = 0", .all)
            try cluster.run("UPDATE t SET v = 2 WHERE k IN (\(keys)) AND c IN (\(list(1..<100)))", .all)
        }
        let text = "SELECT \(selectors) FROM t WHERE v = 1"
        #expect(try cluster.rows("EXPLAIN \(text)").contains { $0.contains("Choose the index") })
        // The choice of replicas changes with the first latencies, so the connections to all of them are opened.
        _ = try roundTrips(text, .all, cluster)
        for pageSize in [1_000, 5_000] {
            let (rows, count) = try roundTrips(text, .quorum, cluster, pageSize: pageSize)
            #expect(rows.count == 1_000)
            #expect(count == (selectors == "k" ? 1 : 2), "page size \(pageSize)")
        }
    }

    @Test(arguments: [1, 16]) func replicasSendTheirMatchesWithTheSearchUnlessTheyDiffer(shards: Int) throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, shards: shards, formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, v int, w int)",
            "CREATE INDEX ON t (v)", "ALTER TABLE t WITH read_repair = 'NONE'")
        for key in 0..<200 { try cluster.run("INSERT INTO t (k, v, w) VALUES (\(key), \(key % 10), 0)", .all) }
        let (text, inOrder) = (
            "SELECT k, w FROM t WHERE v = 1", try cluster.rows("SELECT k FROM t").compactMap { Int($0) }
        )
        let matches = inOrder.filter { $0 % 10 == 1 }
        for level in [Consistency.one, .quorum, .all] {
            let (rows, count) = try roundTrips(text, level, cluster)
            #expect(rows == matches.map { "\($0) | 0" })
            #expect(count == 1, "\(level)")
        }
        // One replica has a newer column of one match, no longer matches another, and alone matches a third row.
        let added = try #require(inOrder.first { $0 % 10 != 1 })
        for (key, change) in [(matches[3], "w = 1"), (matches[9], "v = 2"), (added, "v = 1")] {
            let node = try #require(
                try (0..<6).first { try !cluster.own("SELECT k FROM t WHERE k = \(key)", $0).isEmpty })
            try cluster.alone(node) { try $0.run("UPDATE t SET \(change) WHERE k = \(key)", on: node, .one) }
        }
        let (rows, count) = try roundTrips(text, .all, cluster)
        let expected = inOrder.filter { $0 == added || $0 % 10 == 1 && $0 != matches[9] }
        #expect(rows == expected.map { "\($0) | \($0 == matches[3] ? 1 : 0)" })
        #expect(count <= 3)
        let trace = try cluster.rows("EXPLAIN ANALYZE \(text)", .all)
        #expect(trace.contains { $0.contains("On the replicas") })
        #expect(trace.contains { $0.contains("The replicas have read 18 of the matches") })
    }

    @Test func aSlowDiskDoesNotHoldUpASearchForAllItsRows() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, shards: 1, formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, v int, w text)",
            "CREATE INDEX ON t (v)")
        for key in 0..<90 {
            try cluster.run(
                "INSERT INTO t (k, v, w) VALUES (\(key), 1, '\(String(repeating: "w", count: 5_000))')", .all)
        }
        try cluster.flush()
        // A restart empties the caches.
        for index in cluster.nodes.indices {
            cluster.kill(index)
            try cluster.restart(index)
        }
        for machine in cluster.machines {
            machine.disk.faults.cacheMissProbability = 1
            machine.disk.faults.latency = SimulatedLatency(minimum: .milliseconds(40), maximum: .milliseconds(40))
        }
        let start = cluster.world.nowNanoseconds
        #expect(try cluster.rows("SELECT k FROM t WHERE v = 1").count == 90)
        // A replica's 45 blocks, one after another, take 1.8 s.
        #expect((80..<1_200).contains((cluster.world.nowNanoseconds - start) / 1_000_000))
    }

    @Test func rowsThatOverflowTheSharedRequestsAreReadLater() throws {
        let cluster = try ClusterUnderTest(nodes: 6, formats: .newest, "CREATE TABLE t (k int PRIMARY KEY, v text)")
        let values = (0..<300).map { String(repeating: "v", count: $0 > 40 && $0 % 10 == 0 ? 200_000 : 1) }
        for (key, value) in values.enumerated() {
            try cluster.run("UPDATE t SET v = '\(value)' WHERE k = \(key)", .all)
        }
        let rows = try cluster.rows("SELECT k, v FROM t WHERE k IN (\(list(0..<300)))")
        #expect(rows.elementsEqual(values.enumerated().map { "\($0) | '\($1)'" }))
    }

    @Test func theRangesOfAnAggregateAreReadAtOnce() throws {
        let cluster = try ClusterUnderTest(
            nodes: 6, formats: .newest, "CREATE TABLE t (k int, c int, n int, d double, v text, PRIMARY KEY (k, c))")
        let value = String(repeating: "v", count: 4_000)
        for key in 0..<300 {
            try cluster.run(
                "UPDATE t SET n = 1, d = 1, v = '\(value)' WHERE k = \(key) AND c IN (\(list(0..<40)))", .all)
        }
        let first = try cluster.rows("SELECT k FROM t LIMIT 1")[0]
        // A floating-point sum is added up in row order.
        let inOrder = try roundTrips("SELECT sum(d) FROM t", .quorum, cluster)
        let atOnce = try roundTrips("SELECT k, sum(n) FROM t", .quorum, cluster)
        #expect(atOnce.rows == ["\(first) | 12000"])
        #expect(2 * atOnce.count <= inOrder.count)
    }
}
