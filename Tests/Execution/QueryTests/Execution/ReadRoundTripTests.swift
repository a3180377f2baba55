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
