import CQL
import Coordination
import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Rows are encoded by the hot path, straight from a request, and by the general way: both have to give the same bytes,
/// or replicas and their repairs would see differences that are none.
@Suite struct RowEncodingTests {
    private static let literals: [(type: String, literal: String)] = [
        ("ascii", "'a'"), ("bigint", "-5"), ("blob", "0x00ff00"), ("boolean", "true"), ("date", "'2024-02-29'"),
        ("decimal", "-12.3400"), ("double", "-1.5e300"), ("duration", "1mo2d3h"), ("float", "3.25"),
        ("inet", "'2001:db8::1'"), ("int", "7"), ("smallint", "-3"), ("text", "'naïve'"), ("time", "'23:59:59.5'"),
        ("timestamp", "'2024-02-29 12:34:56.789+0000'"), ("timeuuid", "50554d6e-29bb-11e5-b345-feff819cdc9f"),
        ("tinyint", "-128"), ("uuid", "123e4567-e89b-12d3-a456-426614174000"), ("varint", "-123456789012345678901"),
        ("frozen<list<int>>", "[3, 1, 2]"), ("frozen<set<text>>", "{'b', 'a'}"),
        ("frozen<map<text, frozen<set<int>>>>", "{'y': {2, 1}, 'x': {}}"), ("tuple<int, text>", "(7, 'x')"),
        ("frozen<pair>", "{a: 1, b: {2}}"), ("vector<float, 3>", "[1.5, -2.5, 3.5]"),
    ]

    @Test func theHotPathWritesWhatTheGeneralWayWrites() throws {
        let node = try NodeUnderTest(shards: 1, "CREATE TYPE pair (a int, b frozen<set<int>>)")
        for (index, value) in RowEncodingTests.literals.enumerated() {
            // Durations cannot be keys; rows with decimals in them keep more than the hot path writes.
            let isKey: Bool = value.type != "duration" && value.type != "decimal"
            let type: String = value.type
            let key: String = isKey ? type : "int"
            try node.run(
                "CREATE TABLE t\(index) (k \(key), c \(key), d \(key), v \(type), w int, PRIMARY KEY ((k, w), c, d)) "
                    + "WITH CLUSTERING ORDER BY (c DESC, d ASC)")
            let bytes: [UInt8] = try bytes(value.literal, node, table: "t\(index)")
            let keyBytes: [UInt8] = isKey ? bytes : [0, 0, 0, 1]
            let number: [UInt8] = [0, 0, 0, 9]
            for bound: BoundValue in [.bytes(bytes), .null, .unset] {
                try compare(
                    "INSERT INTO t\(index) (k, w, c, d, v) VALUES (?, ?, ?, ?, ?)",
                    [.bytes(keyBytes), .bytes(number), .bytes(keyBytes), .bytes(keyBytes), bound], node)
                try compare(
                    "UPDATE t\(index) USING TTL ? SET v = ? WHERE k = ? AND w = 9 AND c = ? AND d = ?",
                    [.bytes(number), bound, .bytes(keyBytes), .bytes(keyBytes), .bytes(keyBytes)], node)
            }
            try compare(
                "INSERT INTO t\(index) (k, w, c, d, v) VALUES (?, 1, ?, ?, \(value.literal)) USING TIMESTAMP 5",
                [.bytes(keyBytes), .bytes(keyBytes), .bytes(keyBytes)], node)
        }
    }

    private static func amount(_ value: Int64) -> BoundValue {
        .bytes(withUnsafeBytes(of: value.bigEndian) { [UInt8]($0) })
    }

    private static let counters =
        "CREATE TABLE t (k int, c int, a counter, b counter, s counter STATIC, PRIMARY KEY (k, c))"

    @Test(arguments: ["a = a + ?", "a = a - ?", "b = b - 3, a = a + ?", "b += ?, a -= -7"])
    func soItIsWithCounters(change: String) throws {
        let node = try NodeUnderTest(shards: 1, RowEncodingTests.counters)
        for value in [0, 1, -1, .max, .min + 1].map(RowEncodingTests.amount) + [.unset] {
            try compare("UPDATE t SET \(change) WHERE k = 1 AND c = 2", [value], node)
        }
    }

    @Test func otherStatementsOnCountersAreLeftToTheGeneralWay() throws {
        let node = try NodeUnderTest(shards: 1, RowEncodingTests.counters)
        let subtraction = "UPDATE t SET a = a + 1, b = b - ? WHERE k = 1 AND c = 2"
        let statements: [(String, [BoundValue])] = [
            (subtraction, [.null]), (subtraction, [.bytes([])]), (subtraction, [.bytes([0, 0, 0, 1])]),
            (subtraction, [RowEncodingTests.amount(.min)]), ("UPDATE t SET s = s + 1 WHERE k = 1", []),
            ("DELETE FROM t WHERE k = 1 AND c = 2", []), ("DELETE a FROM t WHERE k = 1 AND c = 2", []),
        ]
        let group: ShardGroup = node.group
        let written: [[UInt8]] = try node.world.run {
            try await group.run(on: 0) { executor in
                try statements.map { try executor.fastMutation(try executor.parse($0.0, keyspace: "ks"), $0.1) }
            }
        }
        #expect(written == statements.map { _ in [] })
    }

    private static func elements(_ parts: [[UInt8]], count: Int? = nil) -> BoundValue {
        .bytes([0, 0, 0, UInt8(count ?? parts.count)] + parts.flatMap { [0, 0, 0, UInt8($0.count)] + $0 })
    }

    private static let collections: [(type: String, values: [BoundValue])] = [
        ("list<text>", [elements([[98], [], [97], [98]]), elements([])]),
        ("set<text>", [elements([[], [97], [97, 0], [98]]), elements([[98], [97], [98]]), elements([])]),
        ("set<smallint>", [elements([[0, 1], [255, 255], [128, 0]])]),
        (
            "map<text, tinyint>",
            [elements([[97], [1], [98], [2]], count: 2), elements([[98], [1], [97], [3], [98], [0]], count: 3)]
        ),
        ("map<text, frozen<set<tinyint>>>", [elements([[97], [0, 0, 0, 2, 0, 0, 0, 1, 9, 0, 0, 0, 1, 3]], count: 1)]),
        (
            "pair",
            [
                .bytes([0, 0, 0, 4, 0, 0, 0, 1, 0, 0, 0, 4, 0, 0, 0, 0]),
                .bytes([255, 255, 255, 255, 0, 0, 0, 4, 0, 0, 0, 0]), .bytes([]),
            ]
        ),
    ]

    /// Each way has a node of its own, so that both put the elements of lists at the same places.
    @Test(arguments: collections.indices) func soItIsWithColumnsOfSeveralCells(index: Int) throws {
        let (type, values) = RowEncodingTests.collections[index]
        var texts: [String] = [
            "INSERT INTO t (k, a, v, z) VALUES (1, 2, ?, 3)", "UPDATE t USING TTL 9 SET z = 1, v = ? WHERE k = 1",
        ]
        if type != "pair" { texts.append("UPDATE t SET v = v + ?, a = 1 WHERE k = 1") }
        if type.hasPrefix("list") { texts += ["UPDATE t SET v = ? + v WHERE k = 1"] }
        let found: [[[UInt8]]] = try [true, false].map { [texts] isHot in
            let node = try NodeUnderTest(
                shards: 1, "CREATE TYPE pair (a int, b frozen<set<int>>)",
                "CREATE TABLE t (k int PRIMARY KEY, a int, v \(type), z int)")
            let group: ShardGroup = node.group
            return try node.world.run {
                try await group.run(on: 0) { executor in
                    try texts.flatMap { text in
                        let statement = try executor.parse(text, keyspace: "ks")
                        return try (values + [.null, .unset]).map {
                            try isHot
                                ? executor.fastMutation(statement, [$0]) : executor.generalMutation(statement, [$0])
                        }
                    }
                }
            }
        }
        #expect(found[0] == found[1], "\(type)")
        #expect(found[0].count(where: \.isEmpty) <= 3)
    }

    @Test(
        arguments: [
            [], [0, 0, 0, 1], [0, 0, 0, 1, 255, 255, 255, 255], [0, 0, 0, 1, 0, 0, 0, 1, 255], [0, 0, 0, 0, 7],
        ] as [[UInt8]])
    func whatIsNoCollectionIsLeftToTheGeneralWay(bytes: [UInt8]) throws {
        let node = try NodeUnderTest(shards: 1, "CREATE TABLE t (k int PRIMARY KEY, v set<text>)")
        let group: ShardGroup = node.group
        let written: [UInt8] = try node.world.run {
            try await group.run(on: 0) { executor in
                try executor.fastMutation(
                    try executor.parse("INSERT INTO t (k, v) VALUES (1, ?)", keyspace: "ks"), [.bytes(bytes)])
            }
        }
        #expect(written.isEmpty)
    }

    private func bytes(_ literal: String, _ node: NodeUnderTest, table: String) throws -> [UInt8] {
        let group: ShardGroup = node.group
        return try node.world.run {
            try await group.run(on: 0) { executor in
                let statement = try executor.parse(
                    "INSERT INTO \(table) (k, w, c, d, v) VALUES (?, ?, ?, ?, \(literal))", keyspace: "ks")
                guard case .modification(let plan) = statement.plan,
                    case .assign(let expression)? = plan.regularChanges.first?.action
                else { return [] }
                return try #require(try expression.evaluateConstant())
            }
        }
    }

    @Test(arguments: [
        "UPDATE e SET m[?] = ?, v = 3 WHERE k = 1 AND c = 2 AND d = 3",
        "UPDATE e SET m[?] = 1, m[?] = null, m = m - {7} WHERE k = 1 AND c = 2 AND d = 3",
        "UPDATE e USING TTL 50 SET x = x - {?}, x = x + {?} WHERE k = 1 AND c = 2 AND d = 3",
        "DELETE m[?], v, x FROM e WHERE k = ? AND c = 2 AND d = 3",
        "INSERT INTO e (k, c, d, v, s) VALUES (abs(?), 2, 3, null, ?)", "INSERT INTO e (k, s) VALUES (?, ?)",
        "UPDATE e SET s = ?, v = ? WHERE k = 1 AND c IN (3, 2) AND d = 3",
        "DELETE s FROM e USING TIMESTAMP 5 WHERE k = (int) ? + (int) ?", "DELETE FROM e WHERE k = ? AND c = ?",
        "DELETE FROM e WHERE k = 1 AND c > ? AND c <= ?",
        "DELETE FROM e WHERE k = 1 AND c = ? AND d >= ?", "DELETE FROM e WHERE k = 1 AND (c, d) < (?, ?)",
        "DELETE FROM e WHERE k = 1 AND c IN (?, ?) AND d = 1",
        #"INSERT INTO e JSON '{"k": 1, "c": 2, "d": 3, "s": 4, "m": {"1": 2}}'"#,
        #"INSERT INTO e JSON '{"k": 1, "c": 2, "d": 3}' DEFAULT UNSET"#,
    ])
    func evaluatedChangesHaveTheSameBytes(text: String) throws {
        let node = try NodeUnderTest(
            shards: 1,
            "CREATE TABLE e (k int, c int, d int, v int, s int STATIC, m map<int, int>, x set<int>, PRIMARY KEY (k, c, d)) "
                + "WITH CLUSTERING ORDER BY (c ASC, d DESC)")
        try compare(text, text.contains("?") ? [.bytes([0, 0, 0, 4]), .bytes([0, 0, 0, 9])] : [], node)
    }

    private func compare(_ text: String, _ values: [BoundValue], _ node: NodeUnderTest) throws {
        let group: ShardGroup = node.group
        let (fast, general): ([UInt8], [UInt8]) = try node.world.run {
            try await group.run(on: 0) { executor in
                let statement = try executor.parse(text, keyspace: "ks")
                return (try executor.fastMutation(statement, values), try executor.generalMutation(statement, values))
            }
        }
        #expect(!fast.isEmpty || general.isEmpty, "\(text) does not take the hot path")
        #expect(fast == general, "\(text)")
    }
}

private final class NobodyWaits: FastObserver {
    func coordinatedWriteEnded(_ tag: UInt64, _ failure: (any Error)?) {}
    func rowReadEnded(_ read: RowRead, _ end: RowReadOutcome) {}
}

extension ShardExecutor {
    private static let time: Int64 = 1_000_000

    /// What the hot path makes of a request; empty when it leaves the request to the general way.
    fileprivate func fastMutation(_ statement: PreparedStatement, _ values: [BoundValue]) throws -> [UInt8] {
        var writer = ByteWriter()
        var options = QueryOptions()
        options.timestamp = ShardExecutor.time
        options.write(into: &writer, version: .v5, values: values)
        let body: [UInt8] = writer.array()
        var reader = ByteReader(body.span.bytes)
        let parameters = try QueryParameters(reading: &reader, version: .v5)
        guard let fast = fastStatement(statement) else { return [] }
        let outcome: FastOutcome = try body.withUnsafeBytes {
            var request = FastRequest(parameters, body: $0, version: .v5)
            return hotPath.bind(&request, fast) ? try hotPath.write(fast, request, observer: NobodyWaits()) : .notFast
        }
        switch outcome {
        case .written, .pending: return hotPath.buffers.mutation.array()
        default: return []
        }
    }

    fileprivate func generalMutation(_ statement: PreparedStatement, _ values: [BoundValue]) throws -> [UInt8] {
        guard case .modification(let plan) = statement.plan else { return [] }
        let terms: [TermValue] = values.map { value in
            switch value {
            case .null: .null
            case .unset: .unset
            case .bytes(let bytes): .bytes(bytes)
            }
        }
        let bindings = self.bindings(terms, RequestContext())
        let times = try WriteTimes(plan, bindings, defaultTimestamp: ShardExecutor.time)
        let step = ModificationExecution(plan: plan, bindings: bindings, times: times)
        let key: [UInt8] = try #require(try plan.restrictions.partitionKeys(plan.table, bindings).first)
        return try PartitionWork(table: plan.table, key: key, steps: [step]).encoded(after: StoredPartition())
    }
}
