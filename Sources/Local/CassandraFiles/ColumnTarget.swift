import DataModel
import Primitives

/// Maps one column of a Cassandra SSTable to a table column, and converts its cell paths and values.
struct ColumnTarget: Sendable {
    enum Kind: Sendable {
        /// A single cell, whose value may contain sets or maps.
        case value(ByteComparableEncoding)
        case counter
        case list(ByteComparableEncoding)
        case set(ByteComparableEncoding)
        case map(key: ByteComparableEncoding, value: ByteComparableEncoding)
        case fields
        /// A placeholder column of a compact table. Writing or deleting its cell writes or deletes the row.
        case row
        case dropped
    }

    let id: UInt16
    let kind: Kind
    /// Cells up to this timestamp were removed when the column was dropped.
    let droppedAt: Int64
    /// Why later values cannot be imported, if the column was re-added with an incompatible type.
    var mismatch: UnsupportedContents?

    init(id: UInt16 = 0, _ kind: Kind, droppedAt: Int64 = .min) {
        self.id = id
        self.kind = kind
        self.droppedAt = droppedAt
    }

    init(_ column: ColumnDefinition, droppedAt: Int64) {
        let kind: Kind =
            switch column.type {
            case .counter: .counter
            case .list(let element, true): .list(ByteComparableEncoding(element))
            case .set(let element, true): .set(ByteComparableEncoding(element))
            case .map(let key, let value, true):
                .map(key: ByteComparableEncoding(key), value: ByteComparableEncoding(value))
            case .userDefined(_, true): .fields
            default: .value(ByteComparableEncoding(column.type))
            }
        self.init(id: column.id, kind, droppedAt: droppedAt)
    }

    /// Converts a collection element's path and value to Martlet's encoding.
    func element(_ path: RawSpan, _ value: RawSpan) throws(InvalidValue) -> (path: [UInt8], value: [UInt8]?) {
        switch kind {
        case .list(let form): (try ColumnTarget.listPath(path), try ColumnTarget.normalized(value, form))
        case .set(let form):
            // The path does not preserve the scale of decimals, so the value stores it.
            (try ColumnTarget.comparable(path, form), form.hasDecimals ? [UInt8](copying: path) : nil)
        case .map(let key, let form): (try ColumnTarget.comparable(path, key), try ColumnTarget.normalized(value, form))
        default: ([UInt8](copying: path), nil)
        }
    }

    /// Returns the value with its sets and maps sorted, or nil if they already are.
    static func normalized(_ value: RawSpan, _ form: ByteComparableEncoding) throws(InvalidValue) -> [UInt8]? {
        form.hasUnorderedParts && !form.isNormal(value) ? try form.normal(value) : nil
    }

    static func comparable(_ element: RawSpan, _ form: ByteComparableEncoding) throws(InvalidValue) -> [UInt8] {
        var writer = ByteWriter(capacity: element.byteCount + 16)
        if let ordered = try normalized(element, form) {
            try ComparableEncoder.append(ordered.span.bytes, form: form, descending: false, to: &writer)
        } else {
            try ComparableEncoder.append(element, form: form, descending: false, to: &writer)
        }
        return writer.array()
    }

    /// Cassandra orders list elements by time-based UUIDs: by timestamp, then by the last eight bytes compared as
    /// signed. In Martlet, the path of an appended element starts with a set bit and the timestamp.
    private static func listPath(_ path: RawSpan) throws(InvalidValue) -> [UInt8] {
        guard let identifier = UUID(path) else { throw InvalidValue("the cell path of a list element is not a UUID") }
        var writer = ByteWriter(capacity: 16)
        writer.write(1 << 63 | identifier.timestamp)
        writer.write(identifier.low ^ 0x8080_8080_8080_8080)
        return writer.array()
    }
}
