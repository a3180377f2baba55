import CQL
import LoadGeneration
import Primitives

/// The rows that a profile writes in one row layout, as encoded values.
struct ProfileRows {
    /// The primary key, then the regular columns.
    typealias Row = [[UInt8]]

    /// Enough partition numbers to find a duplicate in a population of up to about a million values.
    private static let trialNumbers: ClosedRange<UInt64> = 1...3_000

    let workload: ProfileWorkload
    private let partitionKeyColumnCount: Int
    let keyColumnCount: Int
    private let values: [MarkerValue]

    /// - Parameter columns: the result columns of `ProfileWorkload.rowSelection`.
    init(_ workload: ProfileWorkload, columns: [ColumnSpecification]) {
        self.workload = workload
        self.partitionKeyColumnCount = workload.names("partition_key").count
        self.keyColumnCount = partitionKeyColumnCount + workload.names("clustering").count
        self.values = workload.values(of: columns)
    }

    func row(_ number: UInt64, rowIndex: UInt64) -> Row {
        values.indices.map { value(of: $0, number, rowIndex: rowIndex) }
    }

    /// Returns one row of a partition, always the same for a `draw`.
    func sample(_ number: UInt64, draw: Int) -> Row {
        row(number, rowIndex: workload.shape.randomRowIndex(of: number, scattered(~UInt64(draw))))
    }

    func value(of column: Int, _ number: UInt64, rowIndex: UInt64 = 0) -> [UInt8] {
        var writer: ByteWriter = ByteWriter()
        values[column].write(RequestSeed(row: number, rowIndex: rowIndex), now: { 0 }, to: &writer)
        return Array(writer.array().dropFirst(4))
    }

    /// Whether the partition key has fewer values than its population, so that unrelated numbers write to one partition.
    var hasCollidingKeys: Bool {
        distinctCount(of: 0..<partitionKeyColumnCount) < Set(Self.trialNumbers.map(workload.shape.keyIdentity)).count
    }

    /// Whether over 1% of its values repeat. A few do even in the default text column.
    func hasFewValues(_ column: Int) -> Bool {
        distinctCount(of: column..<column + 1) < Self.trialNumbers.count * 99 / 100
    }

    private func distinctCount(of columns: Range<Int>) -> Int {
        Set(Self.trialNumbers.map { number in columns.map { MD5.digest(value(of: $0, number)) } }).count
    }
}
