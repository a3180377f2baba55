/// The precomputed ordering of a type. Cached with a table's definition and borrowed on hot paths.
///
/// `order` compares two values as Cassandra does. `ComparableEncoder` encodes values so that bytes have the same order.
public struct ByteComparableEncoding: Hashable, Sendable {
    public let kind: ValueKind
    @usableFromInline let parts: [ByteComparableEncoding]
    let dimension: Int
    /// The size of a vector's elements, or zero if they are length-prefixed.
    let elementByteCount: Int
    /// Whether the type is or contains a set or map, whose elements may arrive unsorted.
    public let hasUnorderedParts: Bool
    /// Whether the type is or contains a decimal, whose scale the byte-comparable encoding drops.
    public let hasDecimals: Bool

    public init(_ type: CQLType) {
        let kind: ValueKind = type.kind
        let parts: [ByteComparableEncoding] = type.parts.map(ByteComparableEncoding.init)
        self.kind = kind
        self.parts = parts
        self.hasDecimals = kind == .decimal || parts.contains { $0.hasDecimals }
        self.hasUnorderedParts = kind == .set || kind == .map || parts.contains { $0.hasUnorderedParts }
        if case .vector(let element, let dimension) = type {
            self.dimension = dimension
            self.elementByteCount = element.vectorElementByteCount ?? 0
        } else {
            self.dimension = 0
            self.elementByteCount = 0
        }
    }

    /// Whether values can be encoded and thus used in keys. Durations have no order, and counters have no plain value.
    public var isEncodable: Bool {
        kind != .duration && kind != .counter && parts.allSatisfy { $0.isEncodable }
    }

    public func order(_ left: [UInt8], _ right: [UInt8]) -> Int {
        order(left.span.bytes, right.span.bytes)
    }
}

extension CQLType {
    /// Compares two values in Cassandra's order. For repeated comparisons, use `ByteComparableEncoding.order`.
    public func order(_ left: RawSpan, _ right: RawSpan) -> Int {
        ByteComparableEncoding(self).order(left, right)
    }
}

/// Compares two values of a type in Cassandra's order. Returns a negative number, zero or a positive number.
public func compare(_ left: RawSpan, _ right: RawSpan, as type: CQLType) -> Int {
    ByteComparableEncoding(type).order(left, right)
}
