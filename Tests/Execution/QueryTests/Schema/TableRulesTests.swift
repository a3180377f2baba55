import CQL
import Cluster
import DataModel
import Primitives
import TestSupport
import Testing

@testable import Definitions

/// Every schema change results in tables that CREATE TABLE accepts.
@Suite struct TableRulesTests {
    private static func sandbox() throws -> SchemaSandbox {
        try SchemaSandbox(
            "CREATE TYPE part (a int)", "CREATE TABLE n (k int, c int, a counter, PRIMARY KEY (k, c))",
            "CREATE TABLE t (k int PRIMARY KEY, p frozen<part>)")
    }

    @Test(arguments: seeds(6, long: 70))
    func describeReplaysAfterRandomChanges(seed: UInt64) throws {
        var changes = RandomSchemaChanges(random: SeededGenerator(seed: seed))
        var sandbox = try SchemaSandbox()
        var history: [String] = []
        for _ in 0..<400 {
            let change: String = changes.next()
            guard sandbox.refusal(change) == nil else { continue }
            history.append(change)
            let describe = "DESCRIBE KEYSPACE ks" + (changes.random.oneIn(2) ? " WITH INTERNALS" : "")
            let rows: [[String]] = try sandbox.describe(describe)
            let comment = Comment(rawValue: "seed \(seed):\n" + history.joined(separator: ";\n"))
            var replayed = try SchemaSandbox()
            for piece in rows.dropFirst().flatMap({ StatementSplitter.split($0[3]).pieces }) {
                let refusal: CQLError? = replayed.refusal(piece.text)
                try #require(refusal == nil, "\(piece.text)\n\(comment)")
            }
            let again: [String] = try replayed.describe(describe).map(TableRulesTests.statement)
            try #require(again == rows.map(TableRulesTests.statement), comment)
            try #require(TableRulesTests.columns(replayed) == TableRulesTests.columns(sandbox), comment)
        }
        #expect(history.count > 20, "seed \(seed)")
    }

    /// The text without the differences that have no meaning.
    private static func statement(in row: [String]) -> String {
        // The argument of a mask can omit its last fields, which are null.
        let text: String = row[3].split(separator: ",").map { part in
            part.contains(": null") ? String(part.drop { $0 != "}" }) : "," + part
        }.joined()
        // A dropped user-defined type is shown as a tuple, which freezes its fields whether its text says so or not.
        let hasDroppedColumns: Bool = text.split(separator: "\n").last?.hasPrefix("ALTER TABLE") == true
        return hasDroppedColumns ? text.replacing("frozen<", with: "").filter { $0 != ">" } : text
    }

    /// The columns of each table, without what may differ in an equal schema.
    private static func columns(_ sandbox: SchemaSandbox) -> [[ColumnDefinition]]? {
        sandbox.schema.keyspace("ks")?.visibleTables.map { table in
            table.columns.map { original in
                var column: ColumnDefinition = original
                column.id = 0
                column.indexes.sort { $0.name < $1.name }
                for index in column.indexes.indices { column.indexes[index].id = 0 }
                // A value from before ALTER TYPE lacks the new fields, which a replay stores as null.
                if column.type != column.type.withoutUserTypes { column.mask?.arguments = [] }
                return column
            }
        }
    }

    @Test(arguments: [
        ("CREATE TABLE m LIKE n WITH default_time_to_live = 5", "on a table with counters"),
        (
            "ALTER TABLE n DROP a; ALTER TABLE n WITH default_time_to_live = 5",
            "on a table with counters"
        ),
        ("ALTER TABLE n DROP a; CREATE INDEX ON n (c)", "indexes on counter tables"),
        (
            "CREATE TABLE u (k int, p frozen<part>, PRIMARY KEY (k, p)); ALTER TYPE part ADD d duration",
            "PRIMARY KEY column 'p': ks.u uses the type"
        ),
        (
            "CREATE MATERIALIZED VIEW v AS SELECT * FROM t WHERE p IS NOT NULL PRIMARY KEY (k, p); "
                + "ALTER TYPE part ADD d duration", "PRIMARY KEY column 'p': ks.v uses the type"
        ),
        ("CREATE INDEX ON t (p); ALTER TYPE part ADD d duration", "containing durations: ks.t uses the type"),
        ("ALTER TABLE t ADD q part; ALTER TYPE part ADD l list<int>", "nested non-frozen collections"),
    ])
    func theChangeThatBreaksARuleIsRefused(script: String, reason: String) throws {
        var sandbox = try TableRulesTests.sandbox()
        var statements: [String] = script.split(separator: ";").map(String.init)
        let last: String = statements.removeLast()
        for statement in statements { try sandbox.apply(statement) }
        let message: String = sandbox.refusal(last)?.message ?? "accepted"
        #expect(message.contains(reason))
    }

    @Test func tablesThatAlreadyBreakARuleCanBeAltered() throws {
        var sandbox = try TableRulesTests.sandbox()
        try sandbox.apply("CREATE TABLE u (k int, p frozen<part>, PRIMARY KEY (k, p))")
        sandbox.schema.keyspaces["ks"] = sandbox.schema.keyspace("ks")?.replacingUserType(
            UserDefinedType(keyspace: "ks", name: "part", fieldNames: ["a", "d"], fieldTypes: [.int, .duration]))
        sandbox.schema.keyspaces["ks"]?.tables["n"]?.options.defaultTimeToLive = 5
        for statement in [
            "ALTER TABLE u RENAME p TO q", "ALTER TABLE u ADD v int", "CREATE INDEX ON u (v)",
            "ALTER TYPE part ADD e int", "ALTER TABLE n WITH comment = 'c'",
            "ALTER TABLE n WITH default_time_to_live = 0",
        ] { try sandbox.apply(statement) }
        try TableRules(table: sandbox.table("u"), isSnapshot: true).check()
        #expect(sandbox.refusal("ALTER TABLE n WITH default_time_to_live = 5") != nil)
    }

    @Test func aCopyTakesTheGivenID() throws {
        var sandbox = try TableRulesTests.sandbox()
        let id = "01234567-89ab-4def-8123-456789abcdef"
        try sandbox.apply("CREATE TABLE u LIKE t WITH ID = \(id)")
        #expect(try sandbox.table("u").id == UUID(text: id))
        #expect(try sandbox.table("u").incarnation > 0)
        #expect(
            sandbox.refusal("CREATE TABLE v LIKE t WITH ID = \(id)")?.message == "The table id \(id) is already in use")
    }

    @Test func aGlobalIndexAfterALocalOneIsSkippedWithAWarning() throws {
        var sandbox = try TableRulesTests.sandbox()
        try sandbox.apply("CREATE INDEX near ON t ((k), p)")
        #expect(
            try sandbox.apply("CREATE INDEX far ON t (p)").warnings
                == ["The index far is not created, because near serves the same queries"])
        try sandbox.apply("DROP INDEX near")
        try sandbox.apply("CREATE INDEX near ON t (p)")
        #expect(
            sandbox.refusal("CREATE INDEX far ON t (p)")?.message == "Index far is a duplicate of existing index near")
    }
}
