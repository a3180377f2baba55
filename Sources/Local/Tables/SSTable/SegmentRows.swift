internal import DataModel
internal import Primitives

/// Iterates over the rows of one segment in either direction, expanding their prefix-compressed clustering keys.
///
/// Hot: once per scanned row. It does not allocate once warm. Its pointers are valid until it moves, and only while the
/// segment's block is alive.
package struct SegmentRows: ~Copyable {
    private var segment: BlockSegment?
    /// The index of the next row. Used only when iterating forward.
    private var nextIndex = 0
    private var nextPointer = UnsafeRawPointer(bitPattern: 1)
    /// Forward: the current clustering key. Backward: the concatenated keys of the current sixteen rows.
    private var bytes = ByteWriter(capacity: 64)
    package internal(set) var body = UnsafeRawBufferPointer(start: nil, count: 0)
    private var currentStart = 0
    private var currentEnd = 0
    // Backward iteration: the rows between two restart points.
    private var restart = 0
    private var ends: [Int] = []
    private var bodies: [UnsafeRawBufferPointer] = []
    private var backwardIndex = 0

    package init() {}

    package var clustering: UnsafeRawBufferPointer {
        bytes.withUnsafeBytes { UnsafeRawBufferPointer(rebasing: $0[currentStart..<currentEnd]) }
    }

    // MARK: Forward

    /// Positions the iterator before the first row.
    package mutating func begin(_ segment: BlockSegment) {
        begin(segment, restart: 0)
    }

    private mutating func begin(_ segment: BlockSegment, restart: Int) {
        self.segment = segment
        nextIndex = restart &* BlockSegment.restartInterval
        nextPointer = segment.restartPointer(restart)
        bytes.removeAll(keepingAtMost: 4_096)
        currentStart = 0
        currentEnd = 0
    }

    /// Advances to the next row. Returns false at the end.
    @inline(__always)
    package mutating func next() -> Bool {
        guard let segment, nextIndex < segment.rowCount, let pointer = nextPointer else { return false }
        let row = BlockRow(at: pointer)
        bytes.truncate(to: min(row.shared, bytes.count))
        // Adjacent keys usually differ only in their last byte.
        if row.suffix.count == 1 { bytes.write(row.suffix[0]) } else { bytes.write(row.suffix) }
        currentEnd = bytes.count
        body = row.body
        nextPointer = row.next
        nextIndex &+= 1
        return true
    }

    /// Adds the following rows to a batch whose last row is the current one, while it accepts them. It handles only
    /// short clustering keys, which it copies with one fixed-size store.
    mutating func addFollowing(to batch: RowBatch) {
        typealias Key = SIMD32<UInt8>
        guard let rowCount = segment?.rowCount, var pointer = nextPointer, let last = batch.rows.last?.clustering,
            var key = last.baseAddress, last.count <= Key.scalarCount
        else { return }
        let keySpace: UnsafeMutableRawBufferPointer = batch.freeKeySpace
        guard let start = keySpace.baseAddress else { return }
        let (first, now): (UnsafeMutablePointer<RowBatch.Row>, Int64) = (unsafe batch.storage + batch.count, batch.now)
        let maximumRowCount: Int = min(
            rowCount &- nextIndex, batch.limit &- batch.count, keySpace.count / Key.scalarCount)
        var (count, destination): (Int, UnsafeMutableRawPointer) = (0, start)
        while count < maximumRowCount {
            let row = BlockRow(at: pointer)
            let byteCount: Int = row.shared &+ row.suffix.count
            guard byteCount <= Key.scalarCount, RowBatch.admits(row.body, at: now) else { break }
            unsafe destination.storeBytes(of: key.loadUnaligned(as: Key.self), as: Key.self)
            if row.suffix.count == 1 {
                unsafe destination.storeBytes(of: row.suffix[0], toByteOffset: row.shared, as: UInt8.self)
            } else {
                unsafe (destination + row.shared).copyMemory(
                    from: row.suffix.baseAddress.unsafelyUnwrapped, byteCount: row.suffix.count)
            }
            unsafe first[count] = RowBatch.Row(
                clustering: UnsafeRawBufferPointer(start: destination, count: byteCount), body: row.body)
            (key, pointer, count) = (UnsafeRawPointer(destination), row.next, count &+ 1)
            unsafe destination += Key.scalarCount
        }
        batch.count &+= count
        batch.keyByteCount &+= count &* Key.scalarCount
        bytes.removeAll()
        bytes.write(unsafe first[count &- 1].clustering)
        (currentEnd, body, nextPointer, nextIndex) = (
            bytes.count, unsafe first[count &- 1].body, pointer, nextIndex &+ count
        )
    }

    /// Moves to the first row at or after `target`. Returns false if there is none.
    package mutating func seek(_ segment: BlockSegment, _ target: [UInt8]) -> Bool {
        if target.isEmpty {
            begin(segment)
            return next()
        }
        begin(segment, restart: target.withUnsafeBytes { segment.restart(notAfter: $0) })
        while next() {
            let current: UnsafeRawBufferPointer = clustering
            if target.withUnsafeBytes({ ByteOrder.compare(current, $0) }) >= 0 { return true }
        }
        return false
    }

    /// Moves to the last row at or before `target`. If there is none, moves before the first row and returns false.
    mutating func seek(_ segment: BlockSegment, floorOf target: [UInt8]) -> Bool {
        let found: Int? = target.withUnsafeBytes { segment.floor($0)?.index }
        guard let found else {
            begin(segment)
            return false
        }
        begin(segment, restart: found / BlockSegment.restartInterval)
        while nextIndex <= found, next() {}
        return true
    }

    // MARK: Backward

    /// Positions the iterator after the last row that precedes `target`.
    package mutating func beginBackwards(_ segment: BlockSegment, before target: [UInt8]) {
        self.segment = segment
        guard segment.rowCount > 0 else {
            backwardIndex = 0
            restart = 0
            return
        }
        decodeRestartInterval(target.withUnsafeBytes { segment.restart(notAfter: $0) })
        while backwardIndex > 0 {
            select(backwardIndex &- 1)
            let current: UnsafeRawBufferPointer = clustering
            if target.withUnsafeBytes({ ByteOrder.compare(current, $0) }) < 0 { return }
            backwardIndex &-= 1
        }
    }

    /// Positions the iterator after the last row.
    mutating func beginBackwards(_ segment: BlockSegment) {
        self.segment = segment
        guard segment.rowCount > 0 else {
            backwardIndex = 0
            restart = 0
            return
        }
        decodeRestartInterval(BlockSegment.restartCount(segment.rowCount) &- 1)
    }

    /// Moves to the previous row. Returns false at the start.
    package mutating func previous() -> Bool {
        if backwardIndex == 0 {
            guard restart > 0 else { return false }
            decodeRestartInterval(restart &- 1)
        }
        guard backwardIndex > 0 else { return false }
        backwardIndex &-= 1
        select(backwardIndex)
        return true
    }

    private mutating func select(_ index: Int) {
        currentStart = index == 0 ? 0 : ends[index &- 1]
        currentEnd = ends[index]
        body = bodies[index]
    }

    /// Decodes the rows of one restart interval and positions the iterator after them.
    private mutating func decodeRestartInterval(_ restart: Int) {
        self.restart = restart
        bytes.removeAll(keepingAtMost: 64 * 1_024)
        ends.removeAll(keepingCapacity: true)
        bodies.removeAll(keepingCapacity: true)
        backwardIndex = 0
        guard let segment else { return }
        let first: Int = restart &* BlockSegment.restartInterval
        let count: Int = min(BlockSegment.restartInterval, segment.rowCount &- first)
        var pointer: UnsafeRawPointer = segment.restartPointer(restart)
        var previousStart = 0
        for _ in 0..<count {
            let row = BlockRow(at: pointer)
            let start: Int = bytes.count
            bytes.reserve(row.shared &+ row.suffix.count)
            if row.shared > 0 {
                let shared = UnsafeRawBufferPointer(
                    rebasing: bytes.withUnsafeBytes { $0 }[previousStart..<(previousStart &+ row.shared)])
                bytes.write(shared)
            }
            bytes.write(row.suffix)
            previousStart = start
            ends.append(bytes.count)
            bodies.append(row.body)
            pointer = row.next
        }
        backwardIndex = count
    }
}
