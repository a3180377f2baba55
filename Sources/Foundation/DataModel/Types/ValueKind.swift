/// A `CQLType` without its type parameters, in one byte, for switching on hot paths.
public enum ValueKind: UInt8, Sendable, Hashable, CaseIterable {
    case ascii, bigint, blob, boolean, counter, date, decimal, double, duration, float, inet, int, smallint, text, time
    case timestamp, timeuuid, tinyint, uuid, varint
    case list, set, map, tuple, userDefined, vector, custom
}

extension ValueKind {
    /// Whether an empty value, although legal, is equivalent to null. This applies to fixed-size and numeric types.
    var isEmptyMeaningless: Bool {
        switch self {
        case .boolean, .int, .float, .bigint, .counter, .double, .timestamp, .timeuuid, .uuid, .inet, .varint, .decimal:
            true
        default: false
        }
    }
}

extension CQLType {
    public var kind: ValueKind {
        switch self {
        case .ascii: .ascii
        case .bigint: .bigint
        case .blob: .blob
        case .boolean: .boolean
        case .counter: .counter
        case .date: .date
        case .decimal: .decimal
        case .double: .double
        case .duration: .duration
        case .float: .float
        case .inet: .inet
        case .int: .int
        case .smallint: .smallint
        case .text: .text
        case .time: .time
        case .timestamp: .timestamp
        case .timeuuid: .timeuuid
        case .tinyint: .tinyint
        case .uuid: .uuid
        case .varint: .varint
        case .list: .list
        case .set: .set
        case .map: .map
        case .tuple: .tuple
        case .userDefined: .userDefined
        case .vector: .vector
        case .custom: .custom
        }
    }

    /// The types directly inside this one: the element, the key and the value, or the fields.
    public var parts: [CQLType] {
        switch self {
        case .list(let element, _), .set(let element, _), .vector(let element, _): [element]
        case .map(let key, let value, _): [key, value]
        case .tuple(let fields): fields
        case .userDefined(let type, _): type.fieldTypes
        default: []
        }
    }

    /// Whether this type is or contains `duration`. Such a type cannot be a key, because durations have no order.
    public var containsDuration: Bool { kind == .duration || parts.contains { $0.containsDuration } }

    /// Whether this type is or contains `counter`.
    public var containsCounter: Bool { kind == .counter || parts.contains { $0.containsCounter } }
}
