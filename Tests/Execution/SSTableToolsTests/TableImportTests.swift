import CassandraFiles
import DataModel
import Environment
import Primitives
import SSTableTools
import Testing

@testable import CassandraFilesTests

/// Folders as people have them, and what becomes of files that cannot be taken in.
@Suite struct TableImportTests {
    private static let overlap = Samples.folder("nb", "overlap")

    private func runImport(
        _ files: [String: [UInt8]], _ cluster: MemoryCluster, into table: TableDefinition? = nil
    ) async throws -> [TableImport.Outcome] {
        let disk = MemoryDisk(files)
        return try await TableImport(to: cluster, from: disk, nowSeconds: SampleTests.now, into: table).run(
            try await FolderSearch.folders(["/in"], on: disk))
    }

    @Test func noSnapshotOrBackupIsLeftOutSilently() async throws {
        let table = "k/t-\(String(repeating: "a", count: 32))"
        let snapshot = "/in/n1/\(table)/snapshots/tag"
        var files: [String: [UInt8]] = [
            "\(snapshot)/nb-1-big-Data.db": [1], "\(snapshot)/manifest.json": Array("{}".utf8),
        ]
        for (place, advice) in [(snapshot, "would be skipped"), ("/in/n1/\(table)", "with its incremental backups")] {
            let disk = MemoryDisk(files.merging(["\(place)/backups/nb-2-big-Data.db": [1]]) { $1 })
            let error = await #expect(throws: SSTableToolError.self) {
                try await FolderSearch.folders(["/in"], on: disk, withEmptyTables: true)
            }
            #expect(String(describing: error).contains(advice))
        }
        files["/in/n2/\(table)/nb-2-big-Data.db"] = [1]
        func warnings(_ files: [String: [UInt8]], _ paths: [String] = ["/in"]) async throws -> String {
            try await FolderSearch.folders(paths, on: MemoryDisk(files), withEmptyTables: true).flatMap(\.warnings)
                .joined()
        }
        #expect(try await warnings(files).contains("snapshots was skipped"))
        #expect(try await warnings(files, ["/in/n1", "/in/n2"]) == "")
        #expect(try await warnings(files, ["/in/.", snapshot]) == "")
        for path in ["n3.tgz", "backups/1.sst.gz", "k.t-aaaaaaaa-aaaa-4aaa-aaaa-aaaaaaaaaaaa/schema.cql"] {
            #expect(
                try await warnings(["/in/\(table)/nb-2-big-Data.db": [1], "/in/z/\(path)": [1]]).hasPrefix("/in/z/"))
        }
        let recreated = "/in/n1/\(table.dropLast())b"
        files["\(recreated)/nb-2-big-Data.db"] = [1]
        await #expect(throws: SSTableToolError.self) { try await warnings(files, ["/in/n1/\(table)", recreated]) }
        await #expect(throws: SSTableToolError.self) {
            try await runImport(["/in/\(table)/snapshots/truncated-1-t/nb-1-big-Data.db": [1]], MemoryCluster())
        }
    }

    /// How many rows the whole sample has.
    private func rowCount(_ cluster: MemoryCluster, _ name: String) throws -> Int {
        try #require(cluster.contents(of: name)).rows(now: SampleTests.now).count
    }

    @Test(arguments: [[], ["Filter.db", "Summary.db", "Index.db", "Digest.crc32", "TOC.txt"]])
    func theFilesAreEnoughInAFolderThatSaysWhichTableItIs(without missing: [String]) async throws {
        let place = "/in/moved/overlap-5e770000000011f18000000000000019"
        let files = Samples.files(of: TableImportTests.overlap, in: place).filter { file in
            !missing.contains { file.key.hasSuffix($0) }
        }
        let cluster = MemoryCluster()
        let outcomes = try await runImport(files, cluster)
        #expect(outcomes.map(\.failure) == [nil] && outcomes[0].table == "moved.overlap" && outcomes[0].fileCount == 2)
        #expect(try rowCount(cluster, "moved.overlap") == Samples.lines("nb/expected/overlap.jsonl").count)
        // Files name no column of the key.
        #expect(outcomes[0].warning?.contains("ALTER TABLE moved.overlap RENAME key TO <name>") == true)
        #expect(cluster.contents(of: "moved.overlap")?.table.partitionKey.map(\.name) == ["key"])
    }

    @Test func aFileThatCannotBeDoneWithoutIsMissed() async throws {
        for (table, name, isNeeded) in [
            ("overlap", "Statistics.db", true), ("overlap", "CompressionInfo.db", true),
            ("compressed_none", "CRC.db", false),
        ] {
            let folder = Samples.folder("oa", table)
            let files = Samples.files(of: folder, in: "/in/moved/" + (folder.split(separator: "/").last ?? ""))
            let outcomes = try await runImport(files.filter { !$0.key.hasSuffix(name) }, MemoryCluster())
            #expect(outcomes[0].failure?.contains("\(name), which ") ?? !isNeeded)
        }
    }

    @Test func aRenamedFolderIsTakenIntoTheTableThatIsNamed() async throws {
        let files = Samples.files(of: TableImportTests.overlap, in: "/in/copy of orders")
        let refused = try await runImport(files, MemoryCluster())
        #expect(refused[0].failure?.contains("nodetool import KEYSPACE TABLE DIRECTORY") == true)
        let schema = try SchemaText(Samples.text("nb/schema.cql"), path: "schema.cql")
        let table: TableDefinition = try #require(schema.tables.first { $0.name == "overlap" })
        let cluster = MemoryCluster([table])
        #expect(try await runImport(files, cluster, into: table).map(\.failure) == [nil])
        #expect(try rowCount(cluster, "moved.overlap") == Samples.lines("nb/expected/overlap.jsonl").count)
    }

    @Test func aDamagedFileKeepsItsTableOutAndNoOther() async throws {
        var files = Samples.files(
            of: TableImportTests.overlap, in: "/in/moved/overlap-5e770000000011f18000000000000019")
        files.merge(
            Samples.files(of: Samples.folder("nb", "wide"), in: "/in/moved/wide-5e770000000011f18000000000000008")
        ) { first, _ in first }
        let broken: String = try #require(files.keys.filter { $0.contains("overlap") && $0.hasSuffix("Data.db") }.max())
        files[broken]?[20] ^= 1
        let cluster = MemoryCluster()
        let outcomes = try await runImport(files, cluster)
        #expect(outcomes.count == 2 && outcomes[1].failure == nil)
        #expect(outcomes[0].failure?.hasPrefix("\(broken) is corrupt at byte 0") == true)
        #expect(cluster.tableNames == ["moved.wide"])
    }

    @Test func aTableThatTheFilesDoNotFitIsLeftAsItIs() async throws {
        let files = Samples.files(
            of: TableImportTests.overlap, in: "/in/moved/overlap-5e770000000011f18000000000000019")
        let schema = try SchemaText(
            """
            CREATE TABLE moved.overlap (
                k text, c int, a text, s text static, tags set<text>, bag map<text, int>, PRIMARY KEY (k, c));
            CREATE TABLE moved.other (k int PRIMARY KEY);
            """, path: "schema.cql")
        for (name, words) in [("overlap", "a column b int"), ("other", "partition key")] {
            let table: TableDefinition = try #require(schema.tables.first { $0.name == name })
            let cluster = MemoryCluster([table])
            let outcomes = try await runImport(files, cluster, into: table)
            #expect(outcomes[0].failure?.contains(words) == true && cluster.writeCount == 0)
        }
    }

    @Test func aKeyspaceIsNotMadeWithoutItsReplication() async throws {
        let files = Samples.files(of: TableImportTests.overlap, in: "/in/shop/overlap-5e770000000011f18000000000000019")
        let outcomes = try await runImport(files, MemoryCluster())
        #expect(outcomes[0].failure?.hasPrefix("There is no keyspace shop.") == true)
    }

    @Test(arguments: [
        ("lb-1-big", "upgradesstables"), ("shop-orders-ka-1", "upgradesstables"), ("ms-1-big", "COPY TO"),
        ("pa-1-big", "storage_compatibility_mode"),
        ("db-1-bti", "storage_compatibility_mode"),
    ])
    func otherFormatsAreNamedWithWhatToDo(name: String, way: String) async throws {
        let outcomes = try await runImport(["/in/\(name)-Data.db": [1]], MemoryCluster())
        #expect(outcomes[0].failure?.contains(way) == true)
    }

    /// One file of the sample deletes what another one still has, and a node may merge the first before that comes.
    @Test func whatIsDeadStaysSoWhenItsGraceWasOverLongAgo() async throws {
        let files = Samples.files(
            of: TableImportTests.overlap, in: "/in/moved/overlap-5e770000000011f18000000000000019")
        let cluster = MemoryCluster(purgingBefore: SampleTests.now)
        #expect(try await runImport(files, cluster).map(\.failure) == [nil])
        #expect(try rowCount(cluster, "moved.overlap") == Samples.lines("nb/expected/overlap.jsonl").count)
        let late = MemoryCluster(purgingBefore: SampleTests.now + 1)
        _ = try await runImport(files, late)
        #expect(try rowCount(late, "moved.overlap") > Samples.lines("nb/expected/overlap.jsonl").count)
    }

    /// Bytes of small files are wrong, one after the other: nothing crashes, and no wrong row is taken in.
    @Test func noDamageIsTakenForRows() async throws {
        let place = "/in/moved/overlap-5e770000000011f18000000000000019"
        let files = Samples.files(of: TableImportTests.overlap, in: place)
        for path in files.keys.sorted() {
            guard ["Data.db", "Statistics.db", "CompressionInfo.db"].contains(where: path.hasSuffix) else { continue }
            for offset in stride(from: 0, to: files[path]?.count ?? 0, by: 37) {
                var corrupted = files
                corrupted[path]?[offset] ^= 0x41
                let cluster = MemoryCluster()
                let outcomes = try await runImport(corrupted, cluster)
                // Only the numbers in CompressionInfo.db have no checksum; what they lead to has.
                #expect(outcomes[0].failure != nil || path.hasSuffix("CompressionInfo.db"), "\(path) at \(offset)")
                #expect(outcomes[0].failure == nil || cluster.writeCount == 0)
            }
        }
    }

    @Test(arguments: ["Data.db", "Statistics.db"], ["a/moved", "z/moved", "z"])
    func aCorruptFolderKeepsOutTheOtherFoldersOfItsTable(component: String, parent: String) async throws {
        let name = "overlap-5e770000000011f18000000000000019"
        var files = Samples.files(of: Self.overlap, in: "/in/\(parent)/\(name)")
        let corrupt: String = try #require(files.keys.filter { $0.hasSuffix(component) }.max())
        files[corrupt]?[20] ^= 1
        files.merge(Samples.files(of: Self.overlap, in: "/in/m/moved/\(name)")) { $1 }
        files.merge(
            Samples.files(of: Samples.folder("nb", "wide"), in: "/in/m/moved/wide-5e770000000011f18000000000000008")
        ) { $1 }
        let outcomes = try await runImport(files, MemoryCluster())
        #expect(outcomes.count { $0.failure != nil } == 2)
        #expect(outcomes.filter { $0.fileCount > 0 }.map(\.table) == ["moved.wide"])
    }

    @Test func anUnreadableFolderOfAnUnknownTableKeepsOutAllTables() async throws {
        var files = Samples.files(of: Self.overlap, in: "/in/moved/overlap-5e770000000011f18000000000000019")
        files["/in/z/nb-1-big-Data.db"] = [1]
        let cluster = MemoryCluster()
        #expect(try await cluster.failures(importing: files).contains("The table of /in/z is unknown"))
        #expect(cluster.writeCount == 0)
    }

    @Test func aReadableFolderOfAnUnknownTableIsRefusedBeforeAnyTableIsCreated() async throws {
        let files = Samples.files(of: Self.overlap, in: "/in/moved/overlap-5e770000000011f18000000000000019")
            .merging(Samples.files(of: Self.overlap, in: "/in/tmp")) { $1 }
        let cluster = MemoryCluster()
        let outcomes = try await runImport(files, cluster)
        #expect(outcomes[0].failure?.contains("The table of /in/tmp is unknown") == true)
        #expect(cluster.tableNames.isEmpty && !outcomes.contains { $0.isPartial })
    }
}
