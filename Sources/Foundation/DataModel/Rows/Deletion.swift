public import Primitives

/// A deletion time. It shadows everything written at or before `timestamp`.
public struct Deletion: Equatable, Sendable {
    /// The write timestamp from the client or the coordinator, in microseconds.
    public var timestamp: Int64
    /// The local deletion time, in seconds since 1970. The grace period starts at this time.
    public var localSeconds: Int64

    @inlinable
    public init(timestamp: Int64, localSeconds: Int64) {
        self.timestamp = timestamp
        self.localSeconds = localSeconds
    }

    /// Deletes nothing.
    @inlinable public static var none: Deletion { Deletion(timestamp: .min, localSeconds: .max) }

    @inlinable public var isNone: Bool { timestamp == .min }

    /// Whether this deletion shadows data with the timestamp `writtenAt`.
    @inlinable public func covers(_ writtenAt: Int64) -> Bool { writtenAt <= timestamp && timestamp != .min }

    /// Returns the deletion with the later timestamp, or on a tie the later local deletion time.
    @inlinable
    public func merged(with other: Deletion) -> Deletion {
        if timestamp != other.timestamp { return timestamp > other.timestamp ? self : other }
        return localSeconds >= other.localSeconds ? self : other
    }

    public static let byteCount: Int = 16

    @inlinable
    public func write(to writer: inout ByteWriter) {
        writer.write(timestamp)
        writer.write(localSeconds)
    }

    @inlinable
    public init(from reader: inout ByteReader) throws(DecodingError) {
        self.timestamp = try reader.readInt64()
        self.localSeconds = try reader.readInt64()
    }
}
