import DataModel
import Environment
import SSTableTools
import Testing

@testable import CassandraFilesTests

@Suite struct SchemaTextTests {
    /// What a snapshot of Cassandra 5 has beside the files of a table whose columns were dropped and added again.
    private static let snapshot = """
        CREATE TYPE IF NOT EXISTS moved.person (
            name text,
            age int,
            phone text
        );
        CREATE TABLE IF NOT EXISTS moved.altered (
            id int PRIMARY KEY,
            boss frozen<person>,
            keep text,
            later int,
            open person,
            again text,
            bag set<int>,
            gone int
        ) WITH ID = 5e770000-0000-11f1-8000-000000000001
            AND additional_write_policy = '99p'
            AND allow_auto_snapshot = true
            AND bloom_filter_fp_chance = 0.01
            AND caching = {'keys': 'ALL', 'rows_per_partition': 'NONE'}
            AND cdc = false
            AND comment = 'it''s; old'
            AND compaction = {'class': 'org.apache.cassandra.db.compaction.SizeTieredCompactionStrategy', \
        'max_threshold': '32', 'min_threshold': '4'}
            AND compression = {'chunk_length_in_kb': '16', 'class': 'org.apache.cassandra.io.compress.LZ4Compressor'}
            AND memtable = 'default'
            AND crc_check_chance = 1.0
            AND default_time_to_live = 0
            AND extensions = {}
            AND gc_grace_seconds = 864000
            AND incremental_backups = true
            AND max_index_interval = 2048
            AND memtable_flush_period_in_ms = 0
            AND min_index_interval = 128
            AND read_repair = 'BLOCKING'
            AND speculative_retry = '99p';
        ALTER TABLE moved.altered DROP again USING TIMESTAMP 1700000000001000;
        ALTER TABLE moved.altered ADD again text;
        ALTER TABLE moved.altered DROP bag USING TIMESTAMP 1700000000001000;
        ALTER TABLE moved.altered DROP gone USING TIMESTAMP 1700000000001000;
        CREATE INDEX IF NOT EXISTS by_keep ON moved.altered (keep);
        """

    private static func utf16(_ text: String) -> [UInt8] {
        [0xFF, 0xFE] + text.utf16.flatMap { [UInt8($0 & 0xFF), UInt8($0 >> 8)] }
    }

    @Test func aUserDefinedMaskStillHidesItsColumn() throws {
        let schema = try SchemaText(
            "CREATE TABLE k.t (id int PRIMARY KEY, v int MASKED WITH k.f(1))", path: "schema.cql")
        #expect(schema.tables.first?.column(named: "v")?.mask == MaskDefinition(.null))
    }

    @Test func aSchemaMayBeSavedInTheWaysOfEditors() async throws {
        let text = "CREATE TABLE s.t (\"größe\" int PRIMARY KEY);\r\n"
        let disk = MemoryDisk([
            "/marked": [0xEF, 0xBB, 0xBF] + Array(text.utf8), "/wide": SchemaTextTests.utf16(text),
            "/other": Array("CREATE TABLE s.t (\"gr".utf8) + [0xF6, 0xDF] + Array("e\" int PRIMARY KEY);".utf8),
        ])
        for path in ["/marked", "/wide"] {
            let schema = try SchemaText(try await disk.text(of: path), path: path)
            #expect(schema.tables.first?.columns.map(\.name) == ["größe"])
        }
        await #expect { try await disk.text(of: "/other") } throws: {
            "\($0)".contains("line 1") && "\($0)".contains("UTF-8")
        }
    }

    @Test func aSnapshotsOwnSchemaIsTaken() async throws {
        var files = Samples.files(of: Samples.folder("nb", "altered"), in: "/restore/a")
        files["/restore/a/schema.cql"] = Array(SchemaTextTests.snapshot.utf8)
        let disk = MemoryDisk(files)
        let cluster = MemoryCluster()
        let outcomes = try await TableImport(to: cluster, from: disk, nowSeconds: SampleTests.now).run(
            try await FolderSearch.folders(["/restore"], on: disk))
        #expect(outcomes.map(\.failure) == [nil])
        let altered: MergedTable = try #require(cluster.contents(of: "moved.altered"))
        #expect(altered.table.options.comment == "it's; old" && altered.table.column(named: "gone") == nil)
        #expect(altered.table.indexes.map(\.index.name) == ["by_keep"])
        let rows = try altered.rows(now: SampleTests.now)
        let expected = try Samples.lines("nb/expected/altered.jsonl")
        #expect(rows.count == expected.count)
        for (row, line) in zip(rows, expected) { SampleTests.compare(row, line, altered.table) }
    }

    @Test func compactStorageAndUnknownOptionsAreLeftOut() throws {
        let schema = try SchemaText(
            """
            CREATE TABLE old.carts (k text, c int, v text, PRIMARY KEY (k, c)) WITH COMPACT STORAGE
                AND CLUSTERING ORDER BY (c DESC) AND dclocal_read_repair_chance = 0.1;
            """, path: "schema.cql")
        #expect(schema.tables.map(\.name) == ["carts"] && schema.tables[0].clustering[0].isDescending)
    }

    @Test func whatCannotBeReadIsNamed() {
        for text in ["CREATE TABLE a.b (", "CREATE TABLE a.b (k nothing PRIMARY KEY);", "'"] {
            let problem = #expect(throws: SSTableToolError.self) { try SchemaText(text, path: "/x/schema.cql") }
            #expect(problem?.description.hasPrefix("/x/schema.cql ") == true)
        }
    }
}
