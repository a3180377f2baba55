import CassandraFiles
import DataModel
import Environment
import Primitives
import SSTableTools
import Storage
import Synchronization
import Testing

@testable import CassandraFilesTests

@Suite struct SSTableToolTests {
    private func run(
        _ action: SSTableTool.Action, _ paths: [String], on disk: MemoryDisk
    ) async -> (status: Int32, output: String, errors: String) {
        let texts = Mutex((output: "", errors: ""))
        let program = SSTableTool(disk: disk, nowSeconds: SampleTests.now) { text in
            texts.withLock { $0.output += text }
        } writeError: { text in
            texts.withLock { $0.errors += text }
        }
        let status: Int32 = await program.run(action, paths)
        return texts.withLock { (status, $0.output, $0.errors) }
    }

    /// What Cassandra's own tool shows, but for the places in the file, and with ranges behind the rows.
    @Test(arguments: Samples.formats)
    func showsWhatIsInAFileAsSstabledumpDoes(format: String) async throws {
        for path in Samples.files.keys.sorted() where path.hasPrefix("\(format)/sstabledump/overlap.") {
            let name: String = path.split(separator: ".").dropFirst().dropLast().joined(separator: ".")
            let file = "\(Samples.folder(format, "overlap"))/\(name)-Data.db"
            var files = Samples.files
            files[Samples.folder(format, "overlap") + "/schema.cql"] = files["\(format)/schema.cql"]
            let shown = await run(.dump, [file], on: MemoryDisk(files))
            #expect(shown.status == 0 && shown.errors.isEmpty)
            let lines: [JSONValue] = try shown.output.split(separator: "\n").map { try JSONValue(parsing: String($0)) }
            let expected: [JSONValue] = try Samples.lines(path)
            #expect(lines.count == expected.count && !lines.isEmpty)
            for (line, expectedLine) in zip(lines, expected) {
                #expect(line["partition"] == expectedLine["partition"]?.withoutPositions)
                let rows: Set<JSONValue> = Set(line["rows"]?.elements ?? [])
                #expect(rows == Set(expectedLine["rows"]?.elements.map(\.withoutPositions) ?? []))
            }
        }
    }

    @Test func tellsWhichFileIsDamagedAndWhere() async throws {
        var files = Samples.files(of: Samples.folder("oa", "compressed_none"), in: "/t")
        let good = await run(.verify, ["/t"], on: MemoryDisk(files))
        #expect(good.status == 0 && good.output.contains("-Data.db: good, ") && good.errors.isEmpty)
        let path: String = try #require(files.keys.first { $0.hasSuffix("-Data.db") })
        files[path]?[1_000] ^= 1
        files[path.dropLast(7) + "Digest.crc32"] = nil
        let bad = await run(.verify, ["/t"], on: MemoryDisk(files))
        #expect(bad.status == 1 && bad.output.isEmpty && bad.errors.contains("\(path) is corrupt at byte "))
        #expect(await run(.stats, ["/nowhere"], on: MemoryDisk(files)).status == 2)
    }

    @Test func showsWhatFilesSayOfThemselves() async throws {
        let files = Samples.files(of: Samples.folder("da", "wide"), in: "/shop/wide-5e770000000011f18000000000000008")
        let shown = await run(.stats, ["/shop"], on: MemoryDisk(files))
        #expect(shown.output.contains("Table: shop.wide\nFormat: da-bti\n") && shown.output.contains("Columns: v\n"))
    }

    /// The same rows, written by our own writer and read back.
    @Test func readsOurFilesToo() async throws {
        let disk = MemoryDisk(Samples.files)
        let schema = try SchemaText(Samples.text("nb/schema.cql"), path: "schema.cql")
        let events: TableDefinition = try #require(schema.tables.first { $0.name == "events" })
        let folder = Samples.folder("nb", "events")
        let found = try await FolderTable.tables(
            in: try await FolderSearch.folders([folder], on: disk)[0], schema: schema, on: disk)
        let writer = try await SSTableWriter.create(
            in: "/own", disk: disk, options: .init(table: events, generation: 7, expectedPartitionCount: 10))
        var expectedLine = MergedTable(events)
        let source = try await found[0].files[0].source(events)
        while let piece = try await source.next() {
            try expectedLine.apply(piece.bytes)
            try writer.add(piece.bytes)
        }
        _ = try await writer.finish()
        disk.files["/own/schema.cql"] = disk.files["nb/schema.cql"]
        #expect(await run(.verify, ["/own"], on: disk).output.hasPrefix("/own/7.sst: good, "))
        let cluster = MemoryCluster()
        let outcomes = try await TableImport(to: cluster, from: disk, nowSeconds: SampleTests.now).run(
            try await FolderSearch.folders(["/own"], on: disk))
        #expect(outcomes.map(\.failure) == [nil] && outcomes[0].counts.tombstones > 0)
        let rows = try #require(cluster.contents(of: "moved.events")).rows(now: SampleTests.now)
        #expect(rows == (try expectedLine.rows(now: SampleTests.now)) && !rows.isEmpty)
    }
}

extension SSTableWriter {
    /// Adds a whole partition.
    fileprivate func add(_ bytes: [UInt8]) throws {
        var mutation = try MutationReader(bytes.span.bytes)
        mutation.key.withUnsafeBytes { key in
            beginPartition(token: mutation.token, key: key, deletion: mutation.partitionDeletion)
        }
        if !mutation.staticRow.isEmpty { try mutation.staticRow.withUnsafeBytes { try setStaticRow($0) } }
        var ranges = mutation
        while try ranges.nextRow() != nil {}
        while let range = try ranges.nextRange() {
            addRangeDeletion(
                RangeDeletion(
                    start: [UInt8](copying: range.start), end: [UInt8](copying: range.end), deletion: range.deletion))
        }
        while let row = try mutation.nextRow() {
            let (clustering, body) = ([UInt8](copying: row.clustering), [UInt8](copying: row.body))
            try clustering.withUnsafeBytes { clustering in
                try body.withUnsafeBytes { try addRow(clustering: clustering, row: $0) }
            }
        }
        endPartition()
    }
}

extension JSONValue {
    fileprivate var elements: [JSONValue] {
        if case .array(let elements) = self { return elements }
        return []
    }

    /// Without where in the file it is.
    fileprivate var withoutPositions: JSONValue { .object(members.filter { $0.name != "position" }) }
}
