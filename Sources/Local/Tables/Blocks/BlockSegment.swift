internal import DataModel
internal import Primitives

/// The flags of a partition segment in a block.
package struct SegmentFlags: OptionSet {
    package let rawValue: UInt8

    package init(rawValue: UInt8) {
        self.rawValue = rawValue
    }

    /// The partition has a segment in the previous block.
    package static let continuesBefore = SegmentFlags(rawValue: 0x01)
    /// The partition has another segment in the next block.
    package static let continuesAfter = SegmentFlags(rawValue: 0x02)
    /// The partition's deletion is in this segment.
    static let deletion = SegmentFlags(rawValue: 0x04)
    /// The partition's static row is in this segment.
    static let staticRow = SegmentFlags(rawValue: 0x08)
    /// The partition has a static row, here or in its first segment.
    static let hasStaticRow = SegmentFlags(rawValue: 0x10)
    /// The partition has a segment in the deletions tree.
    static let hasDeletions = SegmentFlags(rawValue: 0x20)

    static let all: SegmentFlags = [
        .continuesBefore, .continuesAfter, .deletion, .staticRow, .hasStaticRow, .hasDeletions,
    ]
}

/// One encoded row of a block. Its clustering key is prefix-compressed against the previous row.
package struct BlockRow {
    var shared: Int
    package var suffix: UnsafeRawBufferPointer
    package var body: UnsafeRawBufferPointer
    /// Where the next row starts.
    var next: UnsafeRawPointer

    @inline(__always)
    package init(at start: UnsafeRawPointer) {
        var cursor: UnsafeRawPointer = start
        self.shared = loadVint(&cursor)
        let suffixCount: Int = loadVint(&cursor)
        let bodyCount: Int = loadVint(&cursor)
        self.suffix = UnsafeRawBufferPointer(start: cursor, count: suffixCount)
        self.body = UnsafeRawBufferPointer(start: cursor + suffixCount, count: bodyCount)
        self.next = cursor + (suffixCount &+ bodyCount)
    }
}

/// A view of the part of a partition that is stored in one block.
///
///     segment := flags u8 · key length u16 · key · [deletion 16 bytes] · [static row: vint length · bytes]
///                · vint row count · [restart table: u32 each, when there are more than 16 rows] · row*
///     row     := vint shared · vint suffix length · vint body length · suffix · body
///
/// Every 16th row is a restart point: it shares no prefix, so a search can start there. Valid while its block is alive.
package struct BlockSegment {
    static let restartInterval: Int = 16

    package let flags: SegmentFlags
    package let key: UnsafeRawBufferPointer
    package let rowCount: Int
    private let afterKey: UnsafeRawPointer
    private let restarts: UnsafeRawPointer
    private let rows: UnsafeRawPointer

    /// Reads the header of a segment that has passed `isWellFormed`.
    @inline(__always)
    init(_ start: UnsafeRawPointer) {
        self.flags = SegmentFlags(rawValue: start.load(as: UInt8.self))
        let keyCount = Int(UInt16(bigEndian: start.loadUnaligned(fromByteOffset: 1, as: UInt16.self)))
        self.key = UnsafeRawBufferPointer(start: start + 3, count: keyCount)
        var cursor: UnsafeRawPointer = start + (3 &+ keyCount)
        self.afterKey = cursor
        if flags.contains(.deletion) { cursor += Deletion.byteCount }
        if flags.contains(.staticRow) {
            let count: Int = loadVint(&cursor)
            cursor += count
        }
        self.rowCount = loadVint(&cursor)
        self.restarts = cursor
        if rowCount > BlockSegment.restartInterval { cursor += BlockSegment.restartCount(rowCount) &* 4 }
        self.rows = cursor
    }

    /// Fast path for a segment that is a complete single-row partition with no flags. Returns nil for other segments,
    /// and for rows with a long clustering key or a body of 16 KiB or more, where the fast path would gain little.
    @inline(__always)
    static func onlyRow(at start: UnsafeRawPointer) -> RowBatch.Row? {
        guard start.load(as: UInt8.self) == 0 else { return nil }
        let keyCount = Int(UInt16(bigEndian: start.loadUnaligned(fromByteOffset: 1, as: UInt16.self)))
        let afterKey: UnsafeRawPointer = start + (3 &+ keyCount)
        guard afterKey.load(as: UInt8.self) == 1 else { return nil }
        // The first row shares no prefix.
        let clusteringCount = Int(afterKey.load(fromByteOffset: 2, as: Int8.self))
        var bodyCount = Int(afterKey.load(fromByteOffset: 3, as: UInt8.self))
        guard clusteringCount >= 0, bodyCount < 0xC0 else { return nil }
        var cursor: UnsafeRawPointer = afterKey + 4
        if _fastPath(bodyCount >= 0x80) {
            bodyCount = (bodyCount << 8 &+ Int(cursor.load(as: UInt8.self))) &- 0x8000
            cursor += 1
        }
        return RowBatch.Row(
            key: (start + 3, keyCount), clustering: (cursor, clusteringCount),
            body: (cursor + clusteringCount, bodyCount)
        )
    }

    static func restartCount(_ rowCount: Int) -> Int {
        (rowCount &+ restartInterval &- 1) / restartInterval
    }

    /// The partition's deletion, in segments of the deletions tree.
    var deletion: Deletion {
        guard flags.contains(.deletion) else { return .none }
        let timestamp = Int64(bigEndian: afterKey.loadUnaligned(as: Int64.self))
        let seconds = Int64(bigEndian: afterKey.loadUnaligned(fromByteOffset: 8, as: Int64.self))
        return Deletion(timestamp: timestamp, localSeconds: seconds)
    }

    /// Empty if this segment has no static row.
    var staticRow: UnsafeRawBufferPointer {
        guard flags.contains(.staticRow) else { return UnsafeRawBufferPointer(start: nil, count: 0) }
        var cursor: UnsafeRawPointer = flags.contains(.deletion) ? afterKey + Deletion.byteCount : afterKey
        let count: Int = loadVint(&cursor)
        return UnsafeRawBufferPointer(start: cursor, count: count)
    }

    /// Returns the address of a restart point, which is row `restart * 16`.
    @inline(__always)
    package func restartPointer(_ restart: Int) -> UnsafeRawPointer {
        if restart == 0 { return rows }
        return rows + Int(UInt32(bigEndian: restarts.loadUnaligned(fromByteOffset: restart &* 4, as: UInt32.self)))
    }

    /// Returns the last restart point whose row is at or before `clustering`, or 0 if there is none.
    @inline(__always)
    func restart(notAfter clustering: UnsafeRawBufferPointer) -> Int {
        guard rowCount > BlockSegment.restartInterval else { return 0 }
        var low = 0
        var high: Int = BlockSegment.restartCount(rowCount) &- 1
        while low < high {
            let middle: Int = (low &+ high &+ 1) >> 1
            if ByteOrder.compare(BlockRow(at: restartPointer(middle)).suffix, clustering) <= 0 {
                low = middle
            } else {
                high = middle &- 1
            }
        }
        return low
    }

    /// The body of row `index`, which must exist.
    @inline(__always)
    func body(of index: Int) -> UnsafeRawBufferPointer {
        let restart: Int = index / BlockSegment.restartInterval
        var row = BlockRow(at: restartPointer(restart))
        for _ in 0..<(index &- restart &* BlockSegment.restartInterval) { row = BlockRow(at: row.next) }
        return row.body
    }

    /// Returns the last row at or before `clustering`, or nil if there is none.
    @inline(__always)
    func floor(_ clustering: UnsafeRawBufferPointer) -> (index: Int, body: UnsafeRawBufferPointer)? {
        guard let found = search(clustering) else { return nil }
        return (found.index, found.row.body)
    }

    /// The body of the row at exactly `clustering`; nil when there is none.
    @inline(__always)
    func exact(_ clustering: UnsafeRawBufferPointer) -> UnsafeRawBufferPointer? {
        guard let found = search(clustering), found.isExact else { return nil }
        return found.row.body
    }

    /// Returns the last row at or before `target`.
    ///
    /// Hot: once per block of a point read. It never reconstructs a full clustering key, because the shared prefix
    /// length determines the order. Suppose the previous row was smaller than the target and matched `matched` bytes of
    /// it. Then a row that shares fewer bytes is greater than the target, and a row that shares more is smaller.
    private func search(
        _ target: UnsafeRawBufferPointer
    ) -> (index: Int, row: BlockRow, isExact: Bool)? {
        guard rowCount > 0 else { return nil }
        let restart: Int = self.restart(notAfter: target)
        var index: Int = restart &* BlockSegment.restartInterval
        var best = BlockRow(at: restartPointer(restart))
        var (matched, order) = compareTail(best.suffix, target, from: 0)
        if order > 0 { return nil }
        if order == 0 { return (index, best, true) }
        let end: Int = min(rowCount, index &+ BlockSegment.restartInterval)
        while index &+ 1 < end {
            let row = BlockRow(at: best.next)
            if row.shared < matched { break }
            if row.shared == matched {
                (matched, order) = compareTail(row.suffix, target, from: matched)
                if order > 0 { break }
            }
            index &+= 1
            best = row
            if order == 0 { return (index, best, true) }
        }
        return (index, best, false)
    }

    /// Compares a suffix with the target from `start` onward. Returns the total number of matched target bytes and the
    /// comparison result.
    @inline(__always)
    private func compareTail(
        _ suffix: UnsafeRawBufferPointer, _ target: UnsafeRawBufferPointer, from start: Int
    ) -> (matched: Int, order: Int) {
        let rest: Int = target.count &- start
        let limit: Int = min(suffix.count, rest)
        guard limit > 0, let left = suffix.baseAddress, let right = target.baseAddress else {
            return (start, suffix.count &- rest)
        }
        let common: Int = commonPrefix(left, right + start, limit)
        if common == limit { return (start &+ common, suffix.count &- rest) }
        let a: UInt8 = left.load(fromByteOffset: common, as: UInt8.self)
        let b: UInt8 = right.load(fromByteOffset: start &+ common, as: UInt8.self)
        return (start &+ common, a < b ? -1 : 1)
    }

    /// Validates a segment that ends at `end`.
    static func isWellFormed(_ start: UnsafeRawPointer, end: UnsafeRawPointer) -> Bool {
        guard end - start >= 4 else { return false }
        let flags = SegmentFlags(rawValue: start.load(as: UInt8.self))
        let keyCount = Int(UInt16(bigEndian: start.loadUnaligned(fromByteOffset: 1, as: UInt16.self)))
        var cursor: UnsafeRawPointer = start + 3
        guard flags.isSubset(of: .all), end - cursor > keyCount else { return false }
        cursor += keyCount
        if flags.contains(.deletion) {
            guard end - cursor > Deletion.byteCount else { return false }
            cursor += Deletion.byteCount
        }
        if flags.contains(.staticRow) {
            guard let (count, next) = loadCheckedVint(cursor, end: end), end - next > count else { return false }
            cursor = next + count
        }
        guard let (rowCount, next) = loadCheckedVint(cursor, end: end), rowCount <= (end - next) / 3
        else { return false }
        cursor = next
        let restarts: UnsafeRawPointer = cursor
        if rowCount > restartInterval {
            guard end - cursor >= restartCount(rowCount) * 4 else { return false }
            cursor += restartCount(rowCount) * 4
        }
        return areWellFormed(rows: cursor, count: rowCount, restarts: restarts, end: end)
    }

    private static func areWellFormed(
        rows: UnsafeRawPointer, count: Int, restarts: UnsafeRawPointer, end: UnsafeRawPointer
    ) -> Bool {
        var cursor: UnsafeRawPointer = rows
        var previousCount = 0
        for index in 0..<count {
            guard let (shared, a) = loadCheckedVint(cursor, end: end), let (suffix, b) = loadCheckedVint(a, end: end),
                let (body, c) = loadCheckedVint(b, end: end), shared <= previousCount, suffix <= end - c,
                body <= end - c - suffix
            else { return false }
            if index % restartInterval == 0 {
                guard shared == 0 else { return false }
                if count > restartInterval {
                    let offset: Int = index / restartInterval * 4
                    let stored = Int(UInt32(bigEndian: restarts.loadUnaligned(fromByteOffset: offset, as: UInt32.self)))
                    guard stored == cursor - rows else { return false }
                }
            }
            previousCount = shared + suffix
            cursor = c + (suffix + body)
        }
        return cursor == end
    }
}

/// Returns the length of the common prefix, at most `limit`. Hot: once per row that a search visits.
@inline(__always)
func commonPrefix(_ left: UnsafeRawPointer, _ right: UnsafeRawPointer, _ limit: Int) -> Int {
    var offset = 0
    while offset &+ 8 <= limit {
        let a: UInt64 = left.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        let b: UInt64 = right.loadUnaligned(fromByteOffset: offset, as: UInt64.self)
        if a != b { return offset &+ UInt64(littleEndian: a ^ b).trailingZeroBitCount >> 3 }
        offset &+= 8
    }
    while offset < limit,
        left.load(fromByteOffset: offset, as: UInt8.self) == right.load(fromByteOffset: offset, as: UInt8.self)
    {
        offset &+= 1
    }
    return offset
}
