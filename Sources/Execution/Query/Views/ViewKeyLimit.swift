import CQL
import DataModel
import Primitives

/// Rejects a base row whose values are too long for the primary key of one view.
struct ViewKeyLimit: Equatable, Sendable {
    private let viewName: String
    private let keyColumnID: UInt16?
    private let partitionKeyCount: Int
    /// The position of each view key column in the base table's primary key, or nil for the regular column.
    private let sources: [Int?]

    /// What each component adds to a composite partition key: its length and a terminator.
    private static let componentOverhead: Int = 3

    /// Nil if all key columns are small and of a fixed size.
    init?(_ view: TableDefinition, of base: TableDefinition) {
        let columns: [ColumnDefinition] = view.partitionKey + view.clustering
        let fixedSizeTypes: [CQLType] = [
            .bigint, .boolean, .date, .double, .float, .inet, .int, .smallint, .time, .timestamp, .timeuuid, .tinyint,
            .uuid,
        ]
        if columns.allSatisfy({ fixedSizeTypes.contains($0.type) }) { return nil }
        let baseNames: [String] = (base.partitionKey + base.clustering).map(\.name)
        viewName = view.name
        keyColumnID = view.view?.keyColumnID
        partitionKeyCount = view.partitionKey.count
        sources = columns.map { baseNames.firstIndex(of: $0.name) }
    }

    /// Checks a row against all views of its table.
    static func check(
        _ cells: [PendingCell], key: [UInt8], clustering: [[UInt8]], of table: CompiledTable
    ) throws(CQLError) {
        if table.views.keyLimits.isEmpty { return }
        let values: [[UInt8]]
        do throws(DecodingError) {
            values = try PartitionKey.components(of: key.span.bytes, count: table.partitionKey.count) + clustering
        } catch { throw .serverError(message: "A partition key of \(table.name) cannot be decoded: \(error)") }
        for limit in table.views.keyLimits { try limit.check(cells, values) }
    }

    private func check(_ cells: [PendingCell], _ values: [[UInt8]]) throws(CQLError) {
        var byteCounts: [Int] = []
        for source in sources {
            let value: [UInt8]? =
                if let source { values.dropFirst(source).first } else { cells.last { $0.column == keyColumnID }?.value }
            // Without a value, the write gives the row no new key in this view.
            guard let value else { return }
            byteCounts.append(value.count)
        }
        let overhead: Int = partitionKeyCount > 1 ? partitionKeyCount * ViewKeyLimit.componentOverhead : 0
        let partition: Int = byteCounts[..<partitionKeyCount].reduce(overhead, +)
        do throws(CQLError) {
            try Restrictions.checkKeyLength(max(partition, byteCounts[partitionKeyCount...].reduce(0, +)))
        } catch { throw .invalid(message: "\(error.message) in materialized view \(viewName)") }
    }
}
