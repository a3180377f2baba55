/// The kind of change that a row of a change feed reports.
public enum ChangeOperation: String, Codable, Sendable {
    case insert, update, delete, snapshot, truncate, schema
    case rangeDelete = "range_delete"
    case partitionDelete = "partition_delete"
    /// Not a change: the position has advanced.
    case progress
}

/// One row of `changes(table)`, with its JSON columns as text (docs/changes.md).
package struct FeedRow: Equatable, Sendable {
    package var operation: ChangeOperation
    package var position: ChangePosition
    package var key: String?
    package var data: String?
    package var details: String?
    package var before: String?
    package var after: String?
    package var timeMilliseconds: Int64?
    package var id: String?

    /// The JSON object that places the change in its transaction. It leads the details, and has no nested object.
    package var transaction: String? {
        let prefix: String = #"{"transaction": "#
        guard let details, details.hasPrefix(prefix) else { return nil }
        return details.dropFirst(prefix.count).prefix { $0 != "}" } + "}"
    }

    package var isFromSnapshot: Bool { operation == .snapshot || details?.hasPrefix(#"{"snapshot": true"#) == true }
}

extension FeedRow {
    static let selection: String = "operation, position, key, data, details, before, after, time, id"

    /// Reads a row with the columns of `selection`.
    init(_ row: Row) throws {
        func text(_ index: Int) throws -> String? { try row[index, as: String.self] }
        guard let operation = ChangeOperation(rawValue: try text(0) ?? ""), let position = try text(1) else {
            throw ClientError.malformedResponse("a change with the operation \(row.literal(at: 0))")
        }
        try self.init(
            operation: operation, position: ChangePosition(rawValue: position), key: text(2), data: text(3),
            details: text(4), before: text(5), after: text(6), timeMilliseconds: row[7, as: Int64.self], id: text(8))
    }
}
