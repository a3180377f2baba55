public import CQL
public import DataModel

/// A Swift value that can be bound to a marker.
///
/// An integer converts to the marker's integer type if it fits. A string converts to any type that has a text format.
/// For unprepared statements the type is unknown: `Int8` to `Int64`, `Float`, `Double`, `Bool`, `String`, `UUID` and
/// `[UInt8]` then map to tinyint to bigint, float, double, boolean, text, uuid and blob, and `Int` maps to bigint.
public protocol CQLEncodable: Sendable {
    /// Serializes the value for a marker of `type`, which is nil if it is unknown.
    ///
    /// - Throws: `ClientError.invalidValue` if the value cannot be converted to the type.
    func boundValue(as type: CQLType?) throws -> BoundValue
}

/// A Swift type that can hold the values of some CQL types.
public protocol CQLDecodable {
    /// - Parameter cqlBytes: a serialized, non-null value of `type`.
    /// - Throws: `ClientError.invalidValue` if this type cannot represent it.
    init(cqlBytes: RawSpan, type: CQLType) throws
}

/// A type that can be both bound and read.
public typealias CQLValue = CQLEncodable & CQLDecodable

/// A bound value that leaves a column unchanged.
public struct Unset: CQLEncodable {
    /// Creates an unset value.
    public init() {}

    public func boundValue(as type: CQLType?) throws -> BoundValue { .unset }
}

extension CQLEncodable {
    /// Serializes a collection element, which can be neither null nor unset.
    func elementBytes(as type: CQLType?) throws -> [UInt8] {
        guard case .bytes(let bytes) = try boundValue(as: type) else {
            throw ClientError.invalidValue("a collection element cannot be null or unset")
        }
        return bytes
    }
}

func mismatch(_ value: Any, _ type: CQLType) -> ClientError {
    .invalidValue("\(value) is not a value of type \(type.cqlName)")
}

func unreadable(_ typeName: String, _ type: CQLType) -> ClientError {
    .invalidValue("a value of type \(type.cqlName) cannot be read as \(typeName)")
}

func bigEndianBytes(_ number: some FixedWidthInteger) -> [UInt8] {
    withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) }
}

func loadBigEndian<Number: FixedWidthInteger>(_ bytes: RawSpan, as type: Number.Type) -> Number? {
    guard bytes.byteCount == MemoryLayout<Number>.size else { return nil }
    return bytes.withUnsafeBytes { Number(bigEndian: $0.loadUnaligned(as: Number.self)) }
}
