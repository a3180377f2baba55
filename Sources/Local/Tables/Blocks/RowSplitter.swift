internal import DataModel
internal import Primitives

/// Splits rows into the streams of a packed block, so that similar fields are stored together.
///
///     row ─▶ flags and columns ─▶ shapes, shared by all rows with the same layout
///          ▶ value lengths ─▶ lengths
///          ▶ timestamps, TTLs and expiration times ─▶ times, each as a delta from the expected value
///          ▶ values ─▶ bodies
///
/// Hot: once per row that is flushed or compacted. It does not allocate once its buffers have grown.
struct RowSplitter: ~Copyable {
    var lengths = ByteWriter(capacity: 1_024)
    var bodies = ByteWriter(capacity: 16_384)
    private(set) var times = ByteWriter(capacity: 1_024)
    /// The block's encoded shapes, concatenated.
    private(set) var shapes = ByteWriter(capacity: 256)
    /// The start offset of each shape, followed by the end of the last one.
    private var shapeEnds: [Int] = [0]
    /// The 1-based number of the most recently used shape.
    private var lastShape = 0
    /// The shape of the current row.
    private var shape = ByteWriter(capacity: 64)
    /// The flags and shape number of header-only rows. The shape number is 0 until the first such row.
    private var headerOnly: (flags: UInt8, shape: Int) = (0, 0)
    private var lastTime: Int64 = 0
    private var lastTTL: UInt32 = 0

    /// Adds a row encoded by `RowWriter`.
    mutating func add(_ row: UnsafeRawBufferPointer) {
        if row.count == PackedBlock.rowHeadByteCount, headerOnly.shape > 0, row[0] == headerOnly.flags {
            lengths.write(UInt8(truncatingIfNeeded: headerOnly.shape))
            return writeTime(Int64(bigEndian: row.loadUnaligned(fromByteOffset: 1, as: Int64.self)))
        }
        let (lengthCount, timeCount, bodyCount): (Int, Int, Int) = (lengths.count, times.count, bodies.count)
        let (time, ttl): (Int64, UInt32) = (lastTime, lastTTL)
        // A placeholder for the shape number, which is known only after the split.
        lengths.write(UInt8(0))
        if split(row), let number = shapeNumber() {
            lengths.overwrite(UInt8(truncatingIfNeeded: number), at: lengthCount)
            if row.count == PackedBlock.rowHeadByteCount { headerOnly = (row[0], number) }
            return
        }
        lengths.truncate(to: lengthCount + 1)
        times.truncate(to: timeCount)
        bodies.truncate(to: bodyCount)
        (lastTime, lastTTL) = (time, ttl)
        addUnsplitRow(row)
    }

    /// Adds a row without a shape. Only its timestamp is stored separately.
    private mutating func addUnsplitRow(_ row: UnsafeRawBufferPointer) {
        guard let start = row.baseAddress, row.count >= PackedBlock.rowHeadByteCount else {
            require(false, "a row has its head")
            return
        }
        lengths.writeLength(row.count &- PackedBlock.rowHeadByteCount)
        writeTime(Int64(bigEndian: start.loadUnaligned(fromByteOffset: 1, as: Int64.self)))
        bodies.write(start.load(as: UInt8.self))
        bodies.write(UnsafeRawBufferPointer(rebasing: row[PackedBlock.rowHeadByteCount...]))
    }

    private mutating func writeTime(_ time: Int64) {
        times.writeVint(time &- lastTime)
        lastTime = time
    }

    /// Returns false if the row is not plain. The caller must then roll back the partial output.
    private mutating func split(_ row: UnsafeRawBufferPointer) -> Bool {
        guard let start = row.baseAddress, row.count >= PackedBlock.rowHeadByteCount else { return false }
        let end: UnsafeRawPointer = start + row.count
        let flags: UInt8 = start.load(as: UInt8.self)
        guard flags & ~RowShape.rowFlags == 0 else { return false }
        let time = Int64(bigEndian: start.loadUnaligned(fromByteOffset: 1, as: Int64.self))
        var cursor: UnsafeRawPointer = start + PackedBlock.rowHeadByteCount
        writeTime(time)
        shape.removeAll()
        shape.write(flags)
        if flags & RowShape.markerExpires != 0 {
            guard end - cursor >= RowShape.expiryByteCount else { return false }
            splitTimes(RowShape.expiring, time, &cursor)
        }
        while cursor < end {
            guard end - cursor >= RowShape.cellByteCount else { return false }
            let cell: UInt8 = cursor.load(fromByteOffset: 2, as: UInt8.self)
            guard cell & ~RowShape.cellFlags == 0 else { return false }
            shape.write(UnsafeRawBufferPointer(start: cursor, count: RowShape.cellByteCount))
            cursor += RowShape.cellByteCount
            if cell != 0 {
                guard end - cursor >= RowSplitter.timesByteCount(cell) else { return false }
                splitTimes(cell, time, &cursor)
            }
            if cell & RowShape.tombstone == 0 {
                // A length that is not minimally encoded would not round-trip.
                let before: UnsafeRawPointer = cursor
                guard let count = readCheckedLength(&cursor, end), cursor - before == vintByteCount(count),
                    count <= end - cursor
                else { return false }
                lengths.writeLength(count)
                bodies.write(UnsafeRawBufferPointer(start: cursor, count: count))
                cursor += count
            }
        }
        return true
    }

    private static func timesByteCount(_ cell: UInt8) -> Int {
        (cell & RowShape.ownTimestamp != 0 ? 8 : 0) + (cell & RowShape.expiring != 0 ? 4 : 0)
            + (cell & RowShape.deletedOrExpiring != 0 ? 8 : 0)
    }

    /// Splits off the timestamp, TTL and expiration time of a cell. The caller has checked the input bounds.
    private mutating func splitTimes(_ cell: UInt8, _ rowTime: Int64, _ cursor: inout UnsafeRawPointer) {
        var time: Int64 = rowTime
        var ttl: UInt32 = 0
        if cell & RowShape.ownTimestamp != 0 {
            time = Int64(bigEndian: cursor.loadUnaligned(as: Int64.self))
            times.writeVint(time &- rowTime)
            cursor += 8
        }
        if cell & RowShape.expiring != 0 {
            ttl = UInt32(bigEndian: cursor.loadUnaligned(as: UInt32.self))
            times.writeVint(Int64(ttl) &- Int64(lastTTL))
            lastTTL = ttl
            cursor += 4
        }
        if cell & RowShape.deletedOrExpiring != 0 {
            let seconds = Int64(bigEndian: cursor.loadUnaligned(as: Int64.self))
            times.writeVint(seconds &- PackedBlock.expectedSeconds(timestamp: time, ttl: ttl))
            cursor += 8
        }
    }

    /// Returns the number of the row's shape, adding the shape if it is new. Returns nil if there are too many shapes.
    private mutating func shapeNumber() -> Int? {
        if lastShape > 0, isShape(lastShape) { return lastShape }
        for number in 1..<shapeEnds.count where isShape(number) {
            lastShape = number
            return number
        }
        guard shapeEnds.count <= RowShape.limit else { return nil }
        shapes.writeLength(shape.count)
        shape.withUnsafeBytes { shapes.write($0) }
        shapeEnds.append(shapes.count)
        lastShape = shapeEnds.count - 1
        return lastShape
    }

    private func isShape(_ number: Int) -> Bool {
        let start: Int = shapeEnds[number] - shape.count
        guard start - vintByteCount(shape.count) == shapeEnds[number - 1] else { return false }  // the lengths differ
        return shapes.withUnsafeBytes { shapes in
            shape.withUnsafeBytes { shape in
                guard let known = shapes.baseAddress, let candidate = shape.baseAddress else { return false }
                return commonPrefix(known + start, candidate, shape.count) == shape.count
            }
        }
    }

    mutating func removeAll() {
        lengths.removeAll()
        times.removeAll()
        // Shrink the buffers, so that one huge row does not pin memory for the rest of the SSTable.
        bodies.removeAll(keepingAtMost: 1 << 20)
        shapes.removeAll(keepingAtMost: 1 << 16)
        shapeEnds.removeAll(keepingCapacity: true)
        shapeEnds.append(0)
        lastShape = 0
        headerOnly = (0, 0)
        lastTime = 0
        lastTTL = 0
    }
}
