/// Iterates over the bound values in a request body, one `WireValue` at a time.
///
/// Hot: used for every bound value. It holds only integers, so the body is passed to every call. Each call checks its
/// bounds again, so a wrong body ends the iteration instead of causing an out-of-bounds read.
public struct ValueCursor: Sendable {
    @usableFromInline var position: Int
    @usableFromInline var left: Int
    @usableFromInline var lastName: WireValue = .null
    public let hasNames: Bool

    @inlinable
    public init(offset: Int, count: Int, hasNames: Bool) {
        self.position = offset
        self.left = count
        self.hasNames = hasNames
    }

    /// The offset of the next value.
    @inlinable public var offset: Int { position }
    @inlinable public var remaining: Int { left }
    /// The name of the value that `next` returned last, when values have names.
    @inlinable public var name: WireValue { lastName }

    /// Locates the next value; nil after the last.
    @inlinable
    public mutating func next(in body: RawSpan) -> WireValue? {
        guard left > 0 else { return nil }
        if hasNames, !readName(in: body) { return nil }
        guard position >= 0, body.byteCount &- position >= 4 else { return stop() }
        let stored = unsafe body.unsafeLoadUnaligned(fromByteOffset: position, as: Int32.self)
        let count = Int(Int32(bigEndian: stored))
        let start = position &+ 4
        left = left &- 1
        position = start
        guard count >= 0 else { return count == -2 ? .unset : .null }
        guard body.byteCount &- start >= count else { return stop() }
        position = start &+ count
        return WireValue(offset: start, byteCount: count)
    }

    /// Locates all remaining values. Not for hot paths.
    public func all(in body: RawSpan) -> [WireValue] {
        var cursor = self
        var found: [WireValue] = []
        while let value = cursor.next(in: body) { found.append(value) }
        return found
    }

    /// Copies all remaining names. Empty if the values are unnamed.
    public func names(in body: RawSpan) throws(ProtocolError) -> [String] {
        guard hasNames else { return [] }
        var cursor = self
        var found: [String] = []
        while cursor.next(in: body) != nil { found.append(try body.text(of: cursor.name)) }
        return found
    }

    /// Locates the name before the next value. If it is truncated, ends the iteration and returns false.
    @usableFromInline
    mutating func readName(in body: RawSpan) -> Bool {
        guard position >= 0, body.byteCount &- position >= 2 else { return stop() != nil }
        let stored = unsafe body.unsafeLoadUnaligned(fromByteOffset: position, as: UInt16.self)
        let count = Int(UInt16(bigEndian: stored))
        guard body.byteCount &- position &- 2 >= count else { return stop() != nil }
        lastName = WireValue(offset: position &+ 2, byteCount: count)
        position = position &+ 2 &+ count
        return true
    }

    @usableFromInline
    mutating func stop() -> WireValue? {
        left = 0
        return nil
    }
}
