import CQL
import NodeCore
import Primitives
import SimulatedHost
import Simulation
import Storage
import Testing

/// Slices, scans and aggregates against a map: over memtables and files, with long runs of plain rows and others in between.
@Suite struct ManyRowsTests {
    /// A table `k.m (p, c, a int, b text)`, and what it should hold by `c`.
    private struct Model {
        let client: WireClient
        var generator: SeededGenerator
        var rows: [Int: (a: Int, b: String?)] = [:]
        /// What names the row with a number.
        let key: String

        mutating func change(_ numbers: [Int], oddity: Int) async throws {
            var texts: [String] = []
            for c in numbers {
                let (a, b) = (
                    generator.below(1_000),
                    String(repeating: "x", count: generator.below(generator.oneIn(20) ? 300 : 40))
                )
                let insert = "INSERT INTO k.m (p, c, a, b) VALUES (1, \(c), \(a), "
                let (text, row): (String, (Int, String?)?) =
                    switch generator.below(oddity) {
                    case 0: ("DELETE FROM k.m WHERE \(key) = \(c)", nil)
                    case 1: (insert + "null)", (a, nil))
                    case 2: (insert + "'\(b)') USING TTL 1", nil)
                    case 3: (insert + "'\(b)') USING TTL 100000", (a, b))
                    case 4: ("UPDATE k.m SET a = \(a) WHERE \(key) = \(c)", (a, rows[c]?.b))
                    default: (insert + "'\(b)')", (a, b))
                    }
                texts.append(key == "c" ? text.replacing("(p, ", with: "(").replacing("(1, ", with: "(") : text)
                rows[c] = row
            }
            client.send(client.queries(texts))
            for answer in try await client.next(texts.count) { #expect(answer.error == nil) }
        }

        func expected(_ numbers: some Sequence<Int>, _ columns: String) -> [[[UInt8]?]] {
            numbers.map { c in
                columns.split(separator: ", ").map { name in
                    name == "b" ? rows[c]?.b.map { Array($0.utf8) } : bytes(Int32(name == "c" ? c : rows[c]?.a ?? 0))
                }
            }
        }

        func pages(_ text: String, size: Int) async throws -> [[[UInt8]?]] {
            let statement = try await client.prepare(text)
            var (options, found) = (QueryOptions(), [[[UInt8]?]]())
            options.pageSize = Int32(size)
            repeat {
                client.send(client.executions(statement, [[]], options: options))
                let answer = try await client.next()
                guard case .rows(let page) = try answer.decoded() else { throw try #require(answer.error) }
                options.pagingState = page.metadata.pagingState
                #expect(options.pagingState == nil ? page.rowCount <= size : page.rowCount == size, "\(text)")
                found += try answer.rows()
            } while options.pagingState != nil
            return found
        }
    }

    private static let selections = ["c, a, b", "b, c", "a, b"]

    /// Fills the table in rounds, of which all but the last end in files, and looks at it before and after.
    private func run(
        seed: UInt64, table: String, key: String, _ check: @escaping @Sendable (inout Model) async throws -> Void
    ) throws {
        let cluster = try NodeFixture.started(seed: seed, shardCount: 3)
        try cluster.run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            #expect(
                try await client.query(
                    "CREATE TABLE k.m \(table) compression = {'class': 'LZ4Compressor', 'chunk_length_in_kb': 4}"
                ).error == nil)
            var model = Model(client: client, generator: SeededGenerator(seed: seed), key: key)
            let scattered: [Int] = (0..<900).filter { _ in model.generator.oneIn(12) }
            for (numbers, oddity) in [(Array(0..<500), 200), (Array(480..<800), 100), (scattered, 8)] {
                try await cluster.node.perform { try await $0.engine.flush() }
                try await model.change(numbers, oddity: oddity)
                try await cluster.clients.sleep(for: .seconds(3))
                try await check(&model)
            }
        }
    }

    @Test(arguments: seeds(2)) func slicesOfAPartitionHaveTheirRows(seed: UInt64) throws {
        let table =
            "(p int, c int, a int, b text, PRIMARY KEY (p, c)) WITH CLUSTERING ORDER BY (c \(seed % 2 == 0 ? "DESC" : "ASC")) AND"
        try run(seed: seed, table: table, key: "p = 1 AND c") { model in
            for round in 0..<18 {
                let (low, high) = (model.generator.below(500), 300 + model.generator.below(600))
                let lower = [("", 0), (" AND c > \(low)", low + 1), (" AND c >= \(low)", low)][round % 3]
                let upper = [("", Int.max), (" AND c < \(high)", high - 1), (" AND c <= \(high)", high)][round / 3 % 3]
                let (columns, limit) = (
                    ManyRowsTests.selections[model.generator.below(3)], 1 + model.generator.below(900)
                )
                let expectedRows = model.rows.keys.filter { $0 >= lower.1 && $0 <= upper.1 }.sorted {
                    ($0 < $1) == (round < 9)
                }
                let text =
                    "SELECT \(columns) FROM k.m WHERE p = 1\(lower.0)\(upper.0) ORDER BY c \(round < 9 ? "ASC" : "DESC") LIMIT \(limit)"
                let found = try await model.pages(text, size: 20 + model.generator.below(400))
                #expect(found == model.expected(expectedRows.prefix(limit), columns), "\(text)")
            }
            let filter = "FROM k.m WHERE p = 1 AND b < 'xxxxxxxxxx' AND a >= 200 AND a < 700 ORDER BY c ALLOW FILTERING"
            let passing = model.rows.filter { (200..<700).contains($1.a) && $1.b?.count ?? 10 < 10 }.keys.sorted()
            #expect(try await model.pages("SELECT c \(filter)", size: 30) == model.expected(passing, "c"))
            #expect(try await model.pages("SELECT count(*) \(filter)", size: 30) == [[bytes(Int64(passing.count))]])
            #expect(try await model.pages("SELECT c FROM k.m PER PARTITION LIMIT 150", size: 70).count == 150)
            #expect(try await model.pages("SELECT count(*) FROM k.m", size: 70) == [[bytes(Int64(model.rows.count))]])
        }
    }

    /// A function in the selection has every row taken apart by itself.
    @Test func keysOfEveryKindAreShownAsTheyAreOneByOne() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let identifier = "5b6962#-3f90-1c93-8f61-eabfa4a803e2"
            let keys = [
                ("bigint", "-#"), ("timestamp", "#"), ("date", "#"), ("double", "#.5"), ("text", "'#'"),
                ("timeuuid", identifier), ("uuid", identifier),
            ]
            for (type, pattern) in keys {
                for order in ["ASC", "DESC"] {
                    let table = "k.\(type)_\(order)"
                    _ = try await client.query(
                        "CREATE TABLE \(table) (p int, q text, c \(type), v int, PRIMARY KEY ((p, q), c)) "
                            + "WITH CLUSTERING ORDER BY (c \(order))"
                    )
                    let values = (10..<20).map { pattern.replacing("#", with: "\($0)") }
                    client.send(
                        client.queries(values.map { "INSERT INTO \(table) (p, q, c, v) VALUES (1, 'a', \($0), 2)" }))
                    _ = try await client.next(values.count)
                    for columns in ["c, v", "p, q, c, v", "c, v, q"] {
                        let single = try await client.query("SELECT \(columns), ttl(v) FROM \(table)").rows().map {
                            Array($0.dropLast())
                        }
                        #expect(single.count == values.count)
                        #expect(try await client.query("SELECT \(columns) FROM \(table)").rows() == single, "\(table)")
                    }
                }
            }
        }
    }

    /// The values are ascending, and begin alike for fewer and for more than the eight bytes that are compared first.
    @Test(arguments: [
        ("tinyint", ["-128", "-1", "0", "1", "127"]), ("int", ["blobAsInt(0x)", "-2147483648", "-1", "0", "256"]),
        ("bigint", ["-9223372036854775808", "-1", "0", "1", "9223372036854775807"]),
        ("double", ["-2.5", "-1", "0.5", "3"]), ("date", ["'1960-01-01'", "'1970-01-01'", "'2026-01-01'"]),
        (
            "blob",
            [
                "0x", "0x00", "0x0000", "0x000000000000000000", "0x01", "0x7f", "0x80ffffffffffffff",
                "0x80ffffffffffffff00",
            ]
        ),
        ("text", ["''", "'a'", "'abcdefgh'", "'abcdefgha'", "'abcdefghb'", "'b'", "'é'"]),
    ])
    func comparisonsFindTheRowsThatTheOrderOfTheirTypeSays(type: String, values: [String]) throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            _ = try await client.query("CREATE TABLE k.f (p int, c int, a int, v \(type), z int, PRIMARY KEY (p, c))")
            // The first rows of a read are taken one by one. Those without the column come between the others.
            var texts: [String] = (-8..<0).map { "INSERT INTO k.f (p, c, a, z) VALUES (1, \($0), -1, 1)" }
            for (position, value) in values.enumerated() {
                texts.append("INSERT INTO k.f (p, c, a, v, z) VALUES (1, \(2 * position), -1, \(value), 1)")
                texts.append("INSERT INTO k.f (p, c, a) VALUES (1, \(2 * position + 1), -1)")
            }
            client.send(client.queries(texts))
            for answer in try await client.next(texts.count) { #expect(answer.error == nil) }
            let comparisons: [(String, (Int, Int) -> Bool)] = [("<", <), ("<=", <=), ("=", ==), (">=", >=), (">", >)]
            for (position, value) in values.enumerated() {
                for (sign, holds) in comparisons {
                    let text = "SELECT c FROM k.f WHERE p = 1 AND v \(sign) \(value) ALLOW FILTERING"
                    let expectedRows = values.indices.filter { holds($0, position) }.map { [bytes(Int32(2 * $0))] }
                    #expect(try await client.query(text).rows() == expectedRows, "\(text)")
                }
            }
        }
    }

    /// A cell with a timestamp of its own ends the walk over the row before the column is reached.
    @Test func aRowThatTwoStatementsHaveWrittenIsHeldAgainstTheFilterToo() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            _ = try await client.query("CREATE TABLE k.f (p int, c int, a int, v int, PRIMARY KEY (p, c))")
            client.send(client.queries((0..<20).map { "INSERT INTO k.f (p, c, a, v) VALUES (1, \($0), 0, \($0))" }))
            _ = try await client.next(20)
            _ = try await client.query("UPDATE k.f SET a = 1 WHERE p = 1 AND c = 15")
            let found = try await client.query("SELECT c FROM k.f WHERE p = 1 AND v = 15 ALLOW FILTERING").rows()
            #expect(found == [[bytes(Int32(15))]])
        }
    }

    /// Among them are rows with a value that is long, deleted or missing, whose bytes look like the longest heads.
    @Test func rowsOfAnyNumberOfColumnsComeWhole() throws {
        try NodeFixture.started().run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            for count in [1, 2, 3, 4, 5, 6, 9] {
                let names = (0..<count).map { "v\($0)" }.joined(separator: ", ")
                _ = try await client.query(
                    "CREATE TABLE k.w\(count) (p int, c int, \(names.replacing(",", with: " blob,")) blob, PRIMARY KEY (p, c))"
                )
                let insert = try await client.prepare(
                    "INSERT INTO k.w\(count) (p, c, \(names)) VALUES (1, ?\(String(repeating: ", ?", count: count)))")
                let odd: [BoundValue] = [.null, .unset, .bytes([]), .bytes(Array(repeating: 255, count: 128))]
                let rows: [[BoundValue]] = (0..<(12 * count)).map { row in
                    (0..<count).map {
                        row % 3 == 2 && $0 == row / 12 ? odd[row % 4] : .bytes(Array(repeating: 255, count: row + $0))
                    }
                }
                client.send(client.executions(insert, rows.enumerated().map { [NodeFixture.int($0)] + $1 }))
                _ = try await client.next(rows.count)
                let expectedRows: [[[UInt8]?]] = rows.map {
                    $0.map { if case .bytes(let value) = $0 { value } else { nil } }
                }
                #expect(try await client.query("SELECT \(names) FROM k.w\(count) WHERE p = 1").rows() == expectedRows)
            }
        }
    }

    @Test func aFilteringScanWidensItsWindowsOnlyUntilThePageIsFull() throws {
        try NodeFixture.started(shardCount: 3).run { cluster in
            let client = try await cluster.clients.start(on: cluster.node)
            let keys: [Int] = (0..<4_500).map { (token($0), $0) }.sorted { $0 < $1 }.map(\.1)
            let values = keys.enumerated().map {
                [NodeFixture.int($1), NodeFixture.text($0 < 2_000 ? "early" : "late")]
            }
            client.send(client.executions(try await client.prepare(NodeFixture.insert), values))
            _ = try await client.next(keys.count)
            for (value, windowCount, expectedRows) in [
                ("none", 3, []), ("early", 1, keys[..<100]), ("late", 3, keys[2_000..<2_100]),
            ] {
                let text = "SELECT id FROM k.t WHERE v = '\(value)' LIMIT 100 ALLOW FILTERING"
                #expect(try await client.query(text).rows() == expectedRows.map { [bytes(Int32($0))] })
                let steps = try await client.query("EXPLAIN ANALYZE " + text).rows().joined()
                #expect(
                    steps.count { String(decoding: $0 ?? [], as: UTF8.self).contains("concurrently") } == windowCount)
            }
        }
    }

    @Test(arguments: seeds(1)) func scansAndAggregatesHaveEveryPartitionOnce(seed: UInt64) throws {
        try run(seed: seed, table: "(c int PRIMARY KEY, a int, b text) WITH", key: "c") { model async throws in
            let all: [Int] = model.rows.keys.map { (token($0), $0) }.sorted { $0 < $1 }.map(\.1)
            for (columns, size) in zip(ManyRowsTests.selections, [5_000, 33, 200]) {
                #expect(try await model.pages("SELECT \(columns) FROM k.m", size: size) == model.expected(all, columns))
            }
            #expect(
                try await model.pages("SELECT c FROM k.m LIMIT 301", size: 100) == model.expected(all.prefix(301), "c"))
            let range = "FROM k.m WHERE token(c) > \(token(all[40])) AND token(c) <= \(token(all[400]))"
            #expect(try await model.pages("SELECT c \(range)", size: 1_000) == model.expected(all[41...400], "c"))
            #expect(
                try await model.pages("SELECT c, count(*) \(range)", size: 10) == [
                    [bytes(Int32(all[41])), bytes(Int64(360))]
                ])
            let small = model.expected(all.filter { model.rows[$0]?.a ?? 0 < 300 }, "c")
            #expect(try await model.pages("SELECT c FROM k.m WHERE a < 300 ALLOW FILTERING", size: 50) == small)
            // Pages end shortly before and behind the ends of shards that have been read ahead.
            let few = model.expected(all.filter { model.rows[$0]?.a ?? 0 < 40 }, "c")
            for size in stride(from: few.count + 1, to: few.count / 2, by: -2) {
                let text = "SELECT c FROM k.m WHERE a < 40 LIMIT \(size + size % 3) ALLOW FILTERING"
                #expect(try await model.pages(text, size: size) == Array(few.prefix(size + size % 3)))
            }
            let numbers: [Int32] = model.rows.values.map { Int32($0.a) }.sorted()
            let sum: Int32 = numbers.reduce(0, +)
            let expectedRows: [[UInt8]?] = [numbers[0], numbers[numbers.count - 1], sum, sum / Int32(numbers.count)].map
            {
                bytes($0)
            }
            #expect(try await model.pages("SELECT min(a), max(a), sum(a), avg(a) FROM k.m", size: 10) == [expectedRows])
        }
    }
}

private func bytes(_ number: some FixedWidthInteger) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) }
}

private func token(_ key: Int) -> Int64 {
    let key: [UInt8] = bytes(Int32(key))
    return Int64(bitPattern: Murmur3.hash(key.span.bytes).low)
}
