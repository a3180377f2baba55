import Primitives

/// The ID of a prepared statement: the MD5 of its keyspace and text, as in Cassandra, so that every node computes the
/// same ID.
public struct StatementID: Hashable, Sendable {
    public let high: UInt64
    public let low: UInt64

    /// Returns nil unless there are exactly 16 bytes.
    @inlinable
    public init?(_ bytes: RawSpan) {
        guard bytes.byteCount == 16 else { return nil }
        self.high = UInt64(bigEndian: unsafe bytes.unsafeLoadUnaligned(as: UInt64.self))
        self.low = UInt64(bigEndian: unsafe bytes.unsafeLoadUnaligned(fromByteOffset: 8, as: UInt64.self))
    }

    /// A placeholder that matches no statement.
    static let zero = StatementID(UUID(high: 0, low: 0))

    private init(_ plain: UUID) {
        self.high = plain.high
        self.low = plain.low
    }

    package init(text: String, keyspace: String?) {
        let digest: [UInt8] = MD5.digest(Array((keyspace ?? "").utf8) + Array(text.utf8))
        self.init(UUID(digest.span.bytes) ?? UUID(high: 0, low: 0))
    }

    package var bytes: [UInt8] { UUID(high: high, low: low).bytes }

    /// The digest is already uniformly distributed, so its low half is enough.
    @inlinable
    public func hash(into hasher: inout Hasher) {
        hasher.combine(low)
    }
}
