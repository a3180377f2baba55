import Cluster
import Coordination
import DataModel
import SimulatedHost
import Testing

@testable import Query

/// What small pages cost when replicas count rows that the coordinator does not return.
@Suite struct ShortReadCostTests {
    @Test(arguments: ["k", "k, c"], ["dropped column", "missed deletions"])
    func aSmallLimitPassesHiddenRowsInFewRoundTrips(key: String, cause: String) throws {
        let cluster = try ClusterUnderTest("CREATE TABLE ks.t (k int, c int, old int, PRIMARY KEY (\(key)))")
        let (count, row) = (2_000, key == "k" ? "" : " AND c = 0")
        for number in 0..<count { try cluster.run("UPDATE t SET old = 1 WHERE k = \(number)\(row)", .all) }
        if cause == "dropped column" {
            try cluster.change("ALTER TABLE t DROP old", formats: .first)
        } else {
            try cluster.alone(0) {
                for number in 0..<count { try $0.run("DELETE FROM t WHERE k = \(number)", .one) }
            }
        }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(5), maximum: .milliseconds(5))
        let start = cluster.world.nowNanoseconds
        #expect(try cluster.rows("SELECT k FROM t LIMIT 1") == [])
        #expect((cluster.world.nowNanoseconds - start) / 10_000_000 < 100)
    }

    /// Each partition has nine deleted rows, and three that only the replicas count. Many pages end inside one.
    @Test(arguments: [1, 2, 3, 5]) func aScanJustBelowTheTombstoneLimitSucceeds(limit: Int) throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 1_000
        let cluster = try ClusterUnderTest(
            limits: limits, "CREATE TABLE ks.t (k int, c int, old int, PRIMARY KEY (k, c))")
        for key in 0..<111 {
            try cluster.run("DELETE FROM t WHERE k = \(key) AND c IN (0, 1, 2, 3, 4, 5, 6, 7, 8)", .all)
            try cluster.run("UPDATE t SET old = 1 WHERE k = \(key) AND c IN (9, 10, 11)", .all)
        }
        try cluster.change("ALTER TABLE t DROP old", formats: .first)
        #expect(try cluster.rows("SELECT k FROM t LIMIT \(limit)") == [])
    }

    @Test(arguments: [400, 1_000]) func aLargePerPartitionLimitIsNotReadForEveryPage(quota: Int) throws {
        let cluster = try ClusterUnderTest(
            nodes: 4, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE ks.t (k int, c int, v text, PRIMARY KEY (k, c))")
        let (rows, value) = ((0..<600).map(String.init).joined(separator: ", "), String(repeating: "v", count: 100))
        for key in 0..<4 { try cluster.run("UPDATE t SET v = '\(value)' WHERE k = \(key) AND c IN (\(rows))", .all) }
        let costs = try [("", 600), (" PER PARTITION LIMIT \(quota)", min(quota, 600))].map { limit, rowCount in
            let before = try cluster.sentByteCount()
            #expect(try cluster.pages("SELECT * FROM t" + limit, size: 20).joined().count == 4 * rowCount)
            return try cluster.sentByteCount() - before
        }
        #expect(costs[0] > 50_000 && costs[1] < 2 * costs[0])
    }
}

extension ClusterUnderTest {
    /// The bytes that all nodes have sent each other.
    func sentByteCount() throws -> Int {
        try nodes.compactMap { $0?.group.coordination.services.messages }.reduce(0) { total, messages in
            try total + world.run { await messages.traffic() }.reduce(0) { $0 + Int($1.counts.sentBytes) }
        }
    }
}
