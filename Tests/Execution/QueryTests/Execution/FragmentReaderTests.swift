import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Storage
import TestSupport
import Testing

@testable import Query

/// The ways in which a replica can read the same partitions give the same page.
@Suite struct FragmentReaderTests {
    private func change(_ random: inout SeededGenerator, hasStatics: Bool) -> String {
        let (key, row, value) = (random.below(80), random.below(2), random.below(100))
        return switch random.below(12) {
        case 0: "DELETE FROM t WHERE k = \(key)"
        case 1: "DELETE FROM t WHERE k = \(key) AND c >= \(row)"
        case 2: "DELETE FROM t WHERE k = \(key) AND c = \(row)"
        case 3: "UPDATE t SET v = null WHERE k = \(key) AND c = \(row)"
        case 4: "UPDATE t SET m = m + {\(value)} WHERE k = \(key) AND c = \(row)"
        case 5: "UPDATE t USING TTL 1000 SET v = '\(value)' WHERE k = \(key) AND c = \(row)"
        case 6 where hasStatics: "UPDATE t SET s = \(value) WHERE k = \(key)"
        default:
            "INSERT INTO t (k, c, v) VALUES (\(key), \(row), '\(String(repeating: "v", count: value * value / 3))')"
        }
    }

    @Test(arguments: seeds(2, long: 10), [(1, false), (4, false), (4, true)])
    func manyRowsAtOnceAreThoseOfACursorForEach(seed: UInt64, shape: (shards: Int, hasStatics: Bool)) throws {
        let cluster = try ClusterUnderTest(
            nodes: 1, shards: shape.shards, seed: seed, replication: ClusterUnderTest.simple(1), formats: .newest,
            "CREATE TABLE t (k int, c int, v text, m set<int>, \(shape.hasStatics ? "s int STATIC, " : "")PRIMARY KEY (k, c))"
        )
        var random = SeededGenerator(seed: seed)
        for step in 1...300 {
            try cluster.run(change(&random, hasStatics: shape.hasStatics), .one)
            if step % 110 == 0 { try cluster.flush() }
        }
        let group = try #require(cluster.nodes[0]).group
        let text = "SELECT * FROM t WHERE k IN (\((0..<90).map(String.init).joined(separator: ", "))) AND c = 1"
        let (table, commands) = try cluster.world.run {
            try await group.run(on: 0) { executor in
                let plan = try #require(try executor.parse(text, keyspace: "ks").pushablePlan)
                let context = RequestContext(consistency: .one)
                let read = try executor.reader.makeRead(plan, executor.bindings([], context), context)
                return (plan.table, read.commands.sorted { $0.partitions.start < $1.partitions.start })
            }
        }
        let now = cluster.machines[0].host.time.wallSeconds
        func page(_ commands: ArraySlice<ReadCommand>, shares: Int = ServiceLevel.fullShares) throws -> ReadPage {
            var request = table.pageRequest(commands[commands.startIndex], nowSeconds: now, rowLimit: 1_000)
            (request.further, request.shares) = (Array(commands.dropFirst()), shares)
            return try cluster.world.run { [request] in try await group.coordination.replica.page(request) }
        }
        func rows(_ page: ReadPage) throws -> [[UInt8]] {
            let cursor = MergedPage(pages: [page], covered: nil).cursor(isReversed: false)
            var found: [[UInt8]] = []
            while case let step = try cursor.step(), step != .end {
                if step == .row { found.append([UInt8](cursor.key) + cursor.clustering + cursor.row) }
            }
            return found
        }
        // A read of low priority uses only cursors.
        let separate = try commands.indices.map { try page(commands[$0...$0], shares: 100) }
        let (atOnce, byCursors) = (try page(commands[...]), try page(commands[...], shares: 100))
        #expect(atOnce.liveRowCount > 20)
        #expect(try rows(atOnce) == separate.flatMap(rows))
        #expect(atOnce.tombstoneCount == separate.reduce(0) { $0 + $1.tombstoneCount })
        #expect(atOnce.digest == byCursors.digest)
        #expect(try commands.indices.map { try page(commands[$0...$0]).digest } == separate.map(\.digest))
    }
}
