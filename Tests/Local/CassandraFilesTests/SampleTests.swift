import CassandraFiles
import DataModel
import Environment
import Primitives
import SSTableTools
import Testing

/// Every value, write time and expiry in the samples, against what the node that wrote them answered.
@Suite struct SampleTests {
    /// Between the last write to the samples and the first expiry that is left in them.
    static let now: Int64 = 1_798_000_000

    @Test(arguments: Samples.formats)
    func holdWhatTheirNodeAnswered(format: String) async throws {
        let disk = MemoryDisk(Samples.files)
        let cluster = MemoryCluster()
        let folders: [SSTableFolder] = try await FolderSearch.folders([format], on: disk)
        // Taking them in again changes nothing, also in another order.
        for folders in [folders, folders.reversed()] {
            for outcome in try await TableImport(to: cluster, from: disk, nowSeconds: SampleTests.now).run(folders) {
                #expect(outcome.failure == nil && outcome.counts.partitions > 0, "\(outcome)")
            }
        }
        #expect(cluster.tableNames == Samples.tables.map { "moved." + $0 })
        for name in Samples.tables {
            let table: MergedTable = try #require(cluster.contents(of: "moved." + name))
            let rows: [MergedTable.Row] = try table.rows(now: SampleTests.now)
            let expected: [JSONValue] = try Samples.lines("\(format)/expected/\(name).jsonl")
            #expect(!expected.isEmpty && rows.count == expected.count, "\(name)")
            for (row, line) in zip(rows, expected) { SampleTests.compare(row, line, table.table) }
        }
    }

    static func compare(_ row: MergedTable.Row, _ line: JSONValue, _ table: TableDefinition) {
        for column in table.visibleColumns {
            let value: [UInt8]? = row.values[column.name]
            if let bytes = line["bytes"] {
                #expect(value?.span.bytes.hexadecimal == bytes[column.name]?.text, "\(column.name) of \(line)")
            } else {
                let shown: JSONValue? = try? JSONValue(parsing: column.type.json(of: value?.span.bytes))
                #expect(shown == line["row"]?[column.name], "\(column.name) of \(line)")
            }
            guard column.kind == .regular || column.kind == .static else { continue }
            #expect(
                numbers(line["writetime"]?[column.name]) == row.writeTimes[column.name], "\(column.name) of \(line)")
            #expect(numbers(line["expires"]?[column.name]) == row.expiries[column.name], "\(column.name) of \(line)")
        }
    }

    private static func numbers(_ value: JSONValue?) -> [Int64?]? {
        switch value {
        case .array(let parts): parts.map { $0.text.flatMap { Int64($0) } }
        case .number(let text): [Int64(text)]
        default: nil
        }
    }
}
