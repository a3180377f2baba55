import DataModel
import Environment
import Primitives
import SimulatedHost
import Testing

@testable import CommitLog
@testable import Indexes
@testable import Storage
@testable import Tables

/// Files do not change by accident: the release before has to read them when a node goes back to it.
///
/// A digest that differs is a new form. docs/formats/README.md says how one is brought in; then the new digest goes here.
@Suite struct WrittenFormsTests {
    private static let changes: [EngineChange.Kind] = [
        .insert(row: 1, value: 2, ttl: 0), .insert(row: 2, value: 3, ttl: 1_000), .update(row: 3, column: 2, value: 4),
        .deleteCell(row: 3, column: 3), .put(row: 4, path: 1, value: 5), .removeElement(row: 4, path: 2),
        .replace(row: 5, path: 3, value: 6), .setStatic(value: 7), .deleteRow(row: 6), .deleteRange(from: 7, to: 9),
        .deletePartition,
    ]

    private static var table: TableDefinition {
        EngineChange.definition.replacingColumns(
            EngineChange.definition.columns.map { column in
                var column: ColumnDefinition = column
                if column.id == EngineChange.a { column.indexes = [IndexDefinition(name: "i", id: 7)] }
                return column
            })
    }

    private static func digest(_ path: String, _ disk: any Disk) async throws -> String {
        let file: any DiskFile = try await disk.open(path, .read)
        let bytes: [UInt8] = try await file.read(file.byteCount, at: 0)
        await file.close()
        return String(Checksum.crc32c(bytes.span.bytes), radix: 16)
    }

    /// The manifest has the sizes of the files.
    @Test(arguments: [
        (
            SSTableFormat.first,
            [
                "/data/shards-1/0/manifest": "cdce7ed8", "/data/shards-1/0/1.sst": "7493f153",
                "/data/shards-1/0/1-7.idx": "7f105e1f",
            ]
        ),
        (
            SSTableFormat.packed,
            [
                "/data/shards-1/0/manifest": "59682b94", "/data/shards-1/0/1.sst": "7e461ee2",
                "/data/shards-1/0/1-7.idx": "7f105e1f",
            ]
        ),
    ])
    func filesAreWhatOthersRead(form: SSTableFormat, files: [String: String]) throws {
        let world = SimulatedWorld(seed: 1)
        let machine = world.makeHost(name: "a", loopCount: 1)
        let found: [String: String] = try world.run(on: machine.host.loops[0]) {
            var options = StorageOptions(dataDirectory: "/data", commitLogDirectory: "/log")
            options.isCompactionEnabled = false
            options.sstableFormat = form
            options.segmentByteCount = 1 << 20
            let engine = try await StorageEngine.open(options, host: machine.host, tables: [Self.table])
            let table = try #require(engine.shards[0].table(EngineChange.table))
            for (number, kind) in Self.changes.enumerated() {
                let key: [UInt8] = [UInt8(number == 10 ? 2 : 1)]
                let change = EngineChange(key: key, kind: kind, timestamp: Int64(100 + number), nowSeconds: 1_000_000)
                _ = try engine.shards[0].apply(change.encoded().span.bytes, to: table)
            }
            try await engine.flush()
            var found: [String: String] = [:]
            for path in [
                "/data/layout", "/data/shards-1/0/manifest", "/data/shards-1/0/1.sst", "/data/shards-1/0/1-7.idx",
            ] {
                found[path] = try await Self.digest(path, machine.host.disk)
            }
            let segments: [String] = try await machine.host.disk.list("/log").filter { $0.hasSuffix(".log") }.sorted()
            found["/log"] = try await Self.digest("/log/" + (try #require(segments.first)), machine.host.disk)
            return found
        }
        let expected: [String: String] = files.merging(["/data/layout": "25599a86", "/log": "5842503b"]) { $1 }
        #expect(found == expected, "a file has another form than it had")
    }
}
