/// The encoding of a row without its clustering key. Used in mutations, memtables, SSTable blocks, internode read
/// responses, streams and digests.
///
///     row   := flags u8 · base timestamp i64 · [marker: ttl u32, expires i64] · [row deletion] · cell*
///     cell  := column u16 · flags u8 · [timestamp i64] · [ttl u32] · [seconds i64] · [path] · [value]
///     path  := vint length · bytes                      value := vint length · bytes
///
/// Cells are sorted by column. In a multi-cell column, the column deletion comes first, then the elements sorted by
/// path (memcmp). A cell omits its timestamp if it equals the base timestamp. The encoding is independent of column
/// types, so rows are merged, shadowed and purged without the schema.
public struct RowFlags: OptionSet, Sendable {
    public let rawValue: UInt8
    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The row was inserted, so that it exists even without cells.
    @inlinable public static var marker: RowFlags { RowFlags(rawValue: 0x01) }
    /// The marker has a TTL.
    @inlinable public static var markerExpires: RowFlags { RowFlags(rawValue: 0x02) }
    /// The row was deleted.
    @inlinable public static var deletion: RowFlags { RowFlags(rawValue: 0x04) }
    /// The row has elements or column deletions of multi-cell columns.
    @inlinable public static var complex: RowFlags { RowFlags(rawValue: 0x08) }
    /// Some cell is a tombstone or expires.
    @inlinable public static var mortal: RowFlags { RowFlags(rawValue: 0x10) }

    @inlinable public static var all: RowFlags { RowFlags(rawValue: 0x1F) }
}

public struct CellFlags: OptionSet, Sendable {
    public let rawValue: UInt8
    @inlinable public init(rawValue: UInt8) { self.rawValue = rawValue }

    /// The cell is a tombstone, and `seconds` is its local deletion time. No value follows.
    @inlinable public static var tombstone: CellFlags { CellFlags(rawValue: 0x01) }
    /// The cell has a TTL, and `seconds` is its expiration time.
    @inlinable public static var expiring: CellFlags { CellFlags(rawValue: 0x02) }
    /// The cell's timestamp differs from the base timestamp.
    @inlinable public static var ownTimestamp: CellFlags { CellFlags(rawValue: 0x04) }
    /// The cell is an element of a multi-cell column.
    @inlinable public static var path: CellFlags { CellFlags(rawValue: 0x08) }
    /// Deletes all elements of the column written at or before the timestamp. Always set with `tombstone`.
    @inlinable public static var columnDeletion: CellFlags { CellFlags(rawValue: 0x10) }
    /// The value is a counter context.
    @inlinable public static var counter: CellFlags { CellFlags(rawValue: 0x20) }

    @inlinable public static var all: CellFlags { CellFlags(rawValue: 0x3F) }
}

/// A decoded cell: its metadata, and the offsets of its path and value in the row's bytes.
public struct Cell: Sendable {
    public var column: UInt16
    public var flags: CellFlags
    public var timestamp: Int64
    /// The TTL in seconds, or 0 if the cell does not expire.
    public var ttl: UInt32
    /// The expiration or local deletion time, in seconds since 1970. `.max` for other cells.
    public var seconds: Int64
    public var pathOffset: Int
    public var pathByteCount: Int
    public var valueOffset: Int
    public var valueByteCount: Int

    @inlinable
    public init(
        column: UInt16, flags: CellFlags, timestamp: Int64, ttl: UInt32 = 0, seconds: Int64 = .max, pathOffset: Int = 0,
        pathByteCount: Int = 0, valueOffset: Int = 0, valueByteCount: Int = 0
    ) {
        self.column = column
        self.flags = flags
        self.timestamp = timestamp
        self.ttl = ttl
        self.seconds = seconds
        self.pathOffset = pathOffset
        self.pathByteCount = pathByteCount
        self.valueOffset = valueOffset
        self.valueByteCount = valueByteCount
    }

    @inlinable public var isTombstone: Bool { flags.contains(.tombstone) }
    @inlinable public var isExpiring: Bool { flags.contains(.expiring) }

    /// Whether the cell has a value that can be read at `now`, in seconds since 1970.
    @inlinable public func isLive(at now: Int64) -> Bool {
        !flags.contains(.tombstone) && (!flags.contains(.expiring) || seconds > now)
    }
}

/// The primary key liveness of a row: when it was inserted and when it expires.
public struct RowMarker: Equatable, Sendable {
    public var timestamp: Int64
    public var ttl: UInt32
    /// The expiration time in seconds since 1970, or `.max` if the marker does not expire.
    public var expiresSeconds: Int64

    @inlinable
    public init(timestamp: Int64, ttl: UInt32 = 0, expiresSeconds: Int64 = .max) {
        self.timestamp = timestamp
        self.ttl = ttl
        self.expiresSeconds = expiresSeconds
    }

    @inlinable public var isExpiring: Bool { ttl != 0 }
    @inlinable public func isLive(at now: Int64) -> Bool { ttl == 0 || expiresSeconds > now }

    /// The later timestamp wins; then an expiring marker, then the later expiration, then the shorter TTL.
    @inlinable
    public func supersedes(_ other: RowMarker) -> Bool {
        if timestamp != other.timestamp { return timestamp > other.timestamp }
        if isExpiring != other.isExpiring { return isExpiring }
        if expiresSeconds != other.expiresSeconds { return expiresSeconds > other.expiresSeconds }
        return ttl < other.ttl
    }
}
