import CQL
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Slices that the hot path reads here and holds against the digests of other replicas.
@Suite struct ComparedSliceTests {
    /// Ends with the reply; with nil when the read is for the general way.
    private final class Observer: Awaited<[UInt8]?>, FastObserver, @unchecked Sendable {
        func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {}
        func rowReadEnded(_ read: RowRead, _ end: RowReadEnd) { finish(end == .agreed ? read.reply.array() : nil) }
    }

    private func cluster(seed: UInt64 = 1) throws -> ClusterUnderTest {
        try ClusterUnderTest(
            seed: seed, "CREATE TABLE ks.t (k int, c int, v int, m set<int>, s int STATIC, PRIMARY KEY (k, c))")
    }

    /// The rows with which the hot path of the first node answers; nil when it leaves the read to the general way.
    private func hotRows(
        _ text: String, _ cluster: ClusterUnderTest, _ level: Consistency = .all, pageSize: Int32? = nil
    ) throws -> (rows: [[[UInt8]?]], hasMore: Bool)? {
        let group: ShardGroup = try #require(cluster.nodes[0]).group
        for shard in group.executors.indices {
            let reply: [UInt8]? = try cluster.world.run {
                try await group.run(on: shard) { executor in
                    let prepared = try executor.parse(text, keyspace: "ks")
                    let statement = try #require(executor.fastStatement(prepared))
                    var options = QueryOptions(consistency: level)
                    var writer = ByteWriter()
                    let observer = Observer()
                    options.pageSize = pageSize
                    writer.writeExecute(statementID: prepared.id.bytes, options: options, values: [], version: .v4)
                    let body: [UInt8] = writer.array()
                    let parameters = try ExecuteRequest(decoding: body.span.bytes, version: .v4).parameters
                    let outcome = try body.withUnsafeBytes {
                        try executor.readFast(
                            statement, FastRequest(parameters, body: $0, version: .v4), observer: observer,
                            into: &writer)
                    }
                    guard case .pending = outcome else { return nil }
                    return await observer.wait()
                }
            }
            guard let reply else { continue }
            let header = FrameHeader(version: .v4, flags: [], stream: 0, opcode: .result, bodyByteCount: reply.count)
            guard case .rows(let rows) = try Response.decode(header, reply.span.bytes).response else { return nil }
            return (rows.rows(in: reply.span.bytes), rows.metadata.pagingState != nil)
        }
        return nil
    }

    /// Of columns that are numbers.
    private func texts(_ rows: [[[UInt8]?]]) -> [String] {
        rows.map { $0.map { $0.map { "\($0.reduce(0) { $0 << 8 | Int($1) })" } ?? "null" }.joined(separator: " | ") }
    }

    private func change(_ random: inout SeededGenerator) -> String {
        let (key, row, value) = (random.below(3), random.below(12), random.below(100))
        return switch random.below(16) {
        case 0, 1: "DELETE FROM t WHERE k = \(key) AND c = \(row)"
        case 2: "DELETE FROM t WHERE k = \(key) AND c > \(row) AND c < \(row + 3)"
        case 3: "DELETE v FROM t WHERE k = \(key) AND c = \(row)"
        case 4: "UPDATE t SET s = \(value) WHERE k = \(key)"
        case 5: "UPDATE t SET m = m + {\(value)} WHERE k = \(key) AND c = \(row)"
        case 6, 7: "UPDATE t SET v = \(value) WHERE k = \(key) AND c = \(row)"
        case 8: "INSERT INTO t (k, c, v) VALUES (\(key), \(row), \(value)) USING TTL 100000"
        default: "INSERT INTO t (k, c, v) VALUES (\(key), \(row), \(value))"
        }
    }

    @Test(arguments: [UInt64(1), 2, 3]) func whatIsAnsweredAtOnceIsWhatAllReplicasHaveTogether(seed: UInt64) throws {
        let cluster = try cluster(seed: seed)
        var random = SeededGenerator(seed: seed)
        var (answered, left) = (0, 0)
        for _ in 0..<80 {
            let (node, written) = (random.below(3), change(&random))
            if random.oneIn(3) {
                try cluster.alone(node) { try $0.run(written, on: node, .one) }
            } else {
                try cluster.run(written, on: node, .all)
            }
            let bound: String = ["", " AND c >= \(random.below(8))", " AND c < \(4 + random.below(8))"][random.below(3)]
            let text =
                "SELECT c, v, s FROM t WHERE k = \(random.below(3))\(bound) ORDER BY c \(random.oneIn(2) ? "ASC" : "DESC")"
                + (random.oneIn(2) ? " LIMIT \(1 + random.below(4))" : "")
            let hot = try hotRows(text, cluster)
            let wanted: [String] = try cluster.rows(text, .all)
            if let hot { #expect(texts(hot.rows) == wanted, "seed \(seed): \(text)") }
            if hot == nil { left += 1 } else { answered += 1 }
        }
        #expect(answered >= 10 && left >= 10, "seed \(seed): \(answered) answered, \(left) left")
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
}
