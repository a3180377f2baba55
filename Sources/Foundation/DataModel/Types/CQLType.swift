/// A CQL data type.
///
/// Collections and user-defined types are either *multi-cell* or frozen. A multi-cell column stores each element in a
/// separate cell, so elements are written and merged individually. A frozen column is a single cell. Tuples, vectors
/// and all nested types are always frozen.
public indirect enum CQLType: Hashable, Sendable {
    case ascii, bigint, blob, boolean, counter, date, decimal, double, duration, float, inet, int, smallint, text, time
    case timestamp, timeuuid, tinyint, uuid, varint
    case list(CQLType, isMultiCell: Bool)
    case set(CQLType, isMultiCell: Bool)
    case map(CQLType, CQLType, isMultiCell: Bool)
    case tuple([CQLType])
    case userDefined(UserDefinedType, isMultiCell: Bool)
    case vector(CQLType, dimension: Int)
    /// A marshal class whose values are stored as opaque bytes.
    case custom(className: String)

    /// Whether a column of this type stores one cell for each element.
    @inlinable
    public var isMultiCell: Bool {
        switch self {
        case .list(_, let isMultiCell), .set(_, let isMultiCell), .map(_, _, let isMultiCell),
            .userDefined(_, let isMultiCell):
            isMultiCell
        default: false
        }
    }

    /// Whether this is a list, set or map, frozen or not.
    public var isCollection: Bool {
        switch self {
        case .list, .set, .map: true
        default: false
        }
    }

    /// This type with all multi-cell parts frozen.
    public var frozen: CQLType {
        switch self {
        case .list(let element, _): .list(element.frozen, isMultiCell: false)
        case .set(let element, _): .set(element.frozen, isMultiCell: false)
        case .map(let key, let value, _): .map(key.frozen, value.frozen, isMultiCell: false)
        case .tuple(let fields): .tuple(fields.map(\.frozen))
        case .userDefined(let type, _): .userDefined(type, isMultiCell: false)
        case .vector(let element, let dimension): .vector(element.frozen, dimension: dimension)
        default: self
        }
    }

    /// The size of every non-empty value of a fixed-size type. Nil for a variable-size type.
    @inlinable
    public var fixedByteCount: Int? {
        switch self {
        case .boolean, .tinyint: 1
        case .smallint: 2
        case .int, .float, .date: 4
        case .bigint, .counter, .double, .time, .timestamp: 8
        case .timeuuid, .uuid: 16
        case .vector(let element, let dimension): element.vectorByteCount(dimension)
        default: nil
        }
    }

    /// The size of an element of this type in a vector, or nil if each element is length-prefixed.
    ///
    /// Cassandra and its drivers use length prefixes for `tinyint`, `smallint`, `date`, `time` and `counter`, although
    /// these types have a fixed size.
    public var vectorElementByteCount: Int? {
        switch self {
        case .boolean: 1
        case .int, .float: 4
        case .bigint, .double, .timestamp: 8
        case .timeuuid, .uuid: 16
        case .vector(let element, let dimension): element.vectorByteCount(dimension)
        default: nil
        }
    }

    /// Returns the size of a vector of `dimension` elements of this type, or nil if it is variable or too large.
    @usableFromInline
    func vectorByteCount(_ dimension: Int) -> Int? {
        guard let element = vectorElementByteCount else { return nil }
        let (byteCount, isTooLarge) = element.multipliedReportingOverflow(by: dimension)
        return isTooLarge || byteCount > Int(Int32.max) ? nil : byteCount
    }
}

/// A type created by `CREATE TYPE`: an ordered list of named fields.
public struct UserDefinedType: Hashable, Sendable {
    public var keyspace: String
    public var name: String
    public var fieldNames: [String]
    public var fieldTypes: [CQLType]

    public init(keyspace: String, name: String, fieldNames: [String], fieldTypes: [CQLType]) {
        self.keyspace = keyspace
        self.name = name
        self.fieldNames = fieldNames
        self.fieldTypes = fieldTypes
    }
}
