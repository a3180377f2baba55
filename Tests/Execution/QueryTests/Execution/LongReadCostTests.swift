import CQL
import Cluster
import Coordination
import DataModel
import SimulatedHost
import Storage
import Testing

@testable import Query

/// A read that returns little of what it reads must not take a round trip for each page or partition.
@Suite struct LongReadCostTests {
    private func cluster(keys: Range<Int>, rowCount: Int, byteCount: Int, limits: QueryLimits = QueryLimits()) throws
        -> ClusterUnderTest
    {
        let cluster = try ClusterUnderTest(
            limits: limits, formats: .newest, "CREATE TABLE ks.t (k int, c int, v int, p text, PRIMARY KEY (k, c))")
        let padding = String(repeating: "x", count: byteCount)
        let step = max(1, min(1_000, 200_000 / byteCount))
        for key in keys {
            for first in stride(from: 0, to: rowCount, by: step) {
                let list = (first..<min(first + step, rowCount)).map(String.init).joined(separator: ", ")
                try cluster.run("UPDATE t SET v = 1, p = '\(padding)' WHERE k = \(key) AND c IN (\(list))", .all)
            }
        }
        return cluster
    }

    private func roundTrips(_ statement: String, _ rows: [String], in cluster: ClusterUnderTest) throws -> UInt64 {
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(20), maximum: .milliseconds(20))
        let start = cluster.world.nowNanoseconds
        #expect(try Array(cluster.pages(statement, .all, size: 5_000).joined()) == rows, "\(statement.prefix(60))")
        return (cluster.world.nowNanoseconds - start) / 40_000_000
    }

    /// Ordinary pages would be 24 in the first case, and 16 in the second.
    @Test(arguments: [(1_200, 20_000), (80_000, 1)]) func pagesOfALongPartitionGrow(rowCount: Int, byteCount: Int)
        throws
    {
        let cluster = try cluster(keys: 0..<1, rowCount: rowCount, byteCount: byteCount)
        try cluster.run("UPDATE t SET v = 2 WHERE k = 0 AND c = \(rowCount - 7)", .all)
        #expect(try roundTrips("SELECT count(*) FROM t WHERE k = 0", ["\(rowCount)"], in: cluster) <= 6)
        #expect(
            try roundTrips("SELECT c FROM t WHERE k = 0 AND v = 2 ALLOW FILTERING", ["\(rowCount - 7)"], in: cluster)
                <= 6)
        guard rowCount < 5_000 else { return }
        #expect(try roundTrips("SELECT c FROM t WHERE k = 0", (0..<rowCount).map(String.init), in: cluster) <= 7)
    }

    /// Each is larger than an ordinary page.
    @Test func aCountOfVeryLargePartitionsReadsFourAtATime() throws {
        let cluster = try cluster(keys: 0..<24, rowCount: 70, byteCount: 20_000)
        let keys = (0..<24).map(String.init).joined(separator: ", ")
        #expect(try roundTrips("SELECT count(*) FROM t WHERE k IN (\(keys))", ["1680"], in: cluster) <= 12)
    }

    @Test func aSlowPageOfAnINEndsBetweenItsPartitions() throws {
        let cluster = try cluster(keys: 0..<48, rowCount: 35, byteCount: 20_000)
        let keys = (0..<48).map(String.init).joined(separator: ", ")
        let rows = (0..<48).flatMap { key in (0..<35).map { "\(key) | \($0)" } }
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(20), maximum: .milliseconds(20))
        let statement = "SELECT k, c FROM t WHERE k IN (\(keys)) USING TIMEOUT 400ms"
        #expect(try clientPages(statement, in: cluster) == rows)
    }

    /// The rows in the memtable let the pages grow, and the others are on a slow disk.
    @Test func anEnlargedPageThatIsTooSlowGivesWayToAnOrdinaryOne() throws {
        let cluster = try cluster(keys: 0..<1, rowCount: 1_200, byteCount: 20_000)
        for case let node? in cluster.nodes { try cluster.world.run { try await node.group.engine.flush() } }
        let padding = String(repeating: "x", count: 20_000)
        for row in -280..<0 { try cluster.run("UPDATE t SET p = '\(padding)' WHERE k = 0 AND c = \(row)", .all) }
        for machine in cluster.machines {
            machine.disk.faults.cacheMissProbability = 1
            machine.disk.faults.latency = SimulatedLatency(minimum: .milliseconds(10), maximum: .milliseconds(10))
        }
        #expect(try clientPages("SELECT c FROM t WHERE k = 0", in: cluster) == (-280..<1_200).map(String.init))
    }

    /// Neither stretch without a match takes the whole timeout, but the first page would need both.
    @Test(arguments: ["k = 0 AND ", ""]) func aSlowFilterReturnsTheMatchesThatItHolds(key: String) throws {
        let cluster = try cluster(keys: 0..<1, rowCount: 1_000, byteCount: 20_000)
        try cluster.run("UPDATE t SET v = 2 WHERE k = 0 AND c IN (330, 999)", .all)
        cluster.world.network.defaultLink.latency = SimulatedLatency(
            minimum: .milliseconds(20), maximum: .milliseconds(20))
        // A low priority keeps the pages from growing, so their number does not depend on the timeout.
        let (statement, start) = ("SELECT c FROM t WHERE \(key)v = 2 ALLOW FILTERING", cluster.world.nowNanoseconds)
        #expect(try clientPages(statement + " USING TIMEOUT 60s", shares: 100, in: cluster) == ["330", "999"])
        let timeout = (cluster.world.nowNanoseconds - start) / 1_000_000 * 85 / 100
        #expect(try clientPages(statement + " USING TIMEOUT \(timeout)ms", shares: 100, in: cluster) == ["330", "999"])
    }

    private func clientPages(_ statement: String, shares: Int = ServiceLevel.fullShares, in cluster: ClusterUnderTest)
        throws -> [String]
    {
        let node = try #require(cluster.nodes[0])
        let reads = node.group.engine.shards[0].reads
        var (found, state): ([String], [UInt8]?) = ([], nil)
        repeat {
            // Only the pages of a client, which has a permit, end early.
            var paged = RequestContext(consistency: .all, pageSize: 5_000, pagingState: state, keyspace: "ks")
            paged.permit = ReadPermit(reads, reads.coordinators, shares: shares)
            let context = paged
            defer { context.permit?.release() }
            let result = try cluster.world.run {
                try await node.execute(statement, [], context)
            }
            guard case .rows(let page) = result.kind else { break }
            found += NodeUnderTest.texts(page)
            state = page.pagingState
        } while state != nil
        return found
    }

    @Test func anEnlargedPageWhoseRowsBeginToMatchIsContinued() throws {
        let cluster = try cluster(keys: 0..<1, rowCount: 600, byteCount: 20_000)
        let matches = (300..<600).map(String.init)
        try cluster.run("UPDATE t SET v = 2 WHERE k = 0 AND c IN (\(matches.joined(separator: ", ")))", .all)
        let rows = matches.map { "\($0) | '\(String(repeating: "x", count: 20_000))'" }
        #expect(try roundTrips("SELECT c, p FROM t WHERE k = 0 AND v = 2 ALLOW FILTERING", rows, in: cluster) <= 16)
    }

    @Test(arguments: [(100, 1, 16), (1_000, 1, 1), (2_000, 4, 3)])
    func pagesGrowOnlyAsFarAsTheTimeAllows(milliseconds: UInt64, growth: Int, limit: Int) {
        #expect(PageGrowth.limit(after: milliseconds * 1_000_000, at: growth, within: .seconds(5)) == limit)
    }

    @Test func aDifferenceInAnEnlargedPageIsMerged() throws {
        let cluster = try cluster(keys: 0..<1, rowCount: 600, byteCount: 20_000)
        try cluster.alone(1) { try $0.run("DELETE FROM t WHERE k = 0 AND c IN (200, 500)", on: 1, .one) }
        #expect(try roundTrips("SELECT count(*) FROM t WHERE k = 0", ["598"], in: cluster) <= 30)
    }

    /// Each ordinary page has fewer tombstones than the limit, and an enlarged one has more.
    @Test func anEnlargedPageFailsNoReadOnItsTombstones() throws {
        var limits = QueryLimits()
        limits.tombstoneFailureCount = 1_500
        let cluster = try cluster(keys: 0..<1, rowCount: 30_000, byteCount: 1, limits: limits)
        for first in stride(from: 0, to: 30_000, by: 5_000) {
            let list = stride(from: first, to: first + 5_000, by: 5).map(String.init).joined(separator: ", ")
            try cluster.run("DELETE FROM t WHERE k = 0 AND c IN (\(list))", .all)
        }
        #expect(try cluster.rows("SELECT count(*) FROM t WHERE k = 0", .all) == ["24000"])
    }

    /// Each partition is a little larger than its share of a full window.
    @Test func largePartitionsOfAnINAreReadSeveralAtATime() throws {
        let cluster = try cluster(keys: 0..<64, rowCount: 30, byteCount: 5_000)
        let keys = (0..<64).map(String.init).joined(separator: ", ")
        #expect(try roundTrips("SELECT count(*) FROM t WHERE k IN (\(keys))", ["1920"], in: cluster) <= 10)
        let rows = (0..<64).flatMap { key in (0..<30).map { "\(key) | \($0)" } }
        #expect(try roundTrips("SELECT k, c FROM t WHERE k IN (\(keys))", rows, in: cluster) <= 10)
    }
}
