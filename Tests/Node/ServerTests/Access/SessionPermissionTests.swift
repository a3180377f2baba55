import CQL
import DataModel
import Driver
import Primitives
import SimulatedHost
import Simulation
import Testing

/// Rights that change while clients are connected.
@Suite struct SessionPermissionTests {
    private static let read = "GRANT SELECT ON k.t TO ann"
    private static let write = "GRANT MODIFY ON k.t TO ann"

    private static func missing(_ permission: String, _ resource: String = "<table k.t>") -> CQLError {
        .unauthorized(message: "User ann has no \(permission) permission on \(resource) or any of its parents")
    }

    @Test func arightThatIsTakenAwayIsGoneForStatementsThatWerePreparedBefore() throws {
        let cluster = try AccessFixture.started(AccessFixture.createRole("ann"), Self.read, Self.write)
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            let ann = try await cluster.logIn("ann")
            let insert = try await ann.prepare(NodeFixture.insert)
            let select = try await ann.prepare(NodeFixture.select)
            // Partitions of both shards.
            for key in Int32(0)..<8 {
                _ = try await ann.execute(insert, values: [key, "x"])
                #expect(try await ann.execute(select, values: [key]).rows.count == 1)
            }
            _ = try await root.query("REVOKE SELECT ON k.t FROM ann")
            for key in Int32(0)..<8 {
                let error = try await AccessFixture.refusal { try await ann.execute(select, values: [key]) }
                #expect(error == Self.missing("SELECT"))
            }
            _ = try await ann.execute(insert, values: [Int32(0), "y"])
            _ = try await root.query("REVOKE MODIFY ON k.t FROM ann")
            for key in Int32(0)..<8 {
                let error = try await AccessFixture.refusal { try await ann.execute(insert, values: [key, "z"]) }
                #expect(error == Self.missing("MODIFY"))
            }
            let batch = [Driver.BatchStatement(insert, values: [Int32(0), "z"])]
            #expect(try await AccessFixture.refusal { try await ann.batch(batch) } == Self.missing("MODIFY"))
            _ = try await root.query(Self.write)
            _ = try await ann.batch(batch)
            _ = try await ann.execute(insert, values: [Int32(1), "z"])
            let values = try await root.query("SELECT v FROM k.t").rows.compactMap { try $0["v", as: String.self] }
            #expect(values.sorted() == ["x", "x", "x", "x", "x", "x", "z", "z"])
        }
    }

    @Test func aTextThatOthersHaveRepeatedTakesItsRights() throws {
        try AccessFixture.started(AccessFixture.createRole("ann")).run { cluster in
            let ann = try await cluster.logIn("ann")
            for key in 0..<4 {
                let root = try await cluster.logIn("cassandra")
                for (text, right) in [
                    ("SELECT v FROM k.r WHERE p = \(key)", "SELECT"),
                    ("INSERT INTO k.r (p, c) VALUES (\(key), 1)", "MODIFY"),
                ] {
                    _ = try await root.query(text)
                    #expect(
                        try await AccessFixture.refusal { try await ann.query(text) }
                            == Self.missing(right, "<table k.r>"))
                }
            }
        }
    }

    @Test func eachStatementOfABatchTakesItsRights() throws {
        let cluster = try AccessFixture.started(AccessFixture.createRole("ann"), Self.write)
        try cluster.run { cluster in
            let ann = try await cluster.logIn("ann")
            let allowed = Driver.BatchStatement("INSERT INTO k.t (id, v) VALUES (1, 'x')")
            let conditional = Driver.BatchStatement("INSERT INTO k.t (id, v) VALUES (1, 'x') IF NOT EXISTS")
            let other = Driver.BatchStatement("INSERT INTO k.r (p, c) VALUES (1, 1)")
            _ = try await ann.batch([allowed, allowed])
            let refused: [(batch: [Driver.BatchStatement], error: CQLError)] = [
                ([allowed, other], Self.missing("MODIFY", "<table k.r>")), ([conditional], Self.missing("SELECT")),
            ]
            for (batch, error) in refused {
                #expect(try await AccessFixture.refusal { try await ann.batch(batch) } == error)
            }
        }
    }

    @Test func whatSomebodyMakesIsHisAndItsRightsGoWithIt() throws {
        let cluster = try AccessFixture.started(
            AccessFixture.createRole("ann"), AccessFixture.createRole("bob"), "GRANT CREATE ON KEYSPACE k TO ann",
            "GRANT CREATE ON ALL KEYSPACES TO bob")
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            let ann = try await cluster.logIn("ann")
            func resources(_ name: String) async throws -> Set<String> {
                let rows = try await root.query("LIST ALL PERMISSIONS OF \(name)").rows
                return Set(try rows.compactMap { try $0["resource", as: String.self] })
            }
            _ = try await ann.query("CREATE TABLE k.own (id int PRIMARY KEY)")
            for text in [
                "INSERT INTO k.own (id) VALUES (1)", "SELECT * FROM k.own", "ALTER TABLE k.own ADD v int",
                "GRANT SELECT ON k.own TO bob",
            ] { _ = try await ann.query(text) }
            #expect(try await resources("ann") == ["<keyspace k>", "<table k.own>"])
            #expect(try await resources("bob") == ["<all keyspaces>", "<table k.own>"])
            _ = try await ann.query("DROP TABLE k.own")
            #expect(try await resources("ann") == ["<keyspace k>"])
            // A table of the same name is another one.
            _ = try await root.query("CREATE TABLE k.own (id int PRIMARY KEY)")
            let error = try await AccessFixture.refusal { try await ann.query("SELECT * FROM k.own") }
            #expect(error == Self.missing("SELECT", "<table k.own>"))
            let bob = try await cluster.logIn("bob")
            _ = try await bob.query(NodeFixture.keyspace.replacing(" k ", with: " b "))
            _ = try await bob.query("CREATE TABLE b.t (id int PRIMARY KEY)")
            _ = try await bob.query("GRANT SELECT ON KEYSPACE b TO ann")
            #expect(
                try await resources("bob") == [
                    "<all keyspaces>", "<keyspace b>", "<all functions in b>", "<table b.t>",
                ])
            _ = try await bob.query("DROP KEYSPACE b")
            #expect(try await resources("bob") == ["<all keyspaces>"])
            #expect(try await resources("ann") == ["<keyspace k>"])
        }
    }

    @Test func whoMayNotLogInAnyMoreIsAnsweredAndGoes() throws {
        let ends = [
            "ALTER ROLE ann WITH LOGIN = false", "DROP ROLE ann", "ALTER ROLE ann WITH ACCESS FROM CIDRS {'192.0.2.1'}",
        ]
        for text in ends {
            let cluster = try AccessFixture.started(
                settings: ["commitlog_sync": "group", "commitlog_sync_group_window": "500ms"],
                AccessFixture.createRole("ann"), AccessFixture.createRole("bob"), Self.write)
            try cluster.run { cluster in
                let root = try await cluster.logIn("cassandra")
                let bob = try await cluster.logIn("bob")
                let idle = try await cluster.logIn("ann")
                let ann = try await cluster.clients.open(to: cluster.node, version: .v4)
                _ = try await ann.logIn("ann")
                // It is answered once the log is on the disk, which takes longer than the change of roles.
                ann.send(
                    ann.message(.query, stream: 7) {
                        $0.writeQuery("INSERT INTO k.t (id, v) VALUES (1, 'x')", options: QueryOptions(), version: .v4)
                    })
                try await cluster.clients.sleep(for: .milliseconds(5))
                _ = try await root.query(text)
                let answer = try await ann.next()
                #expect(answer.error == nil && answer.stream == 7, "\(text)")
                await ann.waitUntilClosed()
                try await cluster.clients.sleep(for: .milliseconds(100))
                #expect(!idle.isOpen && bob.isOpen && root.isOpen, "\(text)")
                #expect(try await AccessFixture.refusal { try await cluster.logIn("ann") }?.code == 0x0100)
                #expect(try await root.query("SELECT v FROM k.t").rows.count == 1)
            }
        }
    }

    @Test func whoeverTakesHisOwnLoginAwayHearsOfIt() throws {
        let cluster = try AccessFixture.started(
            AccessFixture.createRole("boss"), "ALTER ROLE boss WITH SUPERUSER = true")
        try cluster.run { cluster in
            let boss = try await cluster.clients.open(to: cluster.node, version: .v4)
            _ = try await boss.logIn("boss")
            #expect(try await boss.query("ALTER ROLE boss WITH LOGIN = false").error == nil)
            await boss.waitUntilClosed()
        }
    }

    /// The mark is put on the letter before it: in the cluster's metadata that is the slash in front of the name.
    @Test func anyNameIsTheNameOfARole() throws {
        let cluster = try AccessFixture.started()
        let names = ["\u{301}x", "a/b", "/", "o'hara", "\"q\"", "ann smith", "日本"]
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            for name in names {
                let written = "'\(name.replacing("'", with: "''"))'"
                _ = try await root.query("CREATE ROLE \(written) WITH LOGIN = true AND PASSWORD = 'x'")
                _ = try await root.query("GRANT SELECT ON k.t TO \(written)")
                _ = try await root.query("ADD IDENTITY \(written) TO ROLE \(written)")
            }
            await cluster.node.stop()
            try await cluster.node.restart()
            for name in names {
                let connection = try await cluster.logIn(name, "x")
                #expect(try await connection.query("SELECT v FROM k.t").rows.isEmpty, "\(name)")
            }
        }
    }

    @Test func aPasswordThatTheServerMakesUpIsTheOneThatOpens() throws {
        let cluster = try AccessFixture.started()
        try cluster.run { cluster in
            let root = try await cluster.logIn("cassandra")
            let text = "CREATE ROLE IF NOT EXISTS ann WITH GENERATED PASSWORD AND LOGIN = true"
            let rows = try await root.query(text).rows
            let password = try #require(try rows.compactMap { try $0["generated_password", as: String.self] }.first)
            #expect(try await cluster.logIn("ann", password).isOpen)
            // It is there already, and keeps its password.
            #expect(try await root.query(text).rows.isEmpty)
            #expect(try await cluster.logIn("ann", password).isOpen)
        }
    }
}
