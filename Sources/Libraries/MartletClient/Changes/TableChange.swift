import CQL
import DataModel
public import Driver

/// One change to a table, or a progress marker.
///
/// A value that cannot be converted throws only when its row is accessed, so it does not block the feed.
public struct TableChange: Sendable {
    private typealias Converted = Result<Row?, any Error>

    private let source: FeedRow
    private let rows: (key: Converted, row: Converted, before: Converted, after: Converted)
    /// Whether all values matched the column definitions used for the conversion.
    let fitsColumns: Bool

    init(_ source: FeedRow, columns: [String: ColumnSpecification]) {
        var fits: Bool = true
        func converted(_ objects: String?...) -> Converted {
            do {
                return .success(try Self.row(of: objects.compactMap(\.self), columns, fits: &fits))
            } catch {
                fits = false
                return .failure(error)
            }
        }
        self.source = source
        rows = (
            converted(source.key), source.data == nil ? .success(nil) : converted(source.key, source.data),
            converted(source.before), converted(source.after)
        )
        fitsColumns = fits
    }

    /// The kind of change.
    public var operation: ChangeOperation { source.operation }
    /// Where to resume once this change is handled.
    public var position: ChangePosition { source.position }
    /// Identical in every duplicate of a change; nil for progress.
    public var id: String? { source.id }
    /// When the change arrived, since 1970. For progress, the time up to which all changes have been delivered.
    public var timeMilliseconds: Int64? { source.timeMilliseconds }
    /// JSON with timestamps, TTLs, collection elements, range bounds or a schema statement.
    public var details: String? { source.details }

    /// The primary key; only the partition key for static columns and for range and partition deletions.
    public var key: Row? { get throws { try rows.key.get() } }
    /// The key and the columns that were completely overwritten; nil except for inserts, updates and snapshots.
    public var row: Row? { get throws { try rows.row.get() } }
    /// The whole row before the change; nil if it did not exist or the table keeps no images.
    public var before: Row? { get throws { try rows.before.get() } }
    /// The whole row after the change; nil if it does not exist or the table keeps no images.
    public var after: Row? { get throws { try rows.after.get() } }

    /// Decodes `after` if the table keeps images, and otherwise `row`. Use optionals for columns that a write can omit.
    public func decode<Value: Decodable>(_ type: Value.Type) throws -> Value? {
        try (source.after == nil ? row : after)?.decode(type)
    }

    private static func row(of objects: [String], _ known: [String: ColumnSpecification], fits: inout Bool) throws
        -> Row?
    {
        var (columns, values, body): ([ColumnSpecification], [WireValue], [UInt8]) = ([], [], [])
        for text in objects {
            guard case .object(let members) = try JSONValue(parsing: text) else { continue }
            for member in members {
                guard let column = known[member.name] else {
                    fits = false
                    continue
                }
                // An empty string is the empty value of any type.
                let bytes: [UInt8]? =
                    member.value == .string("")
                    ? [] : try column.type.valueBytes(ofJSON: padded(member.value, as: column.type))
                columns.append(column)
                values.append(bytes.map { WireValue(offset: body.count, byteCount: $0.count) } ?? .null)
                body += bytes ?? []
            }
        }
        return columns.isEmpty ? nil : Row(columns: columns, body: body, values: values)
    }

    /// Fills short tuples with nulls. They can be stored, but the conversion from JSON rejects them.
    private static func padded(_ json: JSONValue, as type: CQLType) -> JSONValue {
        switch (type, json) {
        case (.tuple(let fields), .array(let values)) where values.count <= fields.count:
            return .array(fields.indices.map { $0 < values.count ? padded(values[$0], as: fields[$0]) : .null })
        case (.list(let element, _), .array(let values)), (.set(let element, _), .array(let values)),
            (.vector(let element, _), .array(let values)):
            return .array(values.map { padded($0, as: element) })
        case (.map(let key, let value, _), .object(let members)):
            return .object(
                members.map {
                    JSONValue.Member(name: padded(key: $0.name, as: key), value: padded($0.value, as: value))
                })
        case (.userDefined, .object(let members)) where members.count <= type.parts.count:
            return .object(
                zip(members, type.parts).map { JSONValue.Member(name: $0.name, value: padded($0.value, as: $1)) })
        default: return json
        }
    }

    /// A composite map key is itself JSON text. The conversion reports a malformed one.
    private static func padded(key: String, as type: CQLType) -> String {
        guard !type.parts.isEmpty, let json = try? JSONValue(parsing: key) else { return key }
        return text(of: padded(json, as: type))
    }

    private static func text(of json: JSONValue) -> String {
        switch json {
        case .null: return "null"
        case .boolean(let value): return "\(value)"
        case .number(let digits): return digits
        case .string(let value): return JSONValue.quoted(value)
        case .array(let values): return "[\(values.map { text(of: $0) }.joined(separator: ","))]"
        case .object(let members):
            let parts: [String] = members.map { "\(JSONValue.quoted($0.name)):\(text(of: $0.value))" }
            return "{\(parts.joined(separator: ","))}"
        }
    }
}
