/// A fast reader for the most common plain row: written by one statement without a TTL, so that all cells have the
/// row's timestamp and no flags, and with values below 16 KiB. Reading a cell takes about a dozen instructions.
///
/// Hot: wherever rows are written, counted or hashed. The bytes may come from a peer, so every read is checked.
public struct UniformRow {
    public let hasMarker: Bool
    public let timestamp: Int64
    /// The current cell, set by `next`.
    public var column: Int
    public var valueByteCount: Int
    @usableFromInline var cursor: UnsafeRawPointer
    @usableFromInline let end: UnsafeRawPointer

    /// Reads the header. Returns nil if the row is not uniform. The bytes must outlive the reader.
    @inlinable
    @inline(__always)
    public init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= 9, let start = bytes.baseAddress else { return nil }
        let flags: UInt8 = unsafe start.load(as: UInt8.self)
        guard flags & ~RowFlags.marker.rawValue == 0 else { return nil }
        self.hasMarker = flags != 0
        self.timestamp = Int64(bigEndian: unsafe start.loadUnaligned(fromByteOffset: 1, as: Int64.self))
        self.column = -1
        self.valueByteCount = 0
        self.cursor = unsafe start + 9
        self.end = unsafe start + bytes.count
    }

    /// Whether the entire row has been read, which proves that it is uniform.
    @inlinable
    @inline(__always)
    public var isAtEnd: Bool { unsafe cursor == end }

    /// The start of the current cell's value.
    @inlinable
    @inline(__always)
    public var value: UnsafeRawPointer { unsafe cursor.advanced(by: 0 &- valueByteCount) }

    /// Advances to the next cell. Returns false at the end, or at a cell that is not uniform.
    @inlinable
    @inline(__always)
    public mutating func next() -> Bool {
        var start: UnsafeRawPointer = unsafe cursor + 4
        guard unsafe start <= end else { return false }
        let header = UInt32(bigEndian: unsafe cursor.loadUnaligned(as: UInt32.self))
        // The flags, which must be zero, and the first byte of the length.
        var length = Int(header & 0xFFFF)
        if length >= 0x80 {
            guard length < 0xC0, unsafe start < end else { return false }
            length = (length & 0x3F) &<< 8 | Int(unsafe start.load(as: UInt8.self))
            guard length >= 0x80 else { return false }
            unsafe start += 1
        }
        guard unsafe start + length <= end, Int(header &>> 16) > column else { return false }
        column = Int(header &>> 16)
        valueByteCount = length
        unsafe cursor = start + length
        return true
    }

    /// Counts the remaining cells. Returns nil if the row is not uniform or is empty.
    @inlinable
    @inline(__always)
    public mutating func countCells() -> Int? {
        var count = 0
        while next() { count &+= 1 }
        return isAtEnd && (hasMarker || count > 0) ? count : nil
    }

    /// Whether this row is a later write of the same columns as `older`.
    @inline(__always)
    mutating func overwrites(_ older: inout UniformRow) -> Bool {
        guard timestamp > older.timestamp, hasMarker || !older.hasMarker && !isAtEnd else { return false }
        // Fast path: short fixed-size values, such as numbers and UUIDs, have equal headers at equal offsets.
        let shared: Int = unsafe min(end - cursor, older.end - older.cursor)
        var offset = 0
        while offset <= shared &- 4 {
            let header: UInt32 = unsafe cursor.loadUnaligned(fromByteOffset: offset, as: UInt32.self)
            guard unsafe header == older.cursor.loadUnaligned(fromByteOffset: offset, as: UInt32.self),
                UInt32(littleEndian: header) & 0x80FF_0000 == 0
            else { break }
            offset &+= 4 &+ Int(UInt32(littleEndian: header) >> 24)
        }
        if unsafe cursor + offset == end, unsafe older.cursor + offset == older.end { return true }
        while next() {
            guard older.next(), older.column == column else { return false }
        }
        return isAtEnd && older.isAtEnd
    }
}
