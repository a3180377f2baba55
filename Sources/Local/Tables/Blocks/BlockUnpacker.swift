internal import DataModel
internal import Primitives

/// Converts a packed block to the searchable in-memory format, in a single pass that validates every length.
///
///     segments ─┐
///     shapes   ─┤
///     lengths  ─┼─▶ segment · segment · … · tokens · offsets · count
///     times    ─┤
///     keys     ─┤
///     bodies   ─┘
///
/// Hot: once per block read from disk. `Benchmarks/Files` measures it.
struct BlockUnpacker {
    let traits: PackedBlock.Traits
    private let segmentCount: Int
    private var ordinals: UnsafeRawPointer
    private var segments: UnsafeRawPointer
    private let segmentsEnd: UnsafeRawPointer
    let shapes: UnsafeMutableBufferPointer<RowShape>
    private(set) var shapeCount = 0
    var lengths: UnsafeRawPointer
    let lengthsEnd: UnsafeRawPointer
    var times: UnsafeRawPointer
    let timesEnd: UnsafeRawPointer
    var keys: UnsafeRawPointer
    let keysEnd: UnsafeRawPointer
    var bodies: UnsafeRawPointer
    let end: UnsafeRawPointer
    /// The most recent timestamp and TTL, to which the next deltas apply.
    var time: Int64 = 0
    var ttl: UInt32 = 0
    var target: UnsafeMutableRawPointer
    /// The end of the segments in the output, which is also the start of the tokens.
    let limit: UnsafeMutableRawPointer

    /// Returns the block in new memory, which the caller must free, or nil if the packed block is malformed.
    static func unpack(_ packed: UnsafeRawBufferPointer) -> UnsafeMutableRawBufferPointer? {
        guard let start = packed.baseAddress else { return nil }
        let end: UnsafeRawPointer = start + packed.count
        var cursor: UnsafeRawPointer = start + 1
        guard packed.count > 1, let byteCount = readCheckedLength(&cursor, end),
            let segmentCount = readCheckedLength(&cursor, end),
            // No stored item expands more than 16 times, and each segment takes at least one byte.
            segmentCount > 0, segmentCount < packed.count, byteCount <= packed.count &* 17,
            byteCount <= BlockEnvelope.rawByteCountLimit,
            byteCount > segmentCount &* PackedBlock.entryByteCount &+ PackedBlock.countByteCount
        else { return nil }
        let memory = UnsafeMutableRawBufferPointer.allocate(byteCount: byteCount, alignment: 16)
        let traits = PackedBlock.Traits(rawValue: start.load(as: UInt8.self))
        let isValid: Bool = withUnsafeTemporaryAllocation(of: RowShape.self, capacity: RowShape.limit) { shapes in
            guard var unpacker = BlockUnpacker(traits, segmentCount, cursor, end, shapes, to: memory) else {
                return false
            }
            return unpacker.run(memory)
        }
        if isValid { return memory }
        memory.deallocate()
        return nil
    }

    private init?(
        _ traits: PackedBlock.Traits, _ segmentCount: Int, _ start: UnsafeRawPointer, _ end: UnsafeRawPointer,
        _ shapes: UnsafeMutableBufferPointer<RowShape>, to memory: UnsafeMutableRawBufferPointer
    ) {
        var cursor: UnsafeRawPointer = start
        guard traits.isSubset(of: .all), let target = memory.baseAddress,
            let segments = readCheckedLength(&cursor, end),
            let shapesByteCount = readCheckedLength(&cursor, end), let lengths = readCheckedLength(&cursor, end),
            let times = readCheckedLength(&cursor, end), let keys = readCheckedLength(&cursor, end)
        else { return nil }
        let ordinals: Int = traits.contains(.explicitTokens) ? segmentCount &* 8 : 0
        var remainingByteCount: Int = end - cursor
        for count in [ordinals, segments, shapesByteCount, lengths, times, keys] {
            guard count <= remainingByteCount else { return nil }
            remainingByteCount -= count
        }
        self.traits = traits
        self.segmentCount = segmentCount
        self.ordinals = cursor
        self.segments = cursor + ordinals
        self.segmentsEnd = self.segments + segments
        self.lengths = segmentsEnd + shapesByteCount
        self.lengthsEnd = self.lengths + lengths
        self.times = lengthsEnd
        self.timesEnd = lengthsEnd + times
        self.keys = timesEnd
        self.keysEnd = timesEnd + keys
        self.bodies = keysEnd
        self.end = end
        self.target = target
        self.limit = target + (memory.count - PackedBlock.countByteCount - segmentCount * PackedBlock.entryByteCount)
        self.shapes = shapes
        cursor = segmentsEnd
        while cursor < self.lengths {
            guard shapeCount < RowShape.limit, let shape = RowShape(&cursor, self.lengths) else { return nil }
            shapes.initializeElement(at: shapeCount, to: shape)
            shapeCount += 1
        }
    }

    /// Returns false if the block is malformed.
    private mutating func run(_ memory: UnsafeMutableRawBufferPointer) -> Bool {
        guard let start = memory.baseAddress else { return false }
        let offsets: UnsafeMutableRawPointer = limit + segmentCount &* 8
        var keyCount = -1
        var previous: UInt64 = 0
        for index in 0..<segmentCount {
            let offset = UInt32(truncatingIfNeeded: target - start)
            guard let ordinal = unpackSegment(&keyCount), ordinal >= previous else { return false }
            previous = ordinal
            (limit + index &* 8).storeBytes(of: ordinal.bigEndian, as: UInt64.self)
            (offsets + index &* 4).storeBytes(of: offset.bigEndian, as: UInt32.self)
        }
        (offsets + segmentCount &* 4)
            .storeBytes(of: UInt32(truncatingIfNeeded: segmentCount).bigEndian, as: UInt32.self)
        return target == limit && segments == segmentsEnd && lengths == lengthsEnd && times == timesEnd
            && keys == keysEnd && bodies == end
    }

    /// Returns the ordinal of the segment's token, or nil if the block is malformed.
    ///
    /// - Parameter keyCount: the length of the previous key.
    @inline(__always)
    private mutating func unpackSegment(_ keyCount: inout Int) -> UInt64? {
        guard segments < segmentsEnd else { return nil }
        let head: UInt8 = segments.load(as: UInt8.self)
        segments += 1
        if head & PackedBlock.sameKeyLengthFlag == 0 {
            guard let count = readCheckedLength(&segments, segmentsEnd), count <= UInt16.max else { return nil }
            keyCount = count
        }
        var rowCount = 1
        if head & PackedBlock.hasOneRow == 0 {
            // Each row has at least two lengths.
            guard let count = readCheckedLength(&segments, segmentsEnd), count <= (lengthsEnd - lengths) / 2 else {
                return nil
            }
            rowCount = count
        }
        let flags = SegmentFlags(rawValue: head & 0x3F)
        var staticCount = 0
        if flags.contains(.staticRow) {
            guard let count = readCheckedLength(&segments, segmentsEnd), count <= end - bodies else { return nil }
            staticCount = count
        }
        guard keyCount >= 0, keyCount <= keysEnd - keys else { return nil }
        let headByteCount: Int = PackedBlock.expandedHeadByteCount(
            flags, keyCount: keyCount, staticCount: staticCount, rowCount: rowCount)
        guard headByteCount <= limit - target else { return nil }
        let ordinal: UInt64 = readOrdinal(UnsafeRawBufferPointer(start: keys, count: keyCount))
        target.storeBytes(of: flags.rawValue, as: UInt8.self)
        (target + 1).storeBytes(of: UInt16(truncatingIfNeeded: keyCount).bigEndian, as: UInt16.self)
        target += 3
        copy(keyCount, from: keys)
        keys += keyCount
        if flags.contains(.deletion) || flags.contains(.staticRow) {
            guard unpackHead(flags, staticCount) else { return nil }
        }
        storeLength(rowCount, &target)
        return unpackRows(rowCount) ? ordinal : nil
    }

    @inline(__always)
    private mutating func readOrdinal(_ key: UnsafeRawBufferPointer) -> UInt64 {
        if traits.contains(.explicitTokens) {
            defer { ordinals += 8 }
            return UInt64(bigEndian: ordinals.loadUnaligned(as: UInt64.self))
        }
        return Token(ofKey: unsafe RawSpan(_unsafeBytes: key)).ordinal
    }

    /// Unpacks a segment's partition deletion and static row. The caller has checked the output space.
    @inline(never)
    private mutating func unpackHead(_ flags: SegmentFlags, _ staticCount: Int) -> Bool {
        if flags.contains(.deletion) {
            guard end - bodies >= Deletion.byteCount else { return false }
            copy(Deletion.byteCount, from: bodies)
            bodies += Deletion.byteCount
        }
        if flags.contains(.staticRow) {
            guard end - bodies >= staticCount else { return false }
            storeLength(staticCount, &target)
            copy(staticCount, from: bodies)
            bodies += staticCount
        }
        return true
    }

    /// Copies bytes whose source and target bounds the caller has checked. Short runs use an inline 16-byte copy, and
    /// the excess bytes are overwritten later.
    @inline(__always)
    mutating func copy(_ count: Int, from source: UnsafeRawPointer) {
        if count <= 16, end - source >= 16, limit - target >= 16 {
            let low: UInt64 = source.loadUnaligned(as: UInt64.self)
            let high: UInt64 = source.loadUnaligned(fromByteOffset: 8, as: UInt64.self)
            target.storeBytes(of: low, as: UInt64.self)
            (target + 8).storeBytes(of: high, as: UInt64.self)
        } else {
            target.copyMemory(from: source, byteCount: count)
        }
        target += count
    }
}

/// Writes a length. The caller has checked the output space.
@inline(__always)
func storeLength(_ value: Int, _ cursor: inout UnsafeMutableRawPointer) {
    if value < 0x80 {
        cursor.storeBytes(of: UInt8(truncatingIfNeeded: value), as: UInt8.self)
        cursor += 1
    } else {
        storeLongLength(value, &cursor)
    }
}

@inline(never)
private func storeLongLength(_ value: Int, _ cursor: inout UnsafeMutableRawPointer) {
    let extra: Int = vintByteCount(value) - 1
    var first: UInt8 = 0xFF
    if extra < 8 {
        first = UInt8(truncatingIfNeeded: 0xFF00 >> extra) | UInt8(truncatingIfNeeded: value >> (extra * 8))
    }
    cursor.storeBytes(of: first, as: UInt8.self)
    for index in 0..<extra {
        (cursor + index + 1)
            .storeBytes(of: UInt8(truncatingIfNeeded: value >> ((extra - 1 - index) * 8)), as: UInt8.self)
    }
    cursor += extra + 1
}
