import CQL
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Statements that come as text again and again, and are no longer parsed. In v3 they always are.
@Suite struct RepeatedTextTests {
    private static let constants = [
        "0", "-7", "007", "999999999", "2147483648", "-9223372036854775808", "99999999999999999999", "1.5", "-2e3",
        "1.", "TRUE",
        "null", "''", "'it''s'", "'grüß'", "'2026-01-31'", "'12:30:00'", "'::1'", "0x", "0xaB09fF", "0x123",
        "5B6962DD-3f90-1c93-8f61-eabfa4a803e2", "a2345678-3f90-4c93-8f61-eabfa4a803e2",
    ]

    @Test func everyConstantMeansWhatTheParserMakesOfIt() throws {
        let types =
            "int bigint tinyint varint decimal double boolean text ascii blob uuid timeuuid date time timestamp inet"
            .split(separator: " ")
        try NodeFixture.started().run { cluster in
            let parsed = try await cluster.clients.start(on: cluster.node, version: .v3)
            let repeated = try await cluster.clients.start(on: cluster.node)
            _ = try await parsed.query(
                "CREATE TABLE k.all (id int PRIMARY KEY, \(types.map { "v\($0) \($0)" }.joined(separator: ", ")))")
            for type in types {
                for (id, constant) in ([RepeatedTextTests.constants[0]] + RepeatedTextTests.constants).enumerated() {
                    let expected = try await parsed.query("INSERT INTO k.all (id, v\(type)) VALUES (-1, \(constant))")
                        .error
                    let found = try await repeated.query("INSERT INTO k.all (id, v\(type)) VALUES (\(id), \(constant))")
                        .error
                    #expect(found == expected, "\(constant) as \(type)")
                    guard expected == nil else { continue }
                    let row = try await parsed.query("SELECT v\(type) FROM k.all WHERE id = -1").rows()
                    #expect(
                        try await repeated.query("SELECT v\(type) FROM k.all WHERE id = \(id)").rows() == row,
                        "\(constant) as \(type)")
                }
            }
        }
    }

    @Test func refusalsStayTheSame() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for text in [
                "INSERT INTO k.t (id, v) VALUES (null, 'a')", "SELECT v FROM k.t WHERE id = null",
                "SELECT id FROM k.t WHERE id = ?",
                "UPDATE k.t USING TTL -1 SET v = 'a' WHERE id = 1",
                "UPDATE k.r USING TTL -1 SET v = 'a' WHERE p = 3 AND c = 1",
                "UPDATE k.t USING TIMESTAMP 'a' SET v = 'a' WHERE id = 1", "SELECT v FROM k.r WHERE p = 1 LIMIT 0",
                "SELECT v FROM k.r WHERE p = 1 AND c > null", "UPDATE k.t SET v = (int) 'a' WHERE id = 1",
            ] {
                let first = try #require(await client.query(text).error, "\(text)")
                for _ in 0..<2 { #expect(try await client.query(text).error == first, "\(text)") }
            }
        }
    }

    @Test func aTextFollowsTheKeyspaceAndTheSchema() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let other = [
                NodeFixture.keyspace.replacing(" k ", with: " l "), "CREATE TABLE l.t (id int PRIMARY KEY)", "USE l",
            ]
            for (changes, columnCount) in [
                (["USE k"], 2), (other, 1), (["USE k"], 2), (["ALTER TABLE t ADD w int"], 3),
            ] {
                for text in changes { #expect(try await client.query(text).error == nil) }
                for id in 0..<4 {
                    _ = try await client.query("INSERT INTO t (id) VALUES (\(id))")
                    #expect(
                        try await client.query("SELECT * FROM t WHERE id = \(id)").rows().map(\.count) == [columnCount])
                }
            }
            _ = try await client.query("DROP TABLE t")
            #expect(try await client.query("INSERT INTO t (id) VALUES (1)").error != nil)
        }
    }

    /// A deletion with IN takes the general way.
    @Test(arguments: [true, false], ["= #", "IN (#, -1)"])
    func ofWritesThatAreSentTogetherTheLastOneWins(endsWithDeletion: Bool, condition: String) throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for id in 0..<12 {
                let texts = [
                    "INSERT INTO k.t (id, v) VALUES (\(id), 'a')",
                    "DELETE FROM k.t WHERE id " + condition.replacing("#", with: "\(id)"),
                ]
                for _ in 0..<2 { _ = try await client.query(texts[0]) }
                client.send(client.queries(endsWithDeletion ? texts : texts.reversed()))
                _ = try await client.next(2)
            }
            #expect(try await client.query("SELECT id FROM k.t").rows().count == (endsWithDeletion ? 0 : 12))
        }
    }

    @Test func theyCountAmongTheRequestsOfTheirConnection() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for id in 0..<50 { _ = try await client.query("SELECT v FROM k.t WHERE id = \(id)") }
            let counts = try await client.query("SELECT request_count FROM system_views.clients").rows()
            #expect(counts.contains([[0, 0, 0, 0, 0, 0, 0, 52]]))
        }
    }

    @Test func aSlowOneIsToldWithoutItsValues() throws {
        try NodeFixture.started(settings: ["slow_query_log_timeout": "200ms"]).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for id in 0..<3 { _ = try await client.query("UPDATE k.t SET v = 'a' WHERE id = \(id)") }
            try await cluster.clients.sleep(for: .seconds(120))
            cluster.node.machine.disk.faults.latency = SimulatedLatency(
                minimum: .milliseconds(300), maximum: .milliseconds(301))
            _ = try await client.query("UPDATE k.t SET v = 'secret' WHERE id = 7")
            #expect(cluster.node.logLines.contains { $0.contains("UPDATE k.t SET v = ? WHERE id = ?") })
        }
    }
}
