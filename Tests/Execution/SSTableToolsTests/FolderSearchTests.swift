import Environment
import SSTableTools
import Testing

@testable import CassandraFilesTests

@Suite struct FolderSearchTests {
    private static let id = "5e770000000011f18000000000000001"
    private static let table = "/data/shop/orders-\(id)"

    private func found(_ files: [String], _ path: String) async throws -> [String] {
        let disk = MemoryDisk(Dictionary(uniqueKeysWithValues: files.map { ($0, [UInt8]()) }))
        return try await FolderSearch.folders([path], on: disk).flatMap { $0.cassandra + $0.martlet.map(\.path) }
    }

    @Test(arguments: [
        "/data", "/data/", "/data/shop", table, "\(table)/nb-2-big-Data.db", "\(table)/nb-2-big-Statistics.db",
    ])
    func findsTheLiveFilesBelowWhateverIsNamed(path: String) async throws {
        let files: [String] = [
            "\(FolderSearchTests.table)/nb-2-big-Data.db", "\(FolderSearchTests.table)/nb-2-big-Statistics.db",
            "\(FolderSearchTests.table)/snapshots/old/nb-1-big-Data.db",
            "\(FolderSearchTests.table)/backups/nb-1-big-Data.db",
            "\(FolderSearchTests.table)/.by_owner/nb-3-big-Data.db", "/data/system_schema/tables-1/nb-4-big-Data.db",
        ]
        #expect(try await found(files, path) == ["\(FolderSearchTests.table)/nb-2-big-Data.db"])
    }

    @Test func takesASnapshotThatIsNamedOrTheOnlyOneThatThereIs() async throws {
        let night = "\(FolderSearchTests.table)/snapshots/night"
        let second = "/data/shop/carts-5e770000000011f18000000000000002/snapshots"
        let files = ["\(night)/nb-1-big-Data.db", "\(night)/schema.cql"]
        for path in [night, "\(FolderSearchTests.table)/snapshots", FolderSearchTests.table] {
            #expect(try await found(files, path) == ["\(night)/nb-1-big-Data.db"])
        }
        #expect(try await found(files + ["\(second)/night/nb-1-big-Data.db"], "/data").count == 2)
        let problem = await #expect(throws: SSTableToolError.self) {
            try await found(files + ["\(second)/noon/nb-1-big-Data.db"], "/data")
        }
        #expect(problem?.description.contains("contains several snapshots") == true)
    }

    @Test(arguments: ["backups", "snapshots"])
    func aKeyspaceMayBeNamedLikeTheFoldersThatAreSkipped(keyspace: String) async throws {
        let id: String = FolderSearchTests.id
        let own: [String] = ["events", "visits"].map { "/data/\(keyspace)/\($0)-\(id)/nb-2-big-Data.db" }
        let other: String = "\(FolderSearchTests.table)/nb-2-big-Data.db"
        let skipped: [String] = [
            "/data/\(keyspace)/events-\(id)/backups/nb-1-big-Data.db",
            "/data/shop/carts-\(id)/snapshots/tag-\(id)/nb-1-big-Data.db",
        ]
        let files: [String] = own + [other] + skipped
        #expect(try await found(files, "/data").sorted() == (own + [other]).sorted())
        #expect(try await found(files, "/data/\(keyspace)").sorted() == own)
    }

    @Test func saysThatThereIsNothing() async throws {
        for path in ["/nowhere", "/data/notes.txt", "/data"] {
            await #expect(throws: SSTableToolError.self) { try await found(["/data/notes.txt"], path) }
        }
    }

    /// Cassandra notes which files it makes and removes while it merges.
    @Test func leavesOutWhatAMergeHasNotFinishedOrHasReplaced() async throws {
        let files: [String] = ["nb-1-big-Data.db", "nb-2-big-Data.db", "nb-3-big-Data.db"]
        let log = """
            REMOVE:[/var/lib/shop/orders/nb-1-big-,1700000000000,8][1]
            ADD:[/var/lib/shop/orders/nb-3-big-,0,8][2]

            """
        for (end, left) in [
            ("", ["nb-1-big-Data.db", "nb-2-big-Data.db"]), ("COMMIT:[,0,0][3]\n", Array(files[1...])),
        ] {
            var contents: [String: [UInt8]] = Dictionary(uniqueKeysWithValues: files.map { ("/t/\($0)", []) })
            contents["/t/nb_txn_compaction_5e770000-0000-11f1-8000-000000000001.log"] = Array((log + end).utf8)
            let folders: [SSTableFolder] = try await FolderSearch.folders(["/t"], on: MemoryDisk(contents))
            #expect(folders.flatMap(\.cassandra) == left.map { "/t/\($0)" })
        }
    }
}
