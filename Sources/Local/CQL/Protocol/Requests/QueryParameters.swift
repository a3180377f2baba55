public import DataModel
public import Primitives

/// The flags of query parameters (protocol specification, section 4.1.4).
public struct QueryFlags: OptionSet, Hashable, Sendable {
    public let rawValue: UInt32

    @inlinable
    public init(rawValue: UInt32) {
        self.rawValue = rawValue
    }

    @inlinable public static var values: QueryFlags { QueryFlags(rawValue: 0x01) }
    @inlinable public static var skipMetadata: QueryFlags { QueryFlags(rawValue: 0x02) }
    @inlinable public static var pageSize: QueryFlags { QueryFlags(rawValue: 0x04) }
    @inlinable public static var pagingState: QueryFlags { QueryFlags(rawValue: 0x08) }
    @inlinable public static var serialConsistency: QueryFlags { QueryFlags(rawValue: 0x10) }
    @inlinable public static var defaultTimestamp: QueryFlags { QueryFlags(rawValue: 0x20) }
    @inlinable public static var namesForValues: QueryFlags { QueryFlags(rawValue: 0x40) }
    @inlinable public static var keyspace: QueryFlags { QueryFlags(rawValue: 0x80) }
    @inlinable public static var nowInSeconds: QueryFlags { QueryFlags(rawValue: 0x100) }

    /// The flags that a protocol version defines. Other bits are ignored, as in Cassandra.
    @inlinable
    static func known(_ version: ProtocolVersion) -> QueryFlags {
        QueryFlags(rawValue: version.hasKeyspaceAndNow ? 0x1FF : 0x7F)
    }
}

/// The parameters of a QUERY, EXECUTE or BATCH: consistency levels, options, and the location of the bound values.
///
/// Hot: one per request. It holds no arrays or strings; values, paging state and keyspace stay in the body.
public struct QueryParameters: Equatable, Sendable {
    public var consistency: Consistency
    public var flags: QueryFlags
    /// Defaults to SERIAL.
    public var serialConsistency: Consistency
    public var valueCount: Int
    /// The offset in the body of the first value, or of the first name if values are named.
    public var valuesOffset: Int
    /// Rows per page. Zero or less disables paging, which is the default.
    public var pageSize: Int32
    public var pagingState: WireValue
    /// Microseconds since 1970; `QueryParameters.noTimestamp` when the request leaves it to the coordinator.
    public var timestamp: Int64
    public var keyspace: WireValue
    /// Seconds since 1970, unsigned on the wire; `QueryParameters.noNow` when the request leaves it to the coordinator.
    public var nowInSeconds: Int64

    @inlinable public static var noTimestamp: Int64 { .min }
    @inlinable public static var noNow: Int64 { .min }

    @inlinable
    public init(consistency: Consistency, flags: QueryFlags = []) {
        self.consistency = consistency
        self.flags = flags
        self.serialConsistency = .serial
        self.valueCount = 0
        self.valuesOffset = 0
        self.pageSize = -1
        self.pagingState = .null
        self.timestamp = QueryParameters.noTimestamp
        self.keyspace = .null
        self.nowInSeconds = QueryParameters.noNow
    }

    @inlinable public var skipsMetadata: Bool { flags.contains(.skipMetadata) }
    @inlinable public var hasNames: Bool { flags.contains(.namesForValues) }

    /// A cursor over the values. It must be used with the body that these parameters were read from.
    @inlinable
    public var values: ValueCursor {
        ValueCursor(offset: valuesOffset, count: valueCount, hasNames: hasNames)
    }

    /// Reads the parameters and checks that every value is within the body.
    @inlinable
    @inline(__always)
    public init(reading reader: inout ByteReader, version: ProtocolVersion) throws(ProtocolError) {
        let consistency = try reader.readConsistency()
        let flags = try QueryParameters.readFlags(&reader, version)
        self.init(consistency: consistency, flags: flags)
        if flags.contains(.values) {
            valueCount = Int(try reader.readShort("the number of values"))
            valuesOffset = reader.offset
            let byteCount = try QueryParameters.byteCountOfValues(
                reader.rest, count: valueCount, hasNames: flags.contains(.namesForValues), version: version)
            _ = try reader.readRun(byteCount, "values")
        }
        // Most requests have only values and the skip-metadata flag.
        guard flags.rawValue & ~0x43 != 0 else { return }
        try readOptionalFields(&reader)
    }

    /// Returns the total size of the values at the front of `body`, and checks their bounds.
    ///
    /// Loads directly from the span, because this loop dominates the cost of decoding a request.
    @inlinable
    static func byteCountOfValues(
        _ body: RawSpan, count: Int, hasNames: Bool, version: ProtocolVersion
    ) throws(ProtocolError) -> Int {
        let end: Int = body.byteCount
        var (offset, left): (Int, Int) = (0, count)
        // Fast path for unnamed values. It stops at the first one that is null, unset or truncated.
        let last: Int = hasNames ? -1 : end &- 4
        while left > 0, offset <= last {
            let stored = unsafe body.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: UInt32.self)
            let next: Int = offset &+ 4 &+ Int(UInt32(bigEndian: stored))
            guard next <= end else { break }
            (offset, left) = (next, left &- 1)
        }
        for _ in 0..<left {
            if hasNames {
                guard end &- offset >= 2 else { throw .truncated("the name of a value") }
                let stored = unsafe body.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: UInt16.self)
                offset = offset &+ 2 &+ Int(UInt16(bigEndian: stored))
            }
            guard end &- offset >= 4 else { throw .truncated("a value preceded by its 4 bytes length") }
            let stored = unsafe body.unsafeLoadUnaligned(fromUncheckedByteOffset: offset, as: Int32.self)
            let length = Int(Int32(bigEndian: stored))
            offset = offset &+ 4
            if length >= 0 {
                guard end &- offset >= length else { throw .truncated("a value preceded by its 4 bytes length") }
                offset = offset &+ length
            } else if length < -2, version.hasUnsetValues {
                throw ByteReader.invalidLength(length)
            }
        }
        return offset
    }

    @inlinable
    @inline(__always)
    static func readFlags(_ reader: inout ByteReader, _ version: ProtocolVersion) throws(ProtocolError) -> QueryFlags {
        let stored: UInt32 =
            version.hasWideQueryFlags
            ? UInt32(bitPattern: try reader.readInt("query flags")) : UInt32(try reader.readByte("query flags"))
        return QueryFlags(rawValue: stored).intersection(.known(version))
    }

    @usableFromInline
    mutating func readOptionalFields(_ reader: inout ByteReader) throws(ProtocolError) {
        if flags.contains(.pageSize) {
            pageSize = try reader.readInt("the page size")
        }
        if flags.contains(.pagingState) { pagingState = try reader.locateBytes() }
        if flags.contains(.serialConsistency) {
            // Only conditional statements need this to be a serial level, so they validate it.
            serialConsistency = try reader.readConsistency()
        }
        if flags.contains(.defaultTimestamp) {
            timestamp = try reader.readLong("the default timestamp")
            guard timestamp > Int64.min else {
                throw ProtocolError(
                    "Out of bound timestamp, must be in [\(Int64.min + 1), \(Int64.max)] (got \(timestamp))")
            }
        }
        if flags.contains(.keyspace) { keyspace = try reader.locateString() }
        if flags.contains(.nowInSeconds) {
            nowInSeconds = Int64(UInt32(bitPattern: try reader.readInt("now in seconds")))
        }
    }
}
