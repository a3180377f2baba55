public import Primitives

/// A position on the ring: the Murmur3 hash of a partition key, as computed by Cassandra's Murmur3Partitioner.
public struct Token: Hashable, Comparable, Sendable, CustomStringConvertible {
    public let value: Int64

    @inlinable
    public init(_ value: Int64) {
        self.value = value
    }

    /// The token of a partition key.
    ///
    /// Hot: once per request. `Int64.min` means "before everything", so a hash of that value becomes `Int64.max`.
    @inlinable
    public init(ofKey key: RawSpan) {
        let hash = Int64(bitPattern: Murmur3.hash(key).low)
        self.value = hash == .min ? .max : hash
    }

    /// The start of the ring. Sorts before the token of every key.
    public static let minimum: Token = Token(.min)
    public static let maximum: Token = Token(.max)

    @inlinable
    public static func < (left: Token, right: Token) -> Bool {
        left.value < right.value
    }

    /// The token with its sign bit flipped, so that unsigned order is ring order.
    @inlinable public var ordinal: UInt64 { UInt64(bitPattern: value) ^ (1 << 63) }

    @inlinable
    public init(ordinal: UInt64) {
        self.value = Int64(bitPattern: ordinal ^ (1 << 63))
    }

    public var description: String { String(value) }
}
