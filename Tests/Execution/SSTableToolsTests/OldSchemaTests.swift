import DataModel
import SSTableTools
import Testing

@testable import CassandraFilesTests

/// The `schema.cql` in snapshots of Cassandra 3.
@Suite struct OldSchemaTests {
    private func create(_ columns: String, _ options: String = "") -> String {
        """
        CREATE TABLE IF NOT EXISTS moved.t (
        \t\(columns))
        \tWITH ID = 5e770000-0000-11f1-8000-000000000001\(options)
        \tAND dclocal_read_repair_chance = 0.1
        \tAND default_time_to_live = 600
        \tAND gc_grace_seconds = 60
        \tAND read_repair_chance = 0.0
        \tAND speculative_retry = '99PERCENTILE'
        \tAND compaction = { 'class': 'org.apache.cassandra.db.compaction.DateTieredCompactionStrategy' }
        \tAND extensions = {  };

        """
    }

    private func table(_ text: String) throws -> TableDefinition {
        try #require(try SchemaText(text, path: "schema.cql").tables.first)
    }

    @Test func onlyObsoleteOptionsAreLeftOut() throws {
        let found: TableOptions = try table(create("k int PRIMARY KEY")).options
        #expect(found.defaultTimeToLive == 600 && found.gcGraceSeconds == 60)
    }

    @Test func typesMayBeUnquotedRepeatedAndOutOfOrder() throws {
        let outer = "CREATE TYPE moved.u(zipCode int, from frozen<map<int, frozen<w>>>);\n"
        let found = try table(outer + outer + "CREATE TYPE moved.w(a int);\n" + create("k int PRIMARY KEY, v u"))
        var names: [String] = []
        if case .userDefined(let type, _) = found.regulars[0].type { names = type.fieldNames }
        #expect(names == ["zipCode", "from"])
    }

    @Test(arguments: [1, 1_000])
    func circularTypesAreRefused(count: Int) {
        let types: [String] = (0..<count).map { "CREATE TYPE moved.u\($0)(a frozen<u\(($0 + 1) % count)>);\n" }
        #expect(throws: SSTableToolError.self) { try table(types.joined() + create("k int PRIMARY KEY")) }
    }

    @Test func aHiddenClusteringColumnAndIndexOptionsAreCorrected() throws {
        let key = "a int,\n\tb int,\n\tv text,\n\tPRIMARY KEY ((a, b), column1)"
        let index =
            "CREATE CUSTOM INDEX i ON moved.t (v) USING 'com.example.Index' WITH OPTIONS { 'mode': 'CONTAINS' };"
        #expect(try table(create(key, "\n\tAND COMPACT STORAGE") + index).clustering.isEmpty)
        #expect(try table(create("column1 int,\n\t" + key, "\n\tAND COMPACT STORAGE")).clustering.count == 1)
    }

    @Test func anOmittedTypeComesFromTheFilesOrTheExistingTable() async throws {
        let cluster = MemoryCluster()
        let without = Cassandra3File().files(schema: create("k int PRIMARY KEY, v list<frozen<u>>"))
        #expect(try await cluster.failures(importing: without).contains("DESCRIBE TYPE moved.u"))
        let second = Cassandra3File(regulars: ["v": "ListType(UserType(moved,75,41:UserType(moved,77,61:Int32Type)))"])
        let both = without.merging(second.files(generation: 2)) { $1 }
        #expect(try await cluster.failures(importing: both) == "")
        #expect(try await cluster.failures(importing: without) == "")
        for node in ["a", "z"] {
            for lacking in [without, without.filter { $0.key.hasSuffix("schema.cql") }] {
                var files = both
                for (path, bytes) in lacking { files["/in/\(node)" + path.dropFirst(3)] = bytes }
                files["/in/\(node)\(Cassandra3File.folder.dropFirst(3))/manifest.json"] = Array("{}".utf8)
                let disk = MemoryDisk(files)
                let paths: [String] = ["/in/moved", "/in/\(node)"].sorted()
                let outcomes = try await TableImport(to: MemoryCluster(), from: disk, nowSeconds: SampleTests.now)
                    .run(try await FolderSearch.folders(paths, on: disk, withEmptyTables: true))
                #expect(outcomes.map(\.failure) == [nil, nil])
            }
        }
        let program = SSTableTool(disk: MemoryDisk(both), nowSeconds: 0, write: { _ in }, writeError: { _ in })
        #expect(await program.run(.verify, ["/in"]) == 0)
    }
}
