import CQL
import Coordination
import DataModel
import Primitives
import SimulatedHost
import Testing

@testable import Query

/// Batches whose rows are encoded as those of the hot path are.
@Suite struct SimpleBatchTests {
    private static let timestamp: Int64 = 1_000_000
    private static let simple: [String] = [
        "INSERT INTO a (k, c, v) VALUES (?, ?, ?)", "INSERT INTO b (k, c, v) VALUES (?, ?, ?) USING TTL 500",
        "UPDATE a USING TIMESTAMP 77 SET v = ? WHERE k = ? AND c = ?", "DELETE FROM a WHERE k = ? AND c = ?",
    ]

    private func node() throws -> NodeUnderTest {
        try NodeUnderTest(
            "CREATE TABLE a (k int, c int, v int, m set<int>, PRIMARY KEY (k, c))",
            "CREATE TABLE counts (k int PRIMARY KEY, n counter)",
            "CREATE TABLE b (k int, c int, v int, PRIMARY KEY (k, c))")
    }

    /// The mutations of the hot path, if it takes the batch, and those of the general way, if that does.
    private func mutations(
        _ node: NodeUnderTest, _ statements: [(text: String, values: [[UInt8]?])], type: BatchType = .unlogged,
        version: ProtocolVersion = .v5
    ) throws -> (hot: [[UInt8]]?, general: [[UInt8]]?) {
        let group: ShardGroup = node.group
        return try node.world.run {
            try await group.run(on: 0) { executor in
                var prepared: [PreparedStatement] = []
                for statement in statements {
                    prepared.append(try await executor.prepare(statement.text, keyspace: "ks"))
                }
                let entries = zip(prepared, statements).map { prepared, statement in
                    BatchedStatement(
                        .prepared(prepared.id.bytes), values: statement.values.map { $0.map { .bytes($0) } ?? .null })
                }
                var writer = ByteWriter()
                writer.writeBatch(type, statements: entries, options: QueryOptions(consistency: .one), version: version)
                let body: [UInt8] = writer.array()
                let request = try BatchRequest(decoding: body.span.bytes, version: version)
                let context = RequestContext(timestamp: SimpleBatchTests.timestamp)
                let batch: SimpleBatch? = body.withUnsafeBytes { executor.simpleBatch(request, $0, version, context) }
                return (
                    batch?.workItems.map { $0.mutation ?? [] },
                    try? general(prepared, statements.map(\.values), executor)
                )
            }
        }
    }

    private func general(_ prepared: [PreparedStatement], _ values: [[[UInt8]?]], _ executor: ShardExecutor) throws
        -> [[UInt8]]
    {
        var workItems: [PartitionWork] = []
        for (statement, values) in zip(prepared, values) {
            guard case .modification(let plan) = statement.plan else { continue }
            let bindings = executor.bindings(values.map { $0.map { .bytes($0) } ?? .null }, RequestContext())
            let times = try WriteTimes(plan, bindings, defaultTimestamp: SimpleBatchTests.timestamp)
            let step = ModificationExecution(plan: plan, bindings: bindings, times: times)
            let key: [UInt8] = try plan.restrictions.partitionKeys(plan.table, bindings)[0]
            if let position = workItems.firstIndex(where: { $0.table === plan.table && $0.key == key }) {
                workItems[position].steps.append(step)
            } else {
                workItems.append(PartitionWork(table: plan.table, key: key, steps: [step]))
            }
        }
        return try workItems.map { try $0.encoded(after: StoredPartition()) }
    }

    @Test(arguments: 1...20 as ClosedRange<UInt64>) func theMutationsAreThoseOfTheGeneralWay(seed: UInt64) throws {
        var random = SeededGenerator(seed: seed)
        let statements: [(text: String, values: [[UInt8]?])] = (0...random.below(30)).map { _ in
            let kind: Int = random.below(4)
            let keys: [[UInt8]?] = [[0, 0, 0, UInt8(random.below(3))], [0, 0, 0, UInt8(random.below(4))]]
            let value: [UInt8]? = random.oneIn(4) ? nil : random.bytes(4)
            return (SimpleBatchTests.simple[kind], kind == 3 ? keys : kind == 2 ? [value] + keys : keys + [value])
        }
        let found = try mutations(try node(), statements)
        #expect(found.hot != nil && found.hot == found.general, "seed \(seed)")
    }

    @Test func aPartitionIsDeletedHereOnlyWhereNothingElseIsDoneToIt() throws {
        let node = try node()
        let (one, two): ([UInt8], [UInt8]) = ([0, 0, 0, 1], [0, 0, 0, 2])
        let insert: (text: String, values: [[UInt8]?]) = (SimpleBatchTests.simple[0], [one, one, one])
        let delete = "DELETE FROM a WHERE k = ?"
        let apart = try mutations(node, [insert, (delete, [two])])
        #expect(apart.hot?.count == 2 && apart.hot == apart.general)
        #expect(try mutations(node, [insert, (delete, [one])]).hot == nil)
        #expect(try mutations(node, [(delete, [one]), insert]).hot == nil)
    }

    @Test func whatIsWrongOrNotSimpleIsLeftToTheGeneralWay() throws {
        let node = try node()
        let one: [UInt8] = [0, 0, 0, 1]
        let insert: (text: String, values: [[UInt8]?]) = (SimpleBatchTests.simple[0], [one, one, one])
        let others: [(text: String, values: [[UInt8]?])] = [
            (insert.text, [one, one]), (insert.text, [one, nil, one]), (insert.text, [one, one, [1]]),
            ("SELECT v FROM a WHERE k = ? AND c = 1", [one]),
            (insert.text + " IF NOT EXISTS", insert.values), ("UPDATE counts SET n = n + 1 WHERE k = ?", [one]),
        ]
        for other in others { #expect(try mutations(node, [insert, other]).hot == nil, "\(other)") }
        #expect(try mutations(node, [insert], type: .counter).hot == nil)
        let found = try mutations(
            node, [insert, ("UPDATE a SET m = m - {1} WHERE k = ? AND c = 1", [one])], version: .v3)
        #expect(found.hot != nil && found.hot == found.general)
    }
}
