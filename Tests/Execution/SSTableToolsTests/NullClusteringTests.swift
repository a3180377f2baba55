import TestSupport
import Testing

@testable import CassandraFilesTests

/// Rows of compact tables may have null clustering values, which Cassandra sorts first in either direction.
@Suite struct NullClusteringTests {
    private typealias File = Cassandra3File
    private typealias Key = [UInt8?]

    private struct Bound {
        let key: Key
        let isAfter: Bool
        /// How many rows precede it in Cassandra.
        let rowCount: Int
    }

    private func encoded(_ key: Key) -> [UInt8] {
        if key.isEmpty { return [] }
        var bytes: [UInt8] = [0]
        for (position, value) in key.enumerated() {
            if let value { bytes += [0, 0, 0, value] } else { bytes[0] |= 2 << UInt8(2 * position) }
        }
        return bytes
    }

    private func marker(_ bound: Bound, kind: UInt8) -> [UInt8] {
        File.row([9, 0], front: [2, kind, 0, UInt8(bound.key.count)] + encoded(bound.key))
    }

    private func compactTable(_ descending: [Bool]) -> String {
        let names: [String] = descending.indices.map { "c\($0)" }
        let order: String = zip(names, descending).map { $0 + ($1 ? " DESC" : " ASC") }.joined(separator: ", ")
        return "CREATE TABLE t (k int, \(names.joined(separator: " int, ")) int, v blob, "
            + "PRIMARY KEY (k, \(names.joined(separator: ", ")))) WITH COMPACT STORAGE AND CLUSTERING ORDER BY (\(order))"
    }

    @Test(
        arguments: cases([[false, true], [true, false, true]], long: [[true, true, true], [false, true, false]]),
        [false, true])
    func everyRangeTombstoneDeletesTheSameRowsAsInCassandra(descending: [Bool], isCompact: Bool) async throws {
        var (rows, bounds): ([[UInt8]], [Bound]) = ([], [])
        func visit(_ key: Key) {
            bounds.append(Bound(key: key, isAfter: false, rowCount: rows.count))
            if key.count == descending.count {
                rows.append(File.row(File.cell([UInt8(rows.count)]), front: [0x20] + encoded(key)))
            } else {
                let values: Key = descending.count > 2 ? [1] : descending[key.count] ? [2, 1] : [1, 2]
                for value in key.isEmpty ? values : [nil] + values { visit(key + [value]) }
            }
            bounds.append(Bound(key: key, isAfter: true, rowCount: rows.count))
        }
        visit([])
        let types: [String] = descending.map { $0 ? "ReversedType(Int32Type)" : "Int32Type" }
        let data = File(clustering: types, regulars: ["v": "BytesType"], rows: Array(rows.joined()))
        let schema: String? = isCompact ? compactTable(descending) : nil
        for start in bounds {
            for end in bounds {
                let range: [UInt8] = marker(start, kind: start.isAfter ? 7 : 1) + marker(end, kind: end.isAfter ? 6 : 0)
                let cluster = MemoryCluster()
                for file in [data, File(clustering: types, rows: range)] {
                    try #require(try await cluster.failures(importing: file.files(schema: schema)) == "")
                }
                let table: MergedTable = try #require(cluster.contents(of: "moved.t"))
                let live: [UInt8] = try table.rows(now: SampleTests.now).flatMap { $0.values["v"] ?? [] }
                let expected: [Int] = rows.indices.filter { $0 < start.rowCount || $0 >= end.rowCount }
                try #require((isCompact ? live : live.sorted()).map { Int($0) } == expected, "\(start) to \(end)")
            }
        }
    }

    @Test func aNullInADescendingFirstColumnIsRefused() async throws {
        let file = File(clustering: ["ReversedType(Int32Type)"], rows: File.row([0], front: [0x24] + encoded([nil])))
        #expect(try await MemoryCluster().failures(importing: file.files()).contains("a null in the first clustering"))
    }
}
