internal import DataModel
internal import Primitives

/// Row unpacking.
extension BlockUnpacker {
    /// Returns false if the block is malformed. The caller has checked that there is space for the restart table.
    @inline(__always)
    mutating func unpackRows(_ rowCount: Int) -> Bool {
        let restarts: UnsafeMutableRawPointer = target
        if rowCount > BlockSegment.restartInterval { target += BlockSegment.restartCount(rowCount) &* 4 }
        let start: UnsafeMutableRawPointer = target
        var previousCount = 0
        for index in 0..<rowCount {
            var shared = 0
            if index % BlockSegment.restartInterval != 0 {
                guard let count = readCheckedLength(&lengths, lengthsEnd), count <= previousCount else { return false }
                shared = count
            } else if rowCount > BlockSegment.restartInterval {
                (restarts + index / BlockSegment.restartInterval &* 4)
                    .storeBytes(of: UInt32(truncatingIfNeeded: target - start).bigEndian, as: UInt32.self)
            }
            guard let suffixCount = readCheckedLength(&lengths, lengthsEnd), suffixCount <= keysEnd - keys,
                unpackRow(shared, suffixCount)
            else { return false }
            previousCount = shared &+ suffixCount
        }
        return true
    }

    @inline(__always)
    private mutating func unpackRow(_ shared: Int, _ suffixCount: Int) -> Bool {
        guard traits.contains(.rows) else {
            guard let count = readCheckedLength(&lengths, lengthsEnd), count <= end - bodies,
                beginRow(shared, suffixCount, bodyCount: count)
            else { return false }
            copy(count, from: bodies)
            bodies += count
            return true
        }
        guard lengths < lengthsEnd else { return false }
        let shapeNumber = Int(lengths.load(as: UInt8.self))
        lengths += 1
        guard shapeNumber <= shapeCount else { return false }
        if shapeNumber == 0 { return unpackUnsplitRow(shared, suffixCount) }
        let shape: RowShape = shapes[shapeNumber &- 1]
        var cursor: UnsafeRawPointer = lengths
        var (lengthsByteCount, valuesByteCount): (Int, Int) = (0, 0)
        for _ in 0..<shape.valueCount {
            guard let count = readCheckedLength(&cursor, lengthsEnd) else { return false }
            lengthsByteCount &+= vintByteCount(count)
            valuesByteCount &+= count
            guard valuesByteCount <= end - bodies else { return false }
        }
        let bodyCount: Int = shape.fixedByteCount &+ lengthsByteCount &+ valuesByteCount
        guard beginRow(shared, suffixCount, bodyCount: bodyCount), let delta = readTimeDelta() else { return false }
        time &+= delta
        target.storeBytes(of: shape.flags, as: UInt8.self)
        (target + 1).storeBytes(of: time.bigEndian, as: Int64.self)
        target += PackedBlock.rowHeadByteCount
        if shape.hasExpiry, !unpackTimes(RowShape.expiring) { return false }
        return unpackCells(shape)
    }

    /// Writes a row's lengths and clustering suffix. Returns false if the entire row, including its body, does not fit.
    @inline(__always)
    private mutating func beginRow(_ shared: Int, _ suffixCount: Int, bodyCount: Int) -> Bool {
        var headCount = 3
        if shared | suffixCount | bodyCount >= 0x80 {
            headCount = vintByteCount(shared) &+ vintByteCount(suffixCount) &+ vintByteCount(bodyCount)
        }
        guard headCount &+ suffixCount &+ bodyCount <= limit - target else { return false }
        storeLength(shared, &target)
        storeLength(suffixCount, &target)
        storeLength(bodyCount, &target)
        copy(suffixCount, from: keys)
        keys += suffixCount
        return true
    }

    /// Unpacks a row without a shape, for which only the timestamp is stored separately.
    @inline(never)
    private mutating func unpackUnsplitRow(_ shared: Int, _ suffixCount: Int) -> Bool {
        guard let count = readCheckedLength(&lengths, lengthsEnd), count < end - bodies, let delta = readTimeDelta(),
            beginRow(shared, suffixCount, bodyCount: count &+ PackedBlock.rowHeadByteCount)
        else { return false }
        time &+= delta
        target.copyMemory(from: bodies, byteCount: 1)
        (target + 1).storeBytes(of: time.bigEndian, as: Int64.self)
        bodies += 1
        target += PackedBlock.rowHeadByteCount
        copy(count, from: bodies)
        bodies += count
        return true
    }

    /// Unpacks the cells of a row. The caller has checked the output space and that the lengths and values are present.
    ///
    /// Hot: dominates the unpacking time. It works on local copies of the pointers, so that they stay in registers.
    @inline(__always)
    private mutating func unpackCells(_ shape: RowShape) -> Bool {
        var (cell, lengths, bodies): (UnsafeRawPointer, UnsafeRawPointer, UnsafeRawPointer) =
            (shape.cells, self.lengths, self.bodies)
        var target: UnsafeMutableRawPointer = self.target
        // Up to these addresses, a fixed 16-byte copy is safe for any length. Excess bytes are overwritten later.
        let (lastSource, lastTarget): (UnsafeRawPointer, UnsafeMutableRawPointer) = (end - 16, limit - 16)
        for _ in 0..<shape.cellCount {
            let flags: UInt8 = cell.load(fromByteOffset: 2, as: UInt8.self)
            target.storeBytes(of: cell.loadUnaligned(as: UInt16.self), as: UInt16.self)
            target.storeBytes(of: flags, toByteOffset: 2, as: UInt8.self)
            cell += RowShape.cellByteCount
            target += RowShape.cellByteCount
            if flags != 0 {
                self.target = target
                guard unpackTimes(flags) else { return false }
                target = self.target
                if flags & RowShape.tombstone != 0 { continue }
            }
            let count: Int = loadVint(&lengths)
            storeLength(count, &target)
            if count <= 16, bodies <= lastSource, target <= lastTarget {
                let low: UInt64 = bodies.loadUnaligned(as: UInt64.self)
                let high: UInt64 = bodies.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
                target.storeBytes(of: low, as: UInt64.self)
                target.storeBytes(of: high, toByteOffset: 8, as: UInt64.self)
            } else {
                target.copyMemory(from: bodies, byteCount: count)
            }
            target += count
            bodies += count
        }
        (self.lengths, self.bodies, self.target) = (lengths, bodies, target)
        return true
    }

    /// Unpacks the timestamp, TTL and expiration time of a cell or row marker. The caller has checked the output space.
    @inline(never)
    private mutating func unpackTimes(_ cell: UInt8) -> Bool {
        var cellTimestamp: Int64 = time
        var cellTTL: UInt32 = 0
        if cell & RowShape.ownTimestamp != 0 {
            guard let delta = readTimeDelta() else { return false }
            cellTimestamp &+= delta
            target.storeBytes(of: cellTimestamp.bigEndian, as: Int64.self)
            target += 8
        }
        if cell & RowShape.expiring != 0 {
            guard let delta = readTimeDelta() else { return false }
            ttl = UInt32(truncatingIfNeeded: Int64(ttl) &+ delta)
            cellTTL = ttl
            target.storeBytes(of: cellTTL.bigEndian, as: UInt32.self)
            target += 4
        }
        if cell & RowShape.deletedOrExpiring != 0 {
            guard let delta = readTimeDelta() else { return false }
            let seconds: Int64 = PackedBlock.expectedSeconds(timestamp: cellTimestamp, ttl: cellTTL) &+ delta
            target.storeBytes(of: seconds.bigEndian, as: Int64.self)
            target += 8
        }
        return true
    }

    /// Reads the next time delta. Returns nil if the stream is exhausted or truncated.
    @inline(__always)
    private mutating func readTimeDelta() -> Int64? {
        guard times < timesEnd else { return nil }
        let extra: Int = (~times.load(as: UInt8.self)).leadingZeroBitCount
        guard timesEnd - times > extra else { return nil }
        var value: UInt64 = 0
        if extra < 8, end - times >= 8 {
            let bits = UInt64(bigEndian: times.loadUnaligned(as: UInt64.self))
            value = bits >> UInt64(56 &- 8 &* extra) & (1 << UInt64(7 &* (extra &+ 1)) &- 1)
        } else {
            value = extra >= 7 ? 0 : UInt64(times.load(as: UInt8.self) & (0xFF >> UInt8(extra &+ 1)))
            for index in 0..<extra {
                value = value << 8 | UInt64(times.load(fromByteOffset: index &+ 1, as: UInt8.self))
            }
        }
        times += extra &+ 1
        return Int64(bitPattern: value >> 1) ^ -Int64(bitPattern: value & 1)
    }
}
