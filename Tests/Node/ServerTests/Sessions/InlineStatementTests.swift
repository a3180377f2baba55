import CQL
import DataModel
import NodeCore
import NodeRuntime
import Primitives
import Testing

@testable import Simulation

/// Ordinary statements stay on the hot path, and give the results of the general path, which a traced request takes.
@Suite struct InlineStatementTests {
    private struct Client {
        let nodes: OperatedCluster
        let wire: WireClient

        var generalCount: UInt64 {
            get async throws {
                try await nodes[0].perform { $0.services.statements.reduce(0) { $0 + $1.arrivedCount } }
            }
        }

        /// Returns all pages, and checks which path they took.
        @discardableResult
        func pages(_ text: String, _ values: [BoundValue], isTraced: Bool = false, pageSize: Int32 = 100) async throws
            -> [[[[UInt8]?]]]
        {
            let statement = try await wire.prepare(text)
            let before = try await generalCount
            var options = QueryOptions(consistency: .all)
            options.pageSize = pageSize
            var pages: [[[[UInt8]?]]] = []
            repeat {
                wire.send(
                    wire.message(.execute, stream: 1, flags: isTraced ? .tracing : []) { [options] in
                        $0.writeExecute(
                            statementID: statement.statementID, resultMetadataID: statement.resultMetadataID,
                            options: options, values: values, version: wire.version)
                    })
                let response = try await wire.next()
                #expect(response.error == nil, "\(text)")
                guard case .rows(let rows) = try response.decoded() else { break }
                pages.append(try response.rows())
                options.pagingState = rows.metadata.pagingState
            } while options.pagingState != nil
            #expect(try await (generalCount > before) == isTraced, "\(text)")
            return pages
        }
    }

    private static let one: [BoundValue] = [.bytes([0, 0, 0, 1])]

    private static let writes = [
        "UPDATE k.w SET v = ? WHERE k IN (1, 2, 3, 4) AND c IN (1, 2, 3, 4, 5, 6, 7, 8)",
        "UPDATE k.w SET v = 5, m[?] = 2, s = 3 WHERE k = 1 AND c = 4",
        "UPDATE k.w SET at = toTimestamp(now()) WHERE k = ? AND c = 2", "DELETE FROM k.w WHERE k = ? AND c > 7",
        "DELETE v FROM k.w WHERE k IN (?, 3) AND c = 3",
        "UPDATE k.t SET v = ? WHERE id IN (1, 2, 3, 4, 5)",
        "UPDATE k.t USING TIMEOUT 5s SET v = ? WHERE id IN (6, 7)",
        "UPDATE k.t USING TIMEOUT 5s SET v = ? WHERE id = 8",
    ]

    private static let reads = [
        "SELECT v, writetime(v), ttl(v) FROM k.t WHERE id = ?", "SELECT JSON * FROM k.t WHERE id = ?",
        "SELECT JSON * FROM k.w WHERE k = ?",
        "SELECT * FROM k.w WHERE k = ? ORDER BY c DESC LIMIT 5", "SELECT c, m[?] FROM k.w WHERE k = 1",
        "SELECT c FROM k.w WHERE k = 1 AND c IN (?, 5, 3, 9)",
        "SELECT count(*), sum(v) FROM k.w WHERE k = ?", "SELECT count(*) FROM k.w WHERE k = 9 AND c > ?",
        "SELECT c FROM k.w WHERE k = 1 AND v = ? ALLOW FILTERING",
        "SELECT c, max(v) FROM k.w WHERE k = ? GROUP BY k, c", "SELECT DISTINCT k, s FROM k.w WHERE k = ?",
        "SELECT v FROM k.t WHERE id = ? USING TIMEOUT 5s", "SELECT * FROM k.w WHERE k = ? USING TIMEOUT 1m",
        "SELECT v FROM k.t WHERE id IN (?)", "SELECT * FROM k.w WHERE k IN (?)",
    ]

    @Test(arguments: ["1", "3"]) func aBoundListWithOneKeyIsAPlainRead(replication: String) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: replication, shardCount: 2) { nodes in
            let client = Client(nodes: nodes, wire: try await nodes.cluster.clients.start(on: nodes[0]))
            _ = try await client.wire.query("CREATE TABLE k.w (k int, c int, v int, PRIMARY KEY (k, c))")
            try await nodes.letTimePass(.seconds(1))
            for key: UInt8 in 1...6 {
                let list: [BoundValue] = [.bytes([0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, key])]
                try await client.pages("UPDATE k.w SET v = \(key) WHERE k IN ? AND c IN (1, 2, 3)", list)
                for text in ["SELECT * FROM k.w WHERE k IN ?", "SELECT * FROM k.w WHERE k IN ? AND c = 2"] {
                    let expected = try await client.pages(text, list, isTraced: true, pageSize: 2)
                    #expect(try await client.pages(text, list, pageSize: 2) == expected && !expected[0].isEmpty)
                }
            }
            let select = try await client.wire.prepare("SELECT * FROM k.w WHERE k IN ? AND c = 2")
            for bytes: [UInt8] in [[0, 0, 0, 1, 0, 0, 0, 3, 0, 0, 1], [0, 0, 0, 2, 0, 0, 0, 4, 0, 0, 0, 1]] {
                client.wire.send(client.wire.executions(select, [[.bytes(bytes)]]))
                #expect(try await client.wire.next().error?.code == 0x2200)
            }
        }
    }

    @Test func oneNamedValueCanFillSeveralColumns() throws {
        try OperatedCluster.run(["a"], replication: "1") { nodes in
            let wire = try await nodes.cluster.clients.start(on: nodes[0], version: .v4)
            _ = try await wire.query("CREATE TABLE k.b (k int PRIMARY KEY, a blob, b blob, c blob, d blob)")
            let statement = try await wire.prepare("INSERT INTO k.b (k, a, b, c, d) VALUES (1, :v, :v, :v, :v)")
            let value = [UInt8](repeating: 7, count: 0x8000)
            wire.send(
                wire.message(.execute, stream: 1) {
                    $0.writeExecuteStart(statementID: statement.statementID, version: .v4)
                    $0.write([0, 1, 0x41, 0, 1, 0, 1, UInt8(ascii: "v"), 0, 0, 0x80, 0] + value)
                })
            #expect(try await wire.next().error == nil)
            #expect(try await wire.query("SELECT a, b, c, d FROM k.b").rows() == [[value, value, value, value]])
            let client = Client(nodes: nodes, wire: wire)
            let ttl = try await wire.prepare("INSERT INTO k.b (k) VALUES (2) USING TTL ?")
            let before = try await client.generalCount
            wire.send(
                wire.message(.execute, stream: 1) {
                    $0.writeExecute(
                        statementID: ttl.statementID, options: QueryOptions(), values: [.bytes([0, 0, 0, 0, 9])],
                        version: .v4)
                })
            #expect(try await wire.next().error != nil)
            #expect(try await client.generalCount == before + 1)
        }
    }

    @Test(arguments: [("1", ProtocolVersion.v3), ("2", .v4), ("3", .v5)])
    func bothPathsAgree(replication: String, version: ProtocolVersion) throws {
        try OperatedCluster.run(["a", "a", "a"], replication: replication, shardCount: 2) { nodes in
            let client = Client(
                nodes: nodes, wire: try await nodes.cluster.clients.start(on: nodes[0], version: version))
            _ = try await client.wire.query(
                "CREATE TABLE k.w (k int, c int, v int, at timestamp, m map<int, int>, s int STATIC, PRIMARY KEY (k, c))"
            )
            try await nodes.letTimePass(.seconds(1))
            for text in Self.writes { try await client.pages(text, Self.one) }
            for text in Self.reads {
                for size: Int32 in [100, 2] {
                    let expected = try await client.pages(text, Self.one, isTraced: true, pageSize: size)
                    #expect(
                        try await client.pages(text, Self.one, pageSize: size) == expected && !expected[0].isEmpty,
                        "\(text), pages of \(size)")
                }
            }
            for (text, count) in [
                ("SELECT * FROM k.t WHERE id IN (5, ?, 9, 3, 3)", 3),
                ("SELECT * FROM k.w WHERE k IN (4, ?, 3) AND c > 1", 18),
                ("SELECT c FROM k.w WHERE k = ? PER PARTITION LIMIT 3", 3),
            ] {
                let expected = try await client.pages(text, Self.one, isTraced: true)
                #expect(try await client.pages(text, Self.one) == expected && expected[0].count == count, "\(text)")
            }
        }
    }
}
