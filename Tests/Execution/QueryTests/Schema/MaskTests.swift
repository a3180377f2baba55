import CQL
import Cluster
import DataModel
import Testing

@testable import Definitions
@testable import Query

/// MASKED WITH in the schema: what can mask a column, and what becomes of masks.
@Suite struct MaskTests {
    static let refused: [(declaration: String, message: String)] = [
        ("int MASKED WITH mask_default(1)", "Invalid number of arguments for function system.mask_default(any)"),
        (
            "int MASKED WITH nix(1, 'a')",
            "Unable to find masking function for v, no declared function matches the signature nix(1, 'a')"
        ),
        (
            "int MASKED WITH ks.mask_null()",
            "Unable to find masking function for v, no declared function matches the signature ks.mask_null()"
        ),
        ("text MASKED WITH tojson()", "Not-masking function tojson() cannot be used for masking table columns"),
        ("int MASKED WITH max()", "Aggregate function max() cannot be used for masking table columns"),
        (
            "int MASKED WITH mask_inner(1, 1)",
            "Function system.mask_inner requires an argument of type [text|varchar|ascii], but found argument "
                + "org.apache.cassandra.db.marshal.Int32Type of type int"
        ),
        (
            "uuid MASKED WITH mask_replace(uuid())",
            "The arguments of a column's masking function must be constants, and uuid() is not one"
        ),
        (
            "text MASKED WITH mask_inner(1, 1, 'ab')",
            "The padding argument for function system.mask_inner should be single-character, but 'ab' has 2 characters."
        ),
        ("blob MASKED WITH mask_hash('X')", "Hash algorithm not found: X"),
    ]

    @Test(arguments: refused) func whatCannotMaskAColumnIsRefused(_ item: (declaration: String, message: String)) throws
    {
        var sandbox = try SchemaSandbox("CREATE TABLE t (k int PRIMARY KEY)")
        #expect(sandbox.refusal("CREATE TABLE u (k int PRIMARY KEY, v \(item.declaration))")?.message == item.message)
        #expect(sandbox.refusal("ALTER TABLE t ADD v \(item.declaration)")?.message == item.message)
        #expect(try sandbox.table("t").regulars.isEmpty)
    }

    @Test func masksWaitForNodesThatDoNotKnowThem() throws {
        var sandbox = try SchemaSandbox("CREATE TABLE t (k int PRIMARY KEY, v int)")
        sandbox.formats = .returningColumns
        let message =
            "Columns cannot be masked until all nodes run a release that supports masks. The cluster "
            + "writes formats 2, and masks need 3"
        #expect(sandbox.refusal("ALTER TABLE t ALTER v MASKED WITH DEFAULT")?.message == message)
        #expect(sandbox.refusal("ALTER TABLE t ADD w int MASKED WITH DEFAULT")?.message == message)
        #expect(sandbox.refusal("CREATE TABLE u (k int MASKED WITH DEFAULT PRIMARY KEY)")?.message == message)
        #expect(sandbox.refusal("ALTER TABLE t ALTER v DROP MASKED") == nil)
        sandbox.formats = .columnMasks
        #expect(sandbox.refusal("ALTER TABLE t ALTER v MASKED WITH DEFAULT") == nil)
    }

    @Test func aMaskGoesWhereItsColumnGoes() throws {
        var sandbox = try SchemaSandbox(
            "CREATE TYPE u (a int)",
            "CREATE TABLE t (k text MASKED WITH mask_inner(0, 1, '#') PRIMARY KEY, v int MASKED WITH DEFAULT, "
                + "x frozen<u> MASKED WITH mask_replace({a: 5}))",
            "ALTER TABLE t RENAME k TO key", "ALTER TYPE u ADD b int", "CREATE TABLE copy LIKE t")
        let inner = MaskDefinition(.inner, arguments: [[0, 0, 0, 0], [0, 0, 0, 1], Array("#".utf8)])
        let whole = MaskDefinition(.replace, arguments: [[0, 0, 0, 4, 0, 0, 0, 5]])
        for name in ["t", "copy"] {
            let masks = try sandbox.table(name).columns.map(\.mask)
            #expect(masks == [inner, MaskDefinition(.standard), whole], "\(name)")
        }
        try sandbox.apply("ALTER TABLE t DROP v")
        try sandbox.apply("ALTER TABLE t ADD v int")
        #expect(try sandbox.table("t").column(named: "v")?.mask == nil)
        #expect(try sandbox.apply("ALTER TABLE t ALTER v DROP MASKED").isNoChange)
        #expect(try sandbox.apply("ALTER TABLE t ALTER IF EXISTS nix DROP MASKED").isNoChange)
        try sandbox.apply("ALTER TABLE t ALTER key DROP MASKED")
        #expect(try sandbox.table("t").partitionKey[0].mask == nil)
    }

    @Test func whatDescribesATableMakesItsMasksAgain() throws {
        var sandbox = try SchemaSandbox(
            "CREATE TABLE t (k int, c int MASKED WITH mask_null(), s text static MASKED WITH mask_outer(null, 2), "
                + "l list<text> MASKED WITH mask_replace(['it''s']), b blob MASKED WITH mask_hash('MD5'), v int, "
                + "PRIMARY KEY (k, c))",
            "ALTER TABLE t DROP v USING TIMESTAMP 5", "ALTER TABLE t ADD v int MASKED WITH mask_replace(-1)")
        let table: TableDefinition = try sandbox.table("t")
        let text: String = CreateStatementText.snapshotSchema(table)
        #expect(text.contains("    s text static MASKED WITH system.mask_outer(null, 2),\n"))
        #expect(text.contains("    l list<text> MASKED WITH system.mask_replace(['it''s']),\n"))
        #expect(text.hasSuffix("ALTER TABLE ks.t ADD v int MASKED WITH system.mask_replace(-1);"))
        try sandbox.apply("DROP TABLE t")
        for statement in text.split(separator: ";\n") { try sandbox.apply(String(statement)) }
        #expect(try sandbox.table("t").columns == table.columns)
    }
}
