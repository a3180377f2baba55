public import DataModel
import Environment
public import Primitives

/// A 16-byte digest of one row, equal on replicas whose versions of the row are interchangeable.
///
/// It covers the row's liveness, its marker, the selected cells with their timestamps, and the newest deletion that
/// covers the row. If only unselected columns keep the row alive, it covers which of their cells are live. It excludes
/// harmless differences: tombstones past their grace period, which a replica may have purged; unselected columns, which
/// a replica may not have read; and a deletion older than all selected data, which has no effect and which a read that
/// stops early does not see.
///
/// Hot: computed by each replica of a read that needs more than one. Nothing is allocated.
public struct RowDigest: Hashable, Sendable {
    public let low: UInt64
    public let high: UInt64

    @inlinable
    public init(low: UInt64, high: UInt64) {
        self.low = low
        self.high = high
    }

    /// - Parameter bytes: exactly 16 bytes.
    @inline(__always)
    init(_ bytes: RawSpan) {
        let halves: (UInt64, UInt64) = unsafe bytes.unsafeLoadUnaligned(as: (UInt64, UInt64).self)
        self.init(low: UInt64(bigEndian: halves.0), high: UInt64(bigEndian: halves.1))
    }

    @inline(__always)
    func isEncoded(by bytes: RawSpan) -> Bool { bytes.byteCount == 16 && RowDigest(bytes) == self }

    /// The selected columns and the times that a digest is computed with.
    public struct Frame: Sendable {
        /// The sorted IDs of all selected columns. Each must be a single-cell column.
        public let columns: [UInt16]
        /// The coordinator's time, in seconds since 1970.
        public let nowSeconds: Int64
        /// Tombstones older than this second are ignored.
        public let graceStart: Int64

        @inlinable
        public init(columns: [UInt16], nowSeconds: Int64, graceStart: Int64) {
            self.columns = columns
            self.nowSeconds = nowSeconds
            self.graceStart = graceStart
        }
    }

    /// - Parameters:
    ///   - row: nil if the row does not exist.
    ///   - shadow: the newest partition or range deletion that covers the row.
    ///   - scratch: overwritten.
    public init(
        _ row: RawSpan?, shadow: Deletion, _ frame: Frame, scratch: inout ByteWriter
    ) throws(DecodingError) {
        #if PLANTS
        let columns: [UInt16] = InjectedBug.isEnabled(.digestOmitsCells) ? [] : frame.columns
        let frame: Frame = Frame(columns: columns, nowSeconds: frame.nowSeconds, graceStart: frame.graceStart)
        #endif
        scratch.removeAll(keepingAtMost: 64 << 10)
        var deletion: Deletion = shadow
        var oldest: Int64 = .min
        if let row, let written = RowDigest.writeUniform(row.unsafeBytes, frame, to: &scratch) {
            oldest = written
        } else if let row {
            var reader = try RowReader(row)
            deletion = deletion.merged(with: reader.deletion)
            oldest = try RowDigest.write(&reader, row, frame, to: &scratch)
        }
        if !deletion.isNone, deletion.timestamp >= oldest, deletion.localSeconds >= frame.graceStart {
            scratch.write(UInt8(0xFF))
            deletion.write(to: &scratch)
        }
        if scratch.isEmpty {
            self.init(low: 0, high: 0)
        } else {
            let hash: (low: UInt64, high: UInt64) = Murmur3.hash(scratch.span)
            self.init(low: hash.low, high: hash.high)
        }
    }

    /// The fast path of `write` for a uniform row with a marker. For other rows, writes nothing and returns nil.
    private static func writeUniform(
        _ bytes: UnsafeRawBufferPointer, _ frame: Frame, to scratch: inout ByteWriter
    ) -> Int64? {
        guard var row = UniformRow(bytes), row.hasMarker else { return nil }
        var room: ReservedBytes = scratch.room(for: 18 &+ bytes.count &+ 15 &* frame.columns.count)
        room.put(UInt8(0xFE))
        room.put(row.timestamp)
        room.put(Int64.max)
        var (columnIndex, liveCount): (Int, Int) = (0, 0)
        while row.next() {
            while columnIndex < frame.columns.count, Int(frame.columns[columnIndex]) < row.column { columnIndex &+= 1 }
            guard columnIndex < frame.columns.count, Int(frame.columns[columnIndex]) == row.column else { continue }
            room.put(frame.columns[columnIndex])
            room.put(UInt8(1))
            room.put(row.timestamp)
            room.put(UInt32(truncatingIfNeeded: row.valueByteCount))
            room.put(row.value, count: row.valueByteCount)
            (columnIndex, liveCount) = (columnIndex &+ 1, liveCount &+ 1)
        }
        guard row.isAtEnd else { return nil }
        room.put(UInt8(0xFD))
        scratch.take(room)
        return liveCount == frame.columns.count ? row.timestamp : .min
    }

    /// Writes the marker and the selected cells. Returns their oldest timestamp, or `.min` if a selected cell is
    /// missing, since a deletion may be the cause.
    private static func write(
        _ reader: inout RowReader, _ row: RawSpan, _ frame: Frame, to scratch: inout ByteWriter
    ) throws(DecodingError) -> Int64 {
        var oldest: Int64 = .max
        var isAlive = false
        if let marker = reader.marker {
            isAlive = marker.isLive(at: frame.nowSeconds)
            if isAlive { oldest = marker.timestamp }
            if isAlive || marker.expiresSeconds >= frame.graceStart {
                scratch.write(UInt8(0xFE))
                scratch.write(marker.timestamp)
                scratch.write(marker.expiresSeconds)
            }
        }
        let hasLiveMarker: Bool = isAlive
        var columnIndex = 0
        var liveCount = 0
        while let cell = try reader.next() {
            let isLive: Bool = cell.isLive(at: frame.nowSeconds)
            // Unselected columns can keep a row alive.
            if isLive { isAlive = true }
            while columnIndex < frame.columns.count, frame.columns[columnIndex] < cell.column { columnIndex &+= 1 }
            guard columnIndex < frame.columns.count, frame.columns[columnIndex] == cell.column else { continue }
            if !isLive, cell.seconds < frame.graceStart { continue }
            scratch.write(cell.column)
            scratch.write(UInt8(isLive ? 1 : 0))
            scratch.write(cell.timestamp)
            guard isLive else {
                // An expired cell hashes like the tombstone that it becomes.
                scratch.write(cell.seconds)
                continue
            }
            liveCount &+= 1
            oldest = min(oldest, cell.timestamp)
            if cell.flags.contains(.expiring) { scratch.write(cell.seconds) }
            scratch.write(UInt32(truncatingIfNeeded: cell.valueByteCount))
            scratch.write(row.extracting(cell.valueOffset..<(cell.valueOffset &+ cell.valueByteCount)))
        }
        if isAlive { scratch.write(UInt8(0xFD)) }
        if isAlive, !hasLiveMarker, liveCount == 0 { try writeLiveCells(of: row, frame, to: &scratch) }
        return isAlive && liveCount == frame.columns.count ? oldest : .min
    }

    /// Writes which cells keep a row alive. If replicas differ in them, each may have deleted the cells of the other.
    @inline(never)
    private static func writeLiveCells(
        of row: RawSpan, _ frame: Frame, to scratch: inout ByteWriter
    ) throws(DecodingError) {
        var reader = try RowReader(row)
        while let cell = try reader.next() {
            guard cell.isLive(at: frame.nowSeconds) else { continue }
            scratch.write(cell.column)
            scratch.write(cell.timestamp)
            scratch.write(UInt32(truncatingIfNeeded: cell.pathByteCount))
            guard cell.pathByteCount > 0 else { continue }
            scratch.write(row.extracting(cell.pathOffset..<(cell.pathOffset &+ cell.pathByteCount)))
        }
    }
}

/// The wire format of a request to a replica for the digest of one row, and optionally the row itself.
///
///     request := table (16) · token i64 · now i64 · grace start i64 · key (u16 length · bytes)
///                · clustering (u32 length · bytes) · columns (u16 count · u16 each, ascending) · [flags u8 (1: the row too)]
///     response := low u64 · high u64 · [has a row u8 · row]
public enum RowRequest {
    static var wantsRow: UInt8 { 1 }

    /// Returns the keys of an encoded request, which must be well formed.
    static func keys(of bytes: UnsafeRawBufferPointer) -> (
        key: UnsafeRawBufferPointer, clustering: UnsafeRawBufferPointer
    ) {
        let end: Int = 42 + Int(UInt16(bigEndian: bytes.loadUnaligned(fromByteOffset: 40, as: UInt16.self)))
        let byteCount = Int(UInt32(bigEndian: bytes.loadUnaligned(fromByteOffset: end, as: UInt32.self)))
        return (.init(rebasing: bytes[42..<end]), .init(rebasing: bytes[(end + 4)..<(end + 4 + byteCount)]))
    }

    public static func write(
        table: UUID, token: Token, key: RawSpan, clustering: RawSpan, _ frame: RowDigest.Frame,
        to writer: inout ByteWriter
    ) {
        var room: ReservedBytes = writer.room(for: 48 + key.byteCount + clustering.byteCount + 2 * frame.columns.count)
        room.put(table.high)
        room.put(table.low)
        room.put(token.value)
        room.put(frame.nowSeconds)
        room.put(frame.graceStart)
        room.put(UInt16(truncatingIfNeeded: key.byteCount))
        room.put(key.unsafeBytes)
        room.put(UInt32(truncatingIfNeeded: clustering.byteCount))
        room.put(clustering.unsafeBytes)
        room.put(UInt16(truncatingIfNeeded: frame.columns.count))
        for column in frame.columns { room.put(column) }
        writer.take(room)
    }
}
