import DataModel
import Primitives

/// Where the cells of one column of a file go, and what becomes of their paths and values on the way.
struct ColumnTarget: Sendable {
    enum Kind: Sendable {
        /// One cell, whose value may have sets or maps in it.
        case value(ComparableForm)
        case counter
        case list(ComparableForm)
        case set(ComparableForm)
        case map(key: ComparableForm, value: ComparableForm)
        case fields
        /// Columns that compact tables have only to hold a row: what happens to their cell happens to the row.
        case row
        /// The table had the column once.
        case nothing
    }

    let id: UInt16
    let kind: Kind
    /// Cells up to this timestamp went when the column was dropped.
    let droppedAt: Int64
    /// Why later values cannot be imported, if the column was added again with a type that cannot hold them.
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
            case .list(let element, true): .list(ComparableForm(element))
            case .set(let element, true): .set(ComparableForm(element))
            case .map(let key, let value, true): .map(key: ComparableForm(key), value: ComparableForm(value))
            case .userDefined(_, true): .fields
            default: .value(ComparableForm(column.type))
            }
        self.init(id: column.id, kind, droppedAt: droppedAt)
    }

    /// The path that Martlet gives the element, and its value.
    func element(_ path: RawSpan, _ value: RawSpan) throws(InvalidValue) -> (path: [UInt8], value: [UInt8]?) {
        switch kind {
        case .list(let form): (try ColumnTarget.listPath(path), try ColumnTarget.normal(value, form))
        case .set(let form):
            // The path does not keep the scale of decimals, so the value does.
            (try ColumnTarget.comparable(path, form), form.hasDecimals ? [UInt8](copying: path) : nil)
        case .map(let key, let form): (try ColumnTarget.comparable(path, key), try ColumnTarget.normal(value, form))
        default: ([UInt8](copying: path), nil)
        }
    }

    /// The value with its sets and maps in order; nil when it is so already.
    static func normal(_ value: RawSpan, _ form: ComparableForm) throws(InvalidValue) -> [UInt8]? {
        form.hasUnorderedParts && !form.isNormal(value) ? try form.normal(value) : nil
    }

    static func comparable(_ element: RawSpan, _ form: ComparableForm) throws(InvalidValue) -> [UInt8] {
        var writer = ByteWriter(capacity: element.byteCount + 16)
        if let ordered = try normal(element, form) {
            try ComparableEncoder.append(ordered.span.bytes, form: form, descending: false, to: &writer)
        } else {
            try ComparableEncoder.append(element, form: form, descending: false, to: &writer)
        }
        return writer.array()
    }

    /// Cassandra orders the elements of a list by time-based UUIDs: by their time, then by their last eight bytes,
    /// which have signs. Here the places of elements at the end of a list begin with a set bit and the time.
    private static func listPath(_ path: RawSpan) throws(InvalidValue) -> [UInt8] {
        guard let identifier = UUID(path) else { throw InvalidValue("the cell path of a list element is not a UUID") }
        var writer = ByteWriter(capacity: 16)
        writer.write(1 << 63 | identifier.timestamp)
        writer.write(identifier.low ^ 0x8080_8080_8080_8080)
        return writer.array()
    }
}
