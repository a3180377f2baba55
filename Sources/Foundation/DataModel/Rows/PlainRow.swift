/// A fast reader for plain rows: no row deletion, multi-cell column or counter, and all values below 16 KiB. Most rows
/// are plain, and this reader costs a fraction of `RowReader`.
///
/// It does not diagnose other rows; use `RowReader` for those. If it reads a row to the end, `RowReader` gives the same
/// result.
///
/// Hot: once or twice per row written. The bytes may come from a peer, so every read is checked.
public struct PlainRow {
    public let flags: RowFlags
    public let baseTimestamp: Int64
    /// When the row marker expires, or `.max` if it does not.
    public let markerExpires: Int64
    /// The current cell, set by `next`. `seconds` is valid only for a tombstone or an expiring cell.
    public var column: Int
    public var cellFlags: CellFlags
    public var timestamp: Int64
    public var seconds: Int64 = .max
    /// Whether the row is plain as far as it has been read.
    public var isPlain = true
    @usableFromInline var cursor: UnsafeRawPointer
    @usableFromInline let end: UnsafeRawPointer
    @usableFromInline var sawDeletionTime: Bool

    /// Reads the header. Returns nil if the row is not plain. The bytes must outlive the reader.
    @inlinable
    @inline(__always)
    public init?(_ bytes: UnsafeRawBufferPointer) {
        guard bytes.count >= 9, let start = bytes.baseAddress else { return nil }
        let flags = RowFlags(rawValue: unsafe start.load(as: UInt8.self))
        guard flags.isSubset(of: [.marker, .markerExpires, .mortal]) else { return nil }
        var headerByteCount = 9
        var expires: Int64 = .max
        if flags.contains(.markerExpires) {
            guard bytes.count >= 21, flags.contains(.marker) else { return nil }
            guard unsafe start.loadUnaligned(fromByteOffset: 9, as: UInt32.self) != 0 else { return nil }
            expires = Int64(bigEndian: unsafe start.loadUnaligned(fromByteOffset: 13, as: Int64.self))
            headerByteCount = 21
        }
        self.flags = flags
        self.baseTimestamp = Int64(bigEndian: unsafe start.loadUnaligned(fromByteOffset: 1, as: Int64.self))
        self.markerExpires = expires
        self.column = -1
        self.cellFlags = CellFlags(rawValue: 0)
        self.timestamp = baseTimestamp
        self.cursor = unsafe start + headerByteCount
        self.end = unsafe start + bytes.count
        self.sawDeletionTime = flags.contains(.markerExpires)
    }

    /// Advances to the next cell. Returns false at the end, or if the row turns out not to be plain.
    @inlinable
    @inline(__always)
    public mutating func next() -> Bool {
        let remaining: Int = unsafe end - cursor
        guard remaining >= 3 else {
            // The flags must be those that a merge would write.
            return stop(remaining == 0 && sawDeletionTime == flags.contains(.mortal))
        }
        let next = Int(UInt16(bigEndian: unsafe cursor.loadUnaligned(as: UInt16.self)))
        let cell: UInt8 = unsafe cursor.load(fromByteOffset: 2, as: UInt8.self)
        // Only the tombstone, expiring and own-timestamp flags are allowed.
        guard cell & ~0x07 == 0, next > column else { return stop(false) }
        column = next
        cellFlags = CellFlags(rawValue: cell)
        timestamp = baseTimestamp
        var offset = 3
        if cell != 0 {
            offset = readTimes(cell, remaining)
            if offset == 0 { return stop(false) }
        }
        if cell & 0x01 == 0 {
            guard remaining > offset else { return stop(false) }
            var length = Int(unsafe cursor.load(fromByteOffset: offset, as: UInt8.self))
            offset &+= 1
            if length >= 0x80 {
                guard length < 0xC0, remaining > offset else { return stop(false) }
                length = (length & 0x3F) << 8 | Int(unsafe cursor.load(fromByteOffset: offset, as: UInt8.self))
                offset &+= 1
                guard length >= 0x80 else { return stop(false) }
            }
            offset &+= length
            guard remaining >= offset else { return stop(false) }
        }
        unsafe cursor += offset
        return true
    }

    /// Reads a cell's time fields. Returns the offset after them, or 0 if they are truncated.
    @inlinable
    mutating func readTimes(_ cell: UInt8, _ remaining: Int) -> Int {
        let hasOwnTimestamp: Bool = cell & 0x04 != 0
        let hasDeletionTime: Bool = cell & 0x03 != 0
        let needed: Int = 3 &+ (hasOwnTimestamp ? 8 : 0) &+ (cell & 0x02 != 0 ? 4 : 0) &+ (hasDeletionTime ? 8 : 0)
        guard remaining >= needed else { return 0 }
        if hasOwnTimestamp {
            timestamp = Int64(bigEndian: unsafe cursor.loadUnaligned(fromByteOffset: 3, as: Int64.self))
            // A merge would not repeat the row's base timestamp.
            guard timestamp != baseTimestamp else { return 0 }
        }
        if hasDeletionTime {
            sawDeletionTime = true
            seconds = Int64(bigEndian: unsafe cursor.loadUnaligned(fromByteOffset: needed &- 8, as: Int64.self))
        }
        return needed
    }

    @inlinable
    @inline(__always)
    mutating func stop(_ isComplete: Bool) -> Bool {
        isPlain = isComplete
        return false
    }

    /// Whether merging two versions of a row yields exactly the bytes of `newer`: it has a single, later timestamp and
    /// every column of `older`. False negatives are possible.
    ///
    /// Hot: once per overwrite of a row. Avoids the merge when an entire row is rewritten.
    public static func overwrites(_ newer: UnsafeRawBufferPointer, _ older: UnsafeRawBufferPointer) -> Bool {
        if var new = UniformRow(newer), var old = UniformRow(older), new.overwrites(&old) { return true }
        return covers(newer, older)
    }

    @inline(never)
    private static func covers(_ newer: UnsafeRawBufferPointer, _ older: UnsafeRawBufferPointer) -> Bool {
        guard var new = PlainRow(newer), var old = PlainRow(older) else { return false }
        guard new.baseTimestamp > old.baseTimestamp else { return false }
        guard new.flags.contains(.marker) || !old.flags.contains(.marker) else { return false }
        var hasOld: Bool = old.next()
        var isEmpty = !new.flags.contains(.marker)
        while new.next() {
            guard !new.cellFlags.contains(.ownTimestamp) else { return false }
            isEmpty = false
            if hasOld, old.column <= new.column {
                guard old.column == new.column, !old.cellFlags.contains(.ownTimestamp) else { return false }
                hasOld = old.next()
            }
        }
        return new.isPlain && old.isPlain && !hasOld && !isEmpty
    }
}
