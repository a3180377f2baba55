import CQL
import Primitives

/// The rows that a profile writes in one row layout, as encoded values.
struct ProfileRows {
    /// The primary key, then the regular columns.
    typealias Row = [[UInt8]]

    let workload: ProfileWorkload
    let partitionKeyColumnCount: Int
    let keyColumnCount: Int
    private let values: [MarkerValue]

    /// - Parameter columns: those of `ProfileWorkload.rowSelection`.
    init(_ workload: ProfileWorkload, columns: [ColumnSpecification]) {
        self.workload = workload
        self.partitionKeyColumnCount = workload.names("partition_key").count
        self.keyColumnCount = partitionKeyColumnCount + workload.names("clustering").count
        self.values = workload.values(of: columns)
    }

    func row(_ number: UInt64, place: UInt64) -> Row { encode(values[...], number, place) }

    /// Returns one row of a partition, always the same for a `draw`.
    func sample(_ number: UInt64, draw: Int = 0) -> Row {
        row(number, place: workload.shape.place(of: number, scattered(~number &+ UInt64(draw) << 48)))
    }

    /// Whether a row exists and has the wanted values in these columns.
    static func matches(_ row: Row, _ wanted: Row, in columns: [Int]) -> Bool {
        !row.isEmpty && columns.allSatisfy { row[$0] == wanted[$0] }
    }

    /// Returns a test of whether a partition number can write a row. This generates all its primary keys.
    func membership(of number: UInt64, in columns: [Int]) -> (Row) -> Bool {
        let places: [Row: [UInt64]] = Dictionary(grouping: 0..<workload.shape.rowCount(of: number)) {
            encode(values.prefix(keyColumnCount), number, $0)
        }
        if workload.writesMixedRows {
            let known: [Set<[UInt8]>] = (0..<keyColumnCount).map { index in Set(places.keys.map { $0[index] }) }
            return { row in zip(known, row).allSatisfy { $0.contains($1) } }
        }
        return { wanted in
            places[Array(wanted.prefix(keyColumnCount)), default: []].contains {
                Self.matches(row(number, place: $0), wanted, in: columns)
            }
        }
    }

    private func encode(_ values: ArraySlice<MarkerValue>, _ number: UInt64, _ place: UInt64) -> Row {
        values.map { value in
            var writer: ByteWriter = ByteWriter()
            value.write(RequestSeed(row: number, place: place), now: { 0 }, to: &writer)
            return Array(writer.array().dropFirst(4))
        }
    }
}
