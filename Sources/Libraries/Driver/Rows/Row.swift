public import CQL
import DataModel

/// One row of a result.
public struct Row: Sendable {
    /// The columns, in the order of the values.
    public let columns: [ColumnSpecification]
    /// The response body that contains the values.
    package let body: [UInt8]
    package let values: [WireValue]

    package init(columns: [ColumnSpecification], body: [UInt8], values: [WireValue]) {
        self.columns = columns
        self.body = body
        self.values = values
    }

    /// The number of columns.
    public var count: Int { columns.count }

    /// Returns the index of the first column with this name.
    public func index(of name: String) -> Int? {
        columns.firstIndex { $0.name == name }
    }

    /// The value of a column as a Swift type, or nil if it is null.
    ///
    /// - Throws: `ClientError.noSuchColumn`, or `.invalidValue` if the value cannot be converted to that type.
    public subscript<Value: CQLDecodable>(_ name: String, as type: Value.Type) -> Value? {
        get throws {
            guard let index = index(of: name) else { throw ClientError.noSuchColumn(name) }
            return try self[index, as: type]
        }
    }

    /// The value of a column as a Swift type; nil for null.
    public subscript<Value: CQLDecodable>(_ index: Int, as type: Value.Type) -> Value? {
        get throws {
            guard index >= 0, index < values.count else { throw ClientError.noSuchColumn("\(index)") }
            guard values[index].hasBytes else { return nil }
            do {
                return try Value(cqlBytes: body.span.bytes.bytes(of: values[index]), type: columns[index].type)
            } catch let ClientError.invalidValue(reason) {
                throw ClientError.invalidValue("column \(columns[index].name): \(reason)")
            }
        }
    }

    /// Returns the serialized value, or nil if it is null or the column does not exist.
    public func bytes(at index: Int) -> [UInt8]? {
        guard index >= 0, index < values.count else { return nil }
        return body.span.bytes.array(of: values[index])
    }

    /// Returns the serialized value, or nil if it is null or the column does not exist.
    public func bytes(_ name: String) -> [UInt8]? {
        index(of: name).flatMap { bytes(at: $0) }
    }

    /// Whether the value is null or the column does not exist.
    public func isNull(at index: Int) -> Bool {
        index < 0 || index >= values.count || !values[index].hasBytes
    }

    /// Returns a value as a CQL literal, or `null`.
    public func literal(at index: Int) -> String {
        guard let bytes = bytes(at: index) else { return "null" }
        return columns[index].type.cqlLiteral(of: bytes.span.bytes)
    }

    /// Returns a value as a CQL literal, or `null` if it is null or the column does not exist.
    public func literal(_ name: String) -> String {
        index(of: name).map { literal(at: $0) } ?? "null"
    }
}
