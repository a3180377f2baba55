/// Scans the EXECUTE requests queued after the current one, so that the memory they need can be prefetched into the CPU
/// cache.
///
/// It validates nothing. It skips what it does not understand, and a request that it finds may be rejected later.
///
/// Hot: once per request on a connection that pipelines many requests.
public struct RequestLookahead {
    public struct Execution {
        /// The 16-byte statement ID.
        public let statementID: UnsafeRawBufferPointer
        @usableFromInline let values: UnsafeRawBufferPointer

        @inlinable
        init(statementID: UnsafeRawBufferPointer, values: UnsafeRawBufferPointer) {
            self.statementID = statementID
            self.values = values
        }

        /// Returns the bytes of a bound value, or nil if it is null, unset or truncated.
        @inlinable
        public func value(_ index: Int) -> UnsafeRawBufferPointer? {
            var (offset, remainingCount): (Int, Int) = (0, index)
            while offset <= values.count &- 4, let start = values.baseAddress {
                let length = Int(Int32(bigEndian: unsafe start.loadUnaligned(fromByteOffset: offset, as: Int32.self)))
                offset &+= 4
                if remainingCount == 0 {
                    guard length >= 0, length <= values.count &- offset else { return nil }
                    return unsafe UnsafeRawBufferPointer(start: start + offset, count: length)
                }
                (offset, remainingCount) = (offset &+ max(0, length), remainingCount &- 1)
            }
            return nil
        }
    }

    @usableFromInline let envelopes: UnsafeRawBufferPointer
    @usableFromInline let hasResultMetadataID: Bool
    @usableFromInline let flagsByteCount: Int
    /// The offset of the next envelope to inspect.
    public var offset = 0

    /// - Parameter envelopes: consecutive envelopes. The last one may be incomplete.
    @inlinable
    public init(_ envelopes: UnsafeRawBufferPointer, version: ProtocolVersion) {
        self.envelopes = envelopes
        self.hasResultMetadataID = version.hasResultMetadataID
        self.flagsByteCount = version.hasWideQueryFlags ? 4 : 1
    }

    /// The next EXECUTE with values; nil at the end.
    @inlinable
    public mutating func next() -> Execution? {
        while envelopes.count &- offset >= FrameHeader.byteCount, let start = envelopes.baseAddress {
            let header: UnsafeRawPointer = unsafe start + offset
            let length = Int(UInt32(bigEndian: unsafe header.loadUnaligned(fromByteOffset: 5, as: UInt32.self)))
            guard length <= envelopes.count &- offset &- FrameHeader.byteCount else { break }
            offset &+= FrameHeader.byteCount &+ length
            guard unsafe header.load(fromByteOffset: 1, as: UInt8.self) == 0,
                unsafe header.load(fromByteOffset: 4, as: UInt8.self) == Opcode.execute.rawValue
            else { continue }
            if let found = execution(unsafe header + FrameHeader.byteCount, length) { return found }
        }
        passOverAll()
        return nil
    }

    @inlinable
    public mutating func passOverAll() {
        offset = envelopes.count
    }

    /// Finds the statement ID and the bound values in an EXECUTE body (v5 specification, 4.1.6). Between them are the
    /// result metadata ID (v5), the consistency level, the flags and the value count.
    @inlinable
    @inline(__always)
    func execution(_ body: UnsafeRawPointer, _ length: Int) -> Execution? {
        guard length >= 20, UInt16(bigEndian: unsafe body.loadUnaligned(as: UInt16.self)) == 16 else { return nil }
        var valuesOffset = 18
        if hasResultMetadataID {
            valuesOffset &+=
                2 &+ Int(UInt16(bigEndian: unsafe body.loadUnaligned(fromByteOffset: valuesOffset, as: UInt16.self)))
        }
        valuesOffset &+= 2 &+ flagsByteCount &+ 2
        // The flag for values (0x01) must be set, and the flag for named values (0x40) must not.
        guard valuesOffset <= length, unsafe body.load(fromByteOffset: valuesOffset &- 3, as: UInt8.self) & 0x41 == 0x01
        else {
            return nil
        }
        return unsafe Execution(
            statementID: UnsafeRawBufferPointer(start: body + 2, count: 16),
            values: UnsafeRawBufferPointer(start: body + valuesOffset, count: length &- valuesOffset))
    }
}
