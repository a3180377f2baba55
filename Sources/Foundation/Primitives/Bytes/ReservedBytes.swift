/// Reserved space at the end of a `ByteWriter` that is filled without a capacity check for each write.
///
///     var reserved = writer.room(for: 12) ─▶ reserved.put(…) ─▶ reserved.put(…) ─▶ writer.take(reserved)
///
/// The caller must compute the size in advance and must not use the writer meanwhile. Integers are big-endian.
///
/// Hot: it is a single pointer that stays in a register, whereas a writer's three fields are reloaded after every
/// store.
public struct ReservedBytes {
    /// Where the next byte goes.
    public var place: UnsafeMutableRawPointer

    @inlinable
    @inline(__always)
    init(_ place: UnsafeMutableRawPointer) {
        self.place = place
    }

    @inlinable
    @inline(__always)
    public mutating func put<Integer: FixedWidthInteger & BitwiseCopyable>(_ value: Integer) {
        unsafe place.storeBytes(of: value.bigEndian, as: Integer.self)
        unsafe place += MemoryLayout<Integer>.size
    }

    @inlinable
    @inline(__always)
    public mutating func put(_ start: UnsafeRawPointer, count: Int) {
        unsafe place.copyMemory(from: start, byteCount: count)
        unsafe place += count
    }

    @inlinable
    @inline(__always)
    public mutating func put(_ bytes: UnsafeRawBufferPointer) {
        if bytes.count > 0, let start = bytes.baseAddress { put(start, count: bytes.count) }
    }
}

extension ByteWriter {
    @inlinable
    @inline(__always)
    public mutating func room(for byteCount: Int) -> ReservedBytes {
        if capacity &- used < byteCount { grow(byteCount) }
        return unsafe ReservedBytes(base + used)
    }

    /// Commits the bytes written to the reserved space.
    @inlinable
    @inline(__always)
    public mutating func take(_ room: ReservedBytes) {
        used = unsafe room.place - base
        require(used <= capacity, "no more is put than there was room for")
    }

    /// The bytes written so far, valid until the next change.
    @inlinable
    @inline(__always)
    public var unsafeBytes: UnsafeRawBufferPointer { unsafe UnsafeRawBufferPointer(start: base, count: used) }
}

extension RawSpan {
    /// The same bytes, valid as long as what the span borrows.
    @inlinable
    @inline(__always)
    public var unsafeBytes: UnsafeRawBufferPointer { withUnsafeBytes { $0 } }
}
