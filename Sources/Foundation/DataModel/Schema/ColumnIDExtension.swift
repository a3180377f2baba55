/// Encodes a table's column IDs as a table extension, so that a statement that recreates the table assigns the same
/// IDs. SSTables refer to columns by ID (docs/decisions/column-ids.md).
///
/// CREATE TABLE consumes the extension without storing it. Other databases ignore unknown extensions.
package enum ColumnIDExtension {
    package static let extensionName = "martlet.column_ids"

    /// - Parameters:
    ///   - ids: the IDs of the static and regular columns, ordered by column name.
    ///   - next: the ID for the next new column.
    package static func encode(_ ids: [UInt16], next: UInt16) -> [UInt8] {
        ([next] + ids).flatMap { [UInt8(truncatingIfNeeded: $0 >> 8), UInt8(truncatingIfNeeded: $0)] }
    }

    /// - Returns: nil unless the bytes hold valid IDs for `count` columns.
    package static func decode(_ bytes: [UInt8], count: Int) -> (ids: [UInt16], next: UInt16)? {
        guard bytes.count == 2 * (count + 1) else { return nil }
        let numbers: [UInt16] = stride(from: 0, to: bytes.count, by: 2).map {
            UInt16(bytes[$0]) << 8 | UInt16(bytes[$0 + 1])
        }
        let ids: [UInt16] = Array(numbers.dropFirst())
        guard Set(ids).count == ids.count, ids.allSatisfy({ $0 > 0 && $0 < numbers[0] }) else { return nil }
        return (ids, numbers[0])
    }
}
