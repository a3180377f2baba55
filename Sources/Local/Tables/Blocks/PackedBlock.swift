internal import DataModel
internal import Primitives

/// The packed block format (docs/formats/sstable.md, Packed blocks): how an SSTable stores a block before compression.
///
///     packed := traits u8 · vint byte count in memory · vint segment count
///               · vint byte counts of segments, shapes, lengths, times and keys · [token ordinal u64 per segment]
///               · segments · shapes · lengths · times · keys · bodies
///
/// Similar fields of all rows are stored together, so that they compress well. Derivable data is omitted: tokens,
/// offsets, restart points, and the column lists of rows that have the same columns.
enum PackedBlock {
    struct Traits: OptionSet {
        let rawValue: UInt8

        /// The bodies are rows, which are split into streams.
        static let rows = Traits(rawValue: 0x01)
        /// Tokens are stored explicitly, because some are not the hash of their key.
        static let explicitTokens = Traits(rawValue: 0x02)
        static let all: Traits = [.rows, .explicitTokens]

        init(rawValue: UInt8) { self.rawValue = rawValue }

        init(hasRows: Bool, hasExplicitTokens: Bool) {
            self = hasRows ? .rows : []
            if hasExplicitTokens { formUnion(.explicitTokens) }
        }
    }

    /// A bit in the segment header, above the flags: the key has the same length as the previous key.
    static let sameKeyLengthFlag: UInt8 = 0x40
    /// A bit in the segment header: the segment has one row. Otherwise the row count follows.
    static let hasOneRow: UInt8 = 0x80
    /// Flags and base timestamp of a row.
    static let rowHeadByteCount = 9
    /// The trailer of an in-memory block has a token and an offset per segment, followed by the segment count.
    static let entryByteCount = 12
    static let countByteCount = 4

    /// Returns the in-memory size of a segment without its rows.
    static func expandedHeadByteCount(
        _ flags: SegmentFlags, keyCount: Int, staticCount: Int, rowCount: Int
    ) -> Int {
        var count: Int = 3 &+ keyCount &+ vintByteCount(rowCount)
        if flags.contains(.deletion) { count &+= Deletion.byteCount }
        if flags.contains(.staticRow) { count &+= vintByteCount(staticCount) &+ staticCount }
        if rowCount > BlockSegment.restartInterval { count &+= BlockSegment.restartCount(rowCount) &* 4 }
        return count
    }

    /// Predicts the expiration time in seconds, assuming that the write happened at its timestamp. Only the difference
    /// from this prediction is stored, and it is almost always zero.
    @inline(__always)
    static func expectedSeconds(timestamp: Int64, ttl: UInt32) -> Int64 { timestamp / 1_000_000 &+ Int64(ttl) }
}

/// The layout shared by rows of a packed block: the row flags, and the column and flags of each cell.
///
///     shape := vint byte count · flags u8 · (column u16 · flags u8) per cell
///
/// Only plain rows have a shape: those without a deletion, collection elements or counters.
struct RowShape {
    /// The maximum number of shapes per block. Rows with further shapes are stored unsplit.
    static let limit = 32
    // The flags of `RowFormat`, as compile-time constants.
    /// The row has a marker, the marker expires, and the row contains a tombstone or expiring data.
    static let rowFlags: UInt8 = 0x13
    static let markerExpires: UInt8 = 0x02
    static let cellFlags: UInt8 = 0x07
    static let tombstone: UInt8 = 0x01
    static let expiring: UInt8 = 0x02
    static let deletedOrExpiring: UInt8 = 0x03
    static let ownTimestamp: UInt8 = 0x04
    static let cellByteCount = 3
    /// The size of the TTL plus the expiration time.
    static let expiryByteCount = 12

    let flags: UInt8
    let cells: UnsafeRawPointer
    let cellCount: Int
    /// How many of the cells have a value.
    let valueCount: Int
    /// The size of a row without its values and their lengths.
    let fixedByteCount: Int

    var hasExpiry: Bool { flags & RowShape.markerExpires != 0 }

    /// Reads a shape and advances past it. Returns nil if it is malformed.
    init?(_ cursor: inout UnsafeRawPointer, _ end: UnsafeRawPointer) {
        guard let count = readCheckedLength(&cursor, end), count > 0, count <= end - cursor,
            (count - 1) % RowShape.cellByteCount == 0
        else { return nil }
        flags = cursor.load(as: UInt8.self)
        cells = cursor + 1
        cellCount = (count - 1) / RowShape.cellByteCount
        guard flags & ~RowShape.rowFlags == 0 else { return nil }
        var byteCount: Int = PackedBlock.rowHeadByteCount + cellCount * RowShape.cellByteCount
        if flags & RowShape.markerExpires != 0 { byteCount += RowShape.expiryByteCount }
        var valueCount = 0
        for index in 0..<cellCount {
            let cell: UInt8 = cells.load(fromByteOffset: index * RowShape.cellByteCount + 2, as: UInt8.self)
            guard cell & ~RowShape.cellFlags == 0 else { return nil }
            if cell & RowShape.ownTimestamp != 0 { byteCount += 8 }
            if cell & RowShape.expiring != 0 { byteCount += 4 }
            if cell & RowShape.deletedOrExpiring != 0 { byteCount += 8 }
            if cell & RowShape.tombstone == 0 { valueCount += 1 }
        }
        self.valueCount = valueCount
        fixedByteCount = byteCount
        cursor += count
    }
}

/// Returns the encoded size of a length as a variable-length integer.
@inline(__always)
func vintByteCount(_ value: Int) -> Int {
    if value < 0x80 { return 1 }
    return min(9, (63 &- value.leadingZeroBitCount) / 7 &+ 1)
}

/// Reads a length and advances past it. Returns nil if it extends past `end` or is negative.
@inline(__always)
func readCheckedLength(_ cursor: inout UnsafeRawPointer, _ end: UnsafeRawPointer) -> Int? {
    guard cursor < end else { return nil }
    let first: UInt8 = cursor.load(as: UInt8.self)
    if first < 0x80 {
        cursor += 1
        return Int(first)
    }
    guard let (value, next) = loadCheckedVint(cursor, end: end) else { return nil }
    cursor = next
    return value
}
