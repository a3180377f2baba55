public import Primitives

/// Writes one row to a `ByteWriter`: the header, then the cells in ascending order.
///
/// Hot: once per row written or merged. It remembers the row's offset, because the flags are known only at the end.
public struct RowWriter: Sendable {
    @usableFromInline let start: Int
    @usableFromInline let baseTimestamp: Int64
    @usableFromInline var flags: RowFlags

    /// Writes the row header. `baseTimestamp` is the marker's timestamp if there is a marker, otherwise a timestamp
    /// that most cells share.
    @inlinable
    @inline(__always)
    public init(marker: RowMarker?, baseTimestamp: Int64, deletion: Deletion, to writer: inout ByteWriter) {
        self.start = writer.count
        var flags: RowFlags = []
        self.baseTimestamp = marker?.timestamp ?? baseTimestamp
        var reserved: ReservedBytes = writer.room(for: 40)
        reserved.put(UInt8(0))
        reserved.put(self.baseTimestamp)
        writer.take(reserved)
        if let marker {
            flags.formUnion(.marker)
            if marker.ttl != 0 {
                flags.formUnion([.markerExpires, .mortal])
                writer.write(marker.ttl)
                writer.write(marker.expiresSeconds)
            }
        }
        if deletion.timestamp != .min {
            flags.formUnion(.deletion)
            deletion.write(to: &writer)
        }
        self.flags = flags
    }

    /// Writes a live cell, with or without a TTL.
    @inlinable
    public mutating func live(
        column: UInt16, timestamp: Int64, ttl: UInt32 = 0, expiresSeconds: Int64 = .max, path: RawSpan? = nil,
        value: RawSpan, isCounter: Bool = false, to writer: inout ByteWriter
    ) {
        var cell: CellFlags = isCounter ? .counter : []
        if ttl != 0 { cell.formUnion(.expiring) }
        writeCellHeader(column: column, cell, timestamp, ttl, expiresSeconds, path, to: &writer)
        writer.writeLength(value.byteCount)
        writer.write(value)
    }

    /// Writes a cell of a uniform row, as `live` does: at most five header bytes and a value below 16 KiB.
    @inlinable
    @inline(__always)
    public static func putUniform(
        column: UInt16, value: UnsafeRawPointer, byteCount: Int, into reserved: inout ReservedBytes
    ) {
        // The column ID, empty flags, and a one- or two-byte length.
        if byteCount < 0x80 {
            reserved.put(UInt32(column) << 16 | UInt32(truncatingIfNeeded: byteCount))
        } else {
            reserved.put(UInt32(column) << 16 | 0x80 | UInt32(truncatingIfNeeded: byteCount >> 8))
            reserved.put(UInt8(truncatingIfNeeded: byteCount))
        }
        reserved.put(value, count: byteCount)
    }

    @inlinable
    public mutating func tombstone(
        column: UInt16, timestamp: Int64, deletedSeconds: Int64, path: RawSpan? = nil, to writer: inout ByteWriter
    ) {
        writeCellHeader(column: column, .tombstone, timestamp, 0, deletedSeconds, path, to: &writer)
    }

    /// Writes the deletion of all elements of a multi-cell column. Must precede the column's elements.
    @inlinable
    public mutating func columnDeletion(column: UInt16, _ deletion: Deletion, to writer: inout ByteWriter) {
        flags.formUnion(.complex)
        writeCellHeader(
            column: column, [.tombstone, .columnDeletion], deletion.timestamp, 0, deletion.localSeconds, nil,
            to: &writer)
    }

    /// Writes a cell that was read from `source`, with the same contents.
    @inlinable
    public mutating func copy(_ cell: Cell, from source: RawSpan, to writer: inout ByteWriter) {
        if cell.flags.contains(.columnDeletion) { flags.formUnion(.complex) }
        let kept: CellFlags = cell.flags.intersection([.tombstone, .expiring, .columnDeletion, .counter])
        if cell.flags.contains(.path) {
            let path = source.extracting(cell.pathOffset..<(cell.pathOffset &+ cell.pathByteCount))
            writeCellHeader(column: cell.column, kept, cell.timestamp, cell.ttl, cell.seconds, path, to: &writer)
        } else {
            writeCellHeader(column: cell.column, kept, cell.timestamp, cell.ttl, cell.seconds, nil, to: &writer)
        }
        if !cell.flags.contains(.tombstone) {
            writer.writeLength(cell.valueByteCount)
            writer.write(source.extracting(cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount)))
        }
    }

    /// Writes the final flags into the header and returns the row's offset.
    @inlinable
    @discardableResult
    public func finish(_ writer: inout ByteWriter) -> Int {
        writer.overwrite(flags.rawValue, at: start)
        return start
    }

    @inlinable
    mutating func writeCellHeader(
        column: UInt16, _ baseFlags: CellFlags, _ timestamp: Int64, _ ttl: UInt32, _ seconds: Int64, _ path: RawSpan?,
        to writer: inout ByteWriter
    ) {
        var cell: CellFlags = baseFlags
        if timestamp != baseTimestamp { cell.formUnion(.ownTimestamp) }
        if path != nil {
            cell.formUnion(.path)
            flags.formUnion(.complex)
        }
        writer.reserve(32)
        writer.write(column)
        writer.write(cell.rawValue)
        if cell.contains(.ownTimestamp) { writer.write(timestamp) }
        if cell.contains(.expiring) { writer.write(ttl) }
        if cell.rawValue & 0x03 != 0 {
            flags.formUnion(.mortal)
            writer.write(seconds)
        }
        if let path {
            writer.writeLength(path.byteCount)
            writer.write(path)
        }
    }
}
