import CassandraFiles
import DataModel
import SSTableTools
import Testing

@testable import CassandraFilesTests

/// Which table an import creates for Cassandra's compact SSTables.
@Suite struct CompactImportTests {
    private typealias File = Cassandra3File

    private let cluster: MemoryCluster = MemoryCluster()
    private let file: File = File(
        clustering: ["UTF8Type"], statics: ["v": "UTF8Type"], rows: File.row(File.cell([65]), front: [0xA0, 1]))
    /// A `schema.cql` in the form of Cassandra 4 and 5.
    private let commented: String = """
        /*
        Warning: Table moved.t omitted because it has constructs not compatible with CQL (was created via legacy API).
        Approximate structure, for reference:
        (this should not be used to reproduce this schema)

        CREATE TABLE IF NOT EXISTS moved.t (
            id int,
            v text,
            old int static,
            PRIMARY KEY (id)
        ) WITH COMPACT STORAGE
            AND CLUSTERING ORDER BY (column1 ASC)
            AND gc_grace_seconds = 60;
        ALTER TABLE moved.t DROP old USING TIMESTAMP 5;
        */
        CREATE INDEX IF NOT EXISTS by_v ON moved.t (v);
        """

    private func imported(_ file: File, _ schema: String) async throws -> TableDefinition {
        #expect(try await cluster.failures(importing: file.files(schema: schema)) == "")
        let contents: MergedTable = try #require(cluster.contents(of: "moved.t"))
        #expect(try contents.rows(now: SampleTests.now).map { $0.values["v"] } == [[65]])
        return contents.table
    }

    @Test(arguments: ["legacy", "legacy_keys", "legacy_pairs", "legacy_static"], [true, false])
    func samplesBecomeCompactTablesIfTheClusterAllowsThem(name: String, isAllowed: Bool) async throws {
        let cluster = MemoryCluster(allowsCompactTables: isAllowed)
        let folder: String = Samples.folder("nb", name)
        var files: [String: [UInt8]] = Samples.files(of: folder, in: "/in/" + folder)
        files["/in/schema.cql"] = Array(Samples.text("nb/schema.cql").utf8)
        #expect(try await cluster.failures(importing: files) == "")
        let contents: MergedTable = try #require(cluster.contents(of: "moved." + name))
        #expect(contents.table.isCompact == isAllowed)
        let rows: [MergedTable.Row] = try contents.rows(now: SampleTests.now)
        let expected = try Samples.lines("nb/expected/\(name).jsonl")
        #expect(rows.count == expected.count)
        for (row, line) in zip(rows, expected) { SampleTests.compare(row, line, contents.table) }
    }

    @Test(arguments: [true, false]) func theRowsOfTheStaticFormAreCounted(isAllowed: Bool) async throws {
        let disk: MemoryDisk = MemoryDisk(file.files(schema: commented))
        let work: TableImport = TableImport(
            to: MemoryCluster(allowsCompactTables: isAllowed), from: disk, nowSeconds: SampleTests.now)
        #expect(try await work.run(FolderSearch.folders(["/in"], on: disk)).map(\.counts.rows) == [1])
    }

    @Test func statementsInACommentDefineTheTable() async throws {
        let table: TableDefinition = try await imported(file, commented)
        #expect(table.isStaticCompact && table.visibleColumns.map(\.name) == ["id", "v"])
        #expect(table.options.gcGraceSeconds == 60 && table.indexes.count == 1 && table.droppedColumns.count == 1)
    }

    @Test(arguments: ["v int", "v v v"]) func aCommentThatDoesNotFitIsIgnored(column: String) async throws {
        let table: TableDefinition = try await imported(file, commented.replacing("v text", with: column))
        #expect(table.visibleColumns.map(\.name) == ["key", "column1", "v"])
    }

    @Test func aCommentDoesNotRedirectADirectoryToAnotherKeyspace() async throws {
        #expect(try await imported(file, commented.replacing("moved.t", with: "other.t")).keyspace == "moved")
    }

    @Test func dynamicColumnsThatACommentOmitsAreKept() async throws {
        let dynamic = File(
            clustering: ["UTF8Type"], statics: ["v": "UTF8Type"], regulars: ["value": "BytesType"],
            rows: file.rows + File.row(File.cell([1]), front: [0x20, 0, 1, 66]))
        #expect(try await imported(dynamic, commented).visibleColumns.map(\.name) == ["key", "column1", "v", "value"])
    }

    @Test func aColumnThatWasAddedAgainNeedsAnOrdinaryTable() async throws {
        let schema: String =
            "CREATE TABLE t (k int PRIMARY KEY, v text) WITH COMPACT STORAGE; "
            + "ALTER TABLE t DROP v USING TIMESTAMP 5; ALTER TABLE t ADD v text;"
        #expect(try await !imported(file, schema).isCompact)
    }

    @Test func theTypeEmptyIsAccepted() throws {
        let text: String = "CREATE TABLE t (\n    k int,\n    value empty,\n    PRIMARY KEY (k)\n);"
        #expect(try SchemaText(text, path: "schema.cql").tables.first?.regulars.first?.type == .emptyType)
    }
}
