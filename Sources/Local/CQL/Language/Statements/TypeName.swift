/// A type as written in a statement, before it is resolved.
package indirect enum TypeName: Hashable, Sendable {
    case native(NativeTypeName)
    case list(TypeName)
    case set(TypeName)
    case map(key: TypeName, value: TypeName)
    case tuple([TypeName])
    case vector(element: TypeName, dimension: Int)
    case frozen(TypeName)
    case userDefined(QualifiedName)
    /// A marshal class name, written as a string.
    case custom(String)
}

/// A built-in scalar type. The raw value is its CQL name.
///
/// `varchar` is distinct from `text` here, because result column names repeat what was written.
package enum NativeTypeName: String, Hashable, Sendable, CaseIterable {
    case ascii, bigint, blob, boolean, counter, date, decimal, double, duration, float, inet, int, smallint, text
    case time, timestamp, timeuuid, tinyint, uuid, varchar, varint
}
