import AdminProtocol
import CQL
import DataModel
import Driver
import Environment
import NodeRuntime
import SimulatedHost
import Simulation
import Testing

/// What a node writes down of its clients.
@Suite struct AuditLogTests {
    private static let enabled: [String: String] = ["audit_logging_options.enabled": "true"]

    /// The entries of what `body` does, without those of the fixture.
    private func entries(
        _ settings: [String: String] = enabled,
        _ body: @escaping @Sendable (SimulatedCluster, CQLConnection) async throws -> Void
    ) throws -> [JSONValue] {
        let cluster = try NodeFixture.started(settings: settings)
        return try cluster.run { cluster in
            let before: Int = try await AuditTrail.entries(of: cluster.node).count
            let connection = try await cluster.clients.connect(to: cluster.node)
            try await body(cluster, connection)
            connection.close()
            try await cluster.clients.sleep(for: .seconds(1))
            return Array(try await AuditTrail.entries(of: cluster.node).dropFirst(before))
        }
    }

    @Test func everyRequestIsAnEntryOfItsKind() throws {
        let entries = try entries { _, connection in
            for text in [
                "SELECT * FROM k.t", "INSERT INTO k.t (id, v) VALUES (1, 'a')", "UPDATE k.t SET v = 'b' WHERE id = 1",
                "DELETE FROM k.t WHERE id = 1", "USE k", "TRUNCATE t", "CREATE TYPE u (a int)",
                "ALTER TYPE u ADD b int",
                "DROP TYPE u", "ALTER TABLE k.r ADD w int", "DESCRIBE KEYSPACES",
                "BEGIN BATCH INSERT INTO t (id) VALUES (1); INSERT INTO r (p, c) VALUES (1, 1) APPLY BATCH",
            ] {
                _ = try await connection.query(text)
            }
        }
        #expect(
            AuditTrail.summary(entries) == [
                "SELECT k.t", "UPDATE k.t", "UPDATE k.t", "DELETE k.t", "USE_KEYSPACE k", "TRUNCATE k.t",
                "CREATE_TYPE k.u", "ALTER_TYPE k.u", "DROP_TYPE k.u", "ALTER_TABLE k.r", "DESCRIBE", "BATCH k",
            ])
        #expect(
            entries.map { $0["category"].plainText } == [
                "QUERY", "DML", "DML", "DML", "OTHER", "DDL", "DDL", "DDL", "DDL", "DDL", "OTHER", "DML",
            ])
        let first: JSONValue? = entries.first
        #expect(first?["user"].plainText == "anonymous")
        #expect(first?["host"].plainText == "10.0.0.1:7000")
        #expect(first?["source"].plainText == "10.0.0.2")
        #expect(first?["operation"].plainText == "SELECT * FROM k.t")
    }

    @Test func preparedStatementsAreNotedWhenTheyArePreparedAndEachTime() throws {
        let entries = try entries { _, connection in
            let insert = try await connection.prepare(NodeFixture.insert)
            let select = try await connection.prepare(NodeFixture.select)
            for id in Int32(0)..<3 { _ = try await connection.execute(insert, values: [id, "v"]) }
            _ = try await connection.execute(select, values: [Int32(1)])
        }
        #expect(
            AuditTrail.summary(entries) == [
                "PREPARE_STATEMENT k.t", "PREPARE_STATEMENT k.t", "UPDATE k.t", "UPDATE k.t", "UPDATE k.t",
                "SELECT k.t",
            ])
        #expect(entries.last?["operation"].plainText == NodeFixture.select)
    }

    @Test func theStatementsOfABatchHaveItsIdentifier() throws {
        let entries = try entries { _, connection in
            _ = try await connection.batch([
                BatchStatement("INSERT INTO k.t (id) VALUES (1)"), BatchStatement("DELETE FROM k.r WHERE p = 1"),
            ])
        }
        #expect(AuditTrail.summary(entries) == ["BATCH", "UPDATE k.t", "DELETE k.r"])
        #expect(entries.first?["operation"].plainText == "BATCH of 2 statements")
        #expect(entries.first?["batch"].plainText.count == 36)
        #expect(Set(entries.map { $0["batch"].plainText }).count == 1)
    }

    @Test func whatFailsIsNotedWithTheReason() throws {
        let entries = try entries { _, connection in
            for text in ["SELECT x FROM k.t", "SELEC", "CREATE TABLE system.t (id int PRIMARY KEY)"] {
                await #expect(throws: CQLError.self) { _ = try await connection.query(text) }
            }
        }
        // The last one is about a keyspace that is left out.
        #expect(AuditTrail.summary(entries) == ["REQUEST_FAILURE k.t", "REQUEST_FAILURE"])
        #expect(entries.first?["operation"].plainText == "SELECT x FROM k.t; Undefined column name x in table k.t")
    }

    @Test func passwordsAreInNoEntryAndInNoTable() throws {
        let entries = try entries { cluster, connection in
            for text in [
                "CREATE ROLE bob WITH PASSWORD = 'hunter2'", "CREATE ROLE bob WITH PASSWORD 'hunter2'",
                "ALTER USER bob WITH PASSWORD 'hunter2' -- hunter2",
            ] {
                _ = try? await connection.query(text, isTraced: true)
                _ = try? await connection.prepare(text)
            }
            try await cluster.clients.sleep(for: .seconds(1))
            var stored = ""
            for table in ["system_traces.sessions", "system_traces.events", "system.prepared_statements"] {
                for row in try await connection.query("SELECT * FROM \(table)").rows {
                    stored += String(decoding: row.body, as: UTF8.self)
                }
            }
            #expect(stored.contains("Parsing CREATE ROLE bob WITH PASSWORD = '*******'"))
            #expect(!stored.contains("hunter2"))
        }
        let shown: [String] = entries.map(\.compactText)
        #expect(shown.contains { $0.contains("CREATE ROLE bob WITH PASSWORD = '*******'") })
        #expect(!shown.contains { $0.contains("hunter2") })
    }

    @Test(arguments: [
        ("included_categories", "DDL", ["CREATE_TYPE k.u"]), ("excluded_categories", "ddl, QUERY", ["UPDATE k.t"]),
        ("included_keyspaces", "other", []), ("excluded_keyspaces", "k", []), ("excluded_users", "anonymous", []),
        ("included_users", "anna,anonymous", ["SELECT k.t", "UPDATE k.t", "CREATE_TYPE k.u"]),
    ])
    func onlyWhatIsWantedIsWritten(key: String, value: String, expected: [String]) throws {
        var settings: [String: String] = AuditLogTests.enabled
        settings["audit_logging_options.\(key)"] = value
        let entries = try entries(settings) { _, connection in
            _ = try await connection.query("SELECT * FROM k.t")
            _ = try await connection.query("INSERT INTO k.t (id) VALUES (1)")
            _ = try await connection.query("CREATE TYPE k.u (a int)")
        }
        #expect(AuditTrail.summary(entries) == expected)
    }

    @Test func operatorsTurnItOnAndOffWhileTheNodeRuns() throws {
        let cluster = try NodeFixture.started()
        try cluster.run { cluster in
            let admin = AdminClient("127.0.0.1", port: 7_199, host: cluster.node.machine.host)
            let connection = try await cluster.clients.connect(to: cluster.node)
            func select(_ id: Int) async throws {
                _ = try await connection.query("SELECT * FROM k.t WHERE id = \(id)")
            }
            try await select(1)
            await #expect(throws: AdminClientError.self) {
                try await admin.post("/auditlog/enable", [HTTPRequest.Parameter("included_categories", "DLM")])
            }
            let on = try await admin.post("/auditlog/enable", [HTTPRequest.Parameter("excluded_users", "anna")])
            #expect(on["enabled"].isTrue && on["excluded_users"].plainText == "anna")
            try await select(2)
            _ = try await admin.post("/hints/disable")
            let off = try await admin.post("/auditlog/disable")
            #expect(!off["enabled"].isTrue && off["excluded_users"].plainText.isEmpty)
            try await select(3)
            connection.close()
            let entries = try await AuditTrail.entries(of: cluster.node)
            #expect(
                entries.map { $0["operation"].plainText } == [
                    "SELECT * FROM k.t WHERE id = 2", "/hints/disable", "/auditlog/disable",
                ])
            #expect(entries.last?["type"].plainText == "JMX")
        }
    }

    @Test func theNodesOwnLogTakesEntriesWhateverItsLevel() throws {
        let cluster = try NodeFixture.started(settings: [
            "audit_logging_options.enabled": "true", "audit_logging_options.logger": "NodeLogAuditLogger",
            "log_level": "error",
        ])
        let lines: [String] = cluster.node.logLines.filter { $0.contains(" audit ") }
        #expect(lines.count == 3)
        #expect(lines.first?.contains("audit.type=CREATE_KEYSPACE") == true)
    }

    @Test func aDiskThatTakesNothingIsToldOnceAndTriedAgain() throws {
        let cluster = try NodeFixture.started(settings: AuditLogTests.enabled)
        try cluster.run { cluster in
            let connection = try await cluster.clients.connect(to: cluster.node)
            var faults = DiskFaults()
            faults.failureProbability = 1
            faults.failingPathPart = "audit"
            cluster.node.machine.disk.faults = faults
            _ = try await connection.query("SELECT * FROM k.t WHERE id = 1")
            try await cluster.clients.sleep(for: .seconds(20))
            cluster.node.machine.disk.faults = DiskFaults()
            try await cluster.clients.sleep(for: .seconds(2))
            connection.close()
            let entries = try await AuditTrail.entries(of: cluster.node)
            #expect(entries.last?["operation"].plainText == "SELECT * FROM k.t WHERE id = 1")
            let logged: [String] = cluster.node.logLines.filter { $0.contains("audit log") }
            #expect(logged.count == 2)
        }
    }

    @Test func aNodeStartsWithWhatItCanAuditOnly() throws {
        let settings: [String: String] = AuditLogTests.enabled.merging(
            ["audit_logging_options.included_categories": "DML,DLL"]) { first, _ in first }
        let cluster = try SimulatedCluster(seed: 1, settings: settings)
        let failure = #expect(throws: ConfigurationError.self) { try cluster.start() }
        #expect(failure.map { "\($0)".contains("Unknown audit log category DLL") } == true)
    }
}
