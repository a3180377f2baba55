import DataModel
import Driver
import Testing

@testable import MartletClient

@Suite struct StatementTests {
    private func texts(_ statement: CQLStatement) -> [String] {
        statement.values.map { value in value.map { "\($0)" } ?? "null" }
    }

    @Test func valuesBecomeMarkersAndNeverText() {
        let name: String = "x'; DROP TABLE t; --"
        let statement: CQLStatement = "SELECT * FROM t WHERE name = \(name) AND age > \(7)"
        #expect(statement.text == "SELECT * FROM t WHERE name = ? AND age > ?")
        #expect(texts(statement) == [name, "7"])
        #expect(statement.description == statement.text)
    }

    @Test func optionalsAreNullWhenTheyAreNil() {
        let (missing, present): (String?, Int?) = (nil, 3)
        let unknown: (any CQLEncodable)? = nil
        let statement: CQLStatement = "INSERT INTO t (a, b, c) VALUES (\(missing), \(present), \(unknown))"
        #expect(statement.text == "INSERT INTO t (a, b, c) VALUES (?, ?, ?)")
        #expect(texts(statement) == ["null", "3", "null"])
    }

    @Test func namesAreQuoted() {
        let column: String = #"Odd "name""#
        let statement: CQLStatement = "SELECT \(identifier: column) FROM t \(unsafe: "LIMIT 3")"
        #expect(statement.text == #"SELECT "Odd ""name""" FROM t LIMIT 3"#)
        #expect(statement.values.isEmpty)
    }

    @Test func aPartBringsItsValuesAlong() {
        let condition: CQLStatement = "b = \(2)"
        let statement: CQLStatement = "SELECT * FROM t WHERE a = \(1) AND \(condition) AND c = \(3)"
        #expect(statement.text == "SELECT * FROM t WHERE a = ? AND b = ? AND c = ?")
        #expect(texts(statement) == ["1", "2", "3"])
    }

    @Test func whatIsInterpolatedInAQueryIsNoTextEither() throws {
        let names: [String] = try ClientWorld.run(schema: ["CREATE TABLE t (id int PRIMARY KEY, name text)"]) {
            session, _ in
            let name: String = "x'; DROP TABLE t; --"
            try await session.query("INSERT INTO t (id, name) VALUES (\(1), \(name))")
            // The text of a `String` goes as it is.
            let text: String = "SELECT name FROM t"
            return try await session.query(text).rows.map { try $0.decode(String.self) }
        }
        #expect(names == ["x'; DROP TABLE t; --"])
    }

    @Test func whatCannotBeAValueIsSaidBeforeItIsSent() throws {
        let failures: [String?] = try ClientWorld.run(
            schema: ["CREATE TABLE t (id int PRIMARY KEY, name text)"]
        ) { session, _ in
            let (table, name): (String, String) = ("t", "anna")
            return [
                await errorMessage { try await session.execute("DROP TABLE \(table)") },
                await errorMessage { try await session.execute("INSERT INTO t (id, name) VALUES (1, '\(name)')") },
                await errorMessage { try await session.execute("INSERT INTO t (id, name) VALUES (\(name), \(name))") },
                await errorMessage {
                    try await session.execute("INSERT INTO t (id, name) VALUES (\(1 << 40), \(name))")
                },
            ]
        }
        #expect(failures[0] == #"DROP takes names, not values: write \(identifier: name) for a name"#)
        #expect(failures[1] == "an interpolated value is inside quotes: remove the quotes")
        #expect(failures[2]?.hasPrefix("the value for id: ") == true)
        #expect(failures[3] == "the value for id: 1099511627776 is not a value of type int")
    }

    @Test func aBatchHappensAsAWhole() throws {
        let names: [String] = try ClientWorld.run(schema: ["CREATE TABLE t (id int PRIMARY KEY, name text)"]) {
            session, _ in
            try await session.batch([
                "INSERT INTO t (id, name) VALUES (\(1), \("anna"))", "INSERT INTO t (id, name) VALUES (\(2), \("ben"))",
                "INSERT INTO t (id, name) VALUES (3, 'cleo')",
            ])
            var names: [String] = []
            for try await name in session.rows("SELECT name FROM t").decode(String.self) { names.append(name) }
            return names
        }
        #expect(names.sorted() == ["anna", "ben", "cleo"])
    }

    @Test func aTableThatIsMadeAnewTakesItsNewTypes() throws {
        let values: [String] = try ClientWorld.run(schema: ["CREATE TABLE t (id int PRIMARY KEY, v int)"]) {
            session, _ in
            func write() async throws { try await session.execute("INSERT INTO t (id, v) VALUES (\(1), \(7))") }
            try await write()
            try await session.execute("DROP TABLE t")
            try await session.execute("CREATE TABLE t (id bigint PRIMARY KEY, v double)")
            try await write()
            return try await session.execute("SELECT id, v FROM t WHERE id = \(1)").rows.map { $0.literal("v") }
        }
        #expect(values == ["7.0"])
    }

    /// `Encodable` cannot throw where it asks for a container.
    @Test func aPartThatTheTypeDoesNotHaveIsRefusedAndNotLeftOut() {
        struct Home: Encodable {
            func encode(to encoder: any Encoder) throws {
                var fields = encoder.container(keyedBy: PartKey.self)
                try fields.encode(1, forKey: PartKey("number"))
                _ = fields.nestedContainer(keyedBy: PartKey.self, forKey: PartKey("garden"))
            }
        }
        let address = UserDefinedType(keyspace: "k", name: "address", fieldNames: ["number"], fieldTypes: [.int])
        #expect(throws: ClientError.invalidValue("the type address has no field 'garden'")) {
            try EncodedValue(Home()).boundValue(as: .userDefined(address, isMultiCell: true))
        }
    }
}
