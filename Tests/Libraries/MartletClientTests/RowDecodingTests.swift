import MartletClient
import Testing

@Suite struct RowDecodingTests {
    enum Size: String, Codable { case small, large }

    struct Address: Codable, Equatable {
        var street: String
        var houseNumber: Int?
    }

    struct Everything: Codable, Equatable {
        var id: Int
        var tiny: Int8
        var short: Int16
        var long: Int64
        var huge: Int128
        var half: Float
        var exact: Double
        var price: String
        var isOpen: Bool
        var name: String
        var size: Size
        var bytes: [UInt8]
        var host: InetAddress
        var span: CQLDuration
        var opening: Duration
        var list: [Int]
        var tags: Set<String>
        var counts: [String: Int]
        var home: Address
        var others: [Address]
        var byName: [String: Address]
        var place: CQLTuple<Double, String>
        var vector: [Float]
        var missing: String?
        var none: [Int]
    }

    static let schema: [String] = [
        "CREATE TYPE address (street text, house_number int)",
        """
        CREATE TABLE t (id int PRIMARY KEY, tiny tinyint, short smallint, long bigint, huge varint, half float, exact double,
            price decimal, is_open boolean, name text, size text, bytes blob, host inet, span duration, opening time,
            list list<int>, tags set<text>, counts map<text, int>, home address, others list<frozen<address>>,
            by_name map<text, frozen<address>>, place tuple<double, text>, vector vector<float, 3>, missing text, none list<int>)
        """,
    ]

    static func everything() throws -> Everything {
        let home = Address(street: "Elm", houseNumber: 7)
        return Everything(
            id: 1, tiny: -8, short: 300, long: 1 << 40, huge: 1 << 90, half: 0.5, exact: 0.1, price: "12.50",
            isOpen: true,
            name: "é", size: .large, bytes: [1, 2], host: try #require(InetAddress(text: "10.0.0.1")),
            span: try CQLDuration(text: "1mo2d"), opening: .seconds(3_600), list: [3, 1], tags: ["b", "a"],
            counts: ["x": 1], home: home, others: [Address(street: "Oak", houseNumber: nil), home],
            byName: ["work": home], place: CQLTuple(52.5, nil), vector: [1, 2, 3], missing: nil, none: [])
    }

    @Test func everyTypeComesBackAsItWasWritten() throws {
        let written = try Self.everything()
        let read: Everything = try ClientWorld.run(schema: Self.schema) { session, _ in
            let w: Everything = written
            try await session.execute(
                """
                INSERT INTO t (id, tiny, short, long, huge, half, exact, price, is_open, name, size, bytes, host, span, opening,
                    list, tags, counts, home, others, by_name, place, vector, missing, none)
                VALUES (\(w.id), \(w.tiny), \(w.short), \(w.long), \(w.huge), \(w.half), \(w.exact), \(w.price), \(w.isOpen),
                    \(w.name), \(w.size), \(w.bytes), \(w.host), \(w.span), \(w.opening), \(w.list), \(w.tags), \(w.counts),
                    \(w.home), \(w.others), \(w.byName), \(w.place), \(w.vector), \(w.missing), \(w.none))
                """)
            var found: [Everything] = []
            for try await row in session.rows("SELECT * FROM t WHERE id = \(1)") {
                found.append(try row.decode(Everything.self))
            }
            return try #require(found.first)
        }
        #expect(read == written)
    }

    struct Person: Codable {
        var id: Int
        var name: String
    }

    struct Measured: Codable { var size: Size }

    @Test func errorsNameTheColumnAndTheTypes() throws {
        let failures: [String?] = try ClientWorld.run(schema: Self.schema) { session, _ in
            try await session.execute("INSERT INTO t (id, size, home) VALUES (1, 'medium', {street: 'Elm'})")
            func row(_ columns: String) async throws -> Row {
                try #require(
                    try await session.execute("SELECT \(unsafe: columns) FROM t WHERE id = \(1)").rows.first { _ in true
                    })
            }
            return [
                await errorMessage { _ = try await row("id, name").decode(Person.self) },
                await errorMessage { _ = try await row("id").decode(Person.self) },
                await errorMessage { _ = try await row("size").decode(Int.self) },
                await errorMessage { _ = try await row("size").decode(Measured.self) },
                await errorMessage { _ = try await row("home").decode([String: [Int]].self) },
                await errorMessage { _ = try await row("id, size").decode(Int.self) },
                await errorMessage { _ = try await row("size")["size", as: Bool.self] },
            ]
        }
        #expect(failures[0] == "column name: null, of type text, cannot be read as String")
        #expect(failures[1] == "the result has no column 'name'")
        #expect(failures[2] == "column size: a value of type text cannot be read as Int")
        #expect(failures[3]?.hasPrefix("column size: Cannot initialize Size from invalid String value medium") == true)
        #expect(failures[4] == "column home: a value of type frozen<address> cannot be read as dictionary")
        #expect(failures[5] == "a row of 2 columns cannot be read as a single value")
        #expect(failures[6] == "column size: a value of type text cannot be read as Bool")
    }

    @Test func valuesOfYourTypesThatDoNotFitAreRefused() throws {
        struct Wrong: Codable, Sendable { var town: String }
        let failures: [String?] = try ClientWorld.run(schema: Self.schema) { session, _ in
            [
                await errorMessage {
                    try await session.execute("UPDATE t SET home = \(Wrong(town: "x")) WHERE id = 1")
                },
                await errorMessage { try await session.execute("UPDATE t SET list = \([Size.small]) WHERE id = 1") },
                await errorMessage { try await session.execute("UPDATE t SET vector = \([Float(1)]) WHERE id = 1") },
            ]
        }
        #expect(failures[0] == "the value for home: the type frozen<address> has no field 'town'")
        #expect(failures[1]?.hasPrefix("the value for list: ") == true)
        #expect(failures[2]?.hasPrefix("the value for vector: ") == true)
    }
}
