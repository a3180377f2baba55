import CQL
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Ends with the reply; with nil when the read is for the general way.
private final class AwaitedReply: Awaited<[UInt8]?>, FastObserver, @unchecked Sendable {
    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {}
    func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) { finish(end == .agreed ? read.reply.array() : nil) }
}

/// Tests of reads that the hot path holds against other replicas, of a table `t (k, c, v, m set<int>, s STATIC)`.
protocol HotReads {}

extension HotReads {
    /// The rows with which the hot path of a node answers; nil when it leaves the read to the general way.
    func hotRows(
        _ text: String, _ cluster: ClusterUnderTest, _ level: Consistency = .all, pageSize: Int32? = nil,
        on node: Int = 0
    ) throws -> (rows: [[[UInt8]?]], hasMore: Bool)? {
        let group: ShardGroup = try #require(cluster.nodes[node]).group
        for shard in group.executors.indices {
            let reply: [UInt8]? = try cluster.world.run {
                try await group.run(on: shard) { executor in
                    let prepared = try executor.parse(text, keyspace: "ks")
                    let statement = try #require(executor.fastStatement(prepared))
                    var options = QueryOptions(consistency: level)
                    var writer = ByteWriter()
                    let observer = AwaitedReply()
                    options.pageSize = pageSize
                    writer.writeExecute(statementID: prepared.id.bytes, options: options, values: [], version: .v4)
                    let body: [UInt8] = writer.array()
                    let parameters = try ExecuteRequest(decoding: body.span.bytes, version: .v4).parameters
                    let outcome = try body.withUnsafeBytes {
                        try executor.hotPath.read(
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
    func texts(_ rows: [[[UInt8]?]]) -> [String] {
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

    /// Writes to all of the first three nodes or to one alone, and holds what the hot path of a node answers against the general way.
    func checkRandomReads(_ cluster: ClusterUnderTest, seed: UInt64, on reader: Int = 0, isIndexed: Bool = false) throws
    {
        var random = SeededGenerator(seed: seed)
        var (answered, left) = (0, 0)
        for _ in 0..<80 {
            let (node, written) = (random.below(3), change(&random))
            if random.oneIn(3) {
                try cluster.alone(node) { try $0.run(written, on: node, .one) }
            } else {
                try cluster.run(written, on: node, .all)
            }
            let bounds: [String] = [
                "", " AND c = \(random.below(12))", " AND c >= \(random.below(8))", " AND c < \(4 + random.below(8))",
            ]
            let filter: String = random.oneIn(3) || isIndexed ? " AND v > 40" : ""
            let text: String =
                "SELECT \(["c, v", "c, v", "count(*), max(v)", "c, writetime(v)"][random.below(4)])\(random.oneIn(2) ? ", s" : "") "
                + "FROM t WHERE k = \(random.below(3))\(bounds[random.below(4)])\(filter) "
                + (isIndexed ? "" : "ORDER BY c \(random.oneIn(2) ? "ASC" : "DESC")")
                + "\(random.oneIn(2) ? " LIMIT \(1 + random.below(4))" : "")"
                + " ALLOW FILTERING"
            let hot = try hotRows(text, cluster, on: reader)
            let wanted: [String] = try cluster.rows(text, .all)
            if let hot { #expect(texts(hot.rows) == wanted, "seed \(seed): \(text)") }
            if hot == nil { left += 1 } else { answered += 1 }
        }
        #expect(answered >= 10 && left >= 10, "seed \(seed): \(answered) answered, \(left) left")
    }

    private func rowChange(_ random: inout SeededGenerator, of row: Int) -> String {
        let (column, value, key) = (random.oneIn(2) ? "v" : "w", random.below(100), "k = 1 AND c = \(row)")
        return switch random.below(10) {
        case 0, 1: "DELETE FROM plain WHERE \(key)"
        case 2, 3, 4: "DELETE \(column) FROM plain WHERE \(key)"
        case 5: "INSERT INTO plain (k, c, \(column)) VALUES (1, \(row), \(value))"
        case 6: "INSERT INTO plain (k, c, \(column)) VALUES (1, \(row), \(value)) USING TTL 100000"
        case 7: "UPDATE plain SET \(column) = \(value) WHERE \(key)"
        default: "UPDATE plain SET v = \(value), w = \(value) WHERE \(key)"
        }
    }

    /// The same for the single-row path, which needs a table without static columns: `plain (k, c, v, w)`.
    func checkRandomRowReads(_ cluster: ClusterUnderTest, seed: UInt64, on reader: Int = 0) throws {
        var random = SeededGenerator(seed: seed)
        var (answered, left) = (0, 0)
        for _ in 0..<80 {
            let row: Int = random.below(3)
            for _ in 0..<2 {
                let (node, written) = (random.below(3), rowChange(&random, of: row))
                if random.oneIn(3) {
                    try cluster.alone(node) { try $0.run(written, on: node, .one) }
                } else {
                    try cluster.run(written, on: node, .all)
                }
            }
            let columns: String = ["c", "c, v", "w", "v, w"][random.below(4)]
            let text = "SELECT \(columns) FROM plain WHERE k = 1 AND c = \(row)"
            let hot = try hotRows(text, cluster, on: reader)
            let wanted: [String] = try cluster.rows(text, .all)
            if let hot { #expect(texts(hot.rows) == wanted, "seed \(seed): \(text)") }
            if hot == nil { left += 1 } else { answered += 1 }
        }
        #expect(answered >= 10 && left >= 10, "seed \(seed): \(answered) answered, \(left) left")
    }
}
