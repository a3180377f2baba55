/// The location of a value in a message body, or a marker for null or unset.
///
/// It is a plain pair of integers, so a request with many values needs no allocation.
public struct WireValue: Equatable, Sendable {
    @usableFromInline let start: Int32
    @usableFromInline let length: Int32

    @inlinable
    public init(offset: Int, byteCount: Int) {
        self.start = Int32(truncatingIfNeeded: offset)
        self.length = Int32(truncatingIfNeeded: byteCount)
    }

    public static var null: WireValue { WireValue(offset: 0, byteCount: -1) }
    public static var unset: WireValue { WireValue(offset: 0, byteCount: -2) }

    /// The offset in the body.
    @inlinable public var offset: Int { Int(start) }
    /// The size in bytes; −1 for null, −2 for unset.
    @inlinable public var byteCount: Int { Int(length) }
    @inlinable public var isNull: Bool { length == -1 }
    @inlinable public var isUnset: Bool { length == -2 }
    @inlinable public var hasBytes: Bool { length >= 0 }
}

extension RawSpan {
    /// Borrows the bytes of a value in this body. The result is empty if the value is null, unset or out of bounds.
    @_lifetime(copy self)
    @inlinable
    @inline(__always)
    public func bytes(of value: WireValue) -> RawSpan {
        guard value.byteCount > 0, value.offset >= 0, value.offset &+ value.byteCount <= byteCount else {
            return extracting(0..<0)
        }
        return extracting(value.offset..<(value.offset &+ value.byteCount))
    }

    /// Copies the bytes of a value. Returns nil for null and unset.
    public func array(of value: WireValue) -> [UInt8]? {
        guard value.hasBytes else { return nil }
        return bytes(of: value).withUnsafeBytes { [UInt8]($0) }
    }

    /// Decodes a value as text.
    ///
    /// - Throws: a protocol error if the bytes are not UTF-8.
    public func text(of value: WireValue) throws(ProtocolError) -> String {
        try bytes(of: value).validatedText()
    }

    func validatedText() throws(ProtocolError) -> String {
        let text: String? = withUnsafeBytes { bytes in
            bytes.withMemoryRebound(to: UInt8.self) { String(validating: $0, as: UTF8.self) }
        }
        guard let text else { throw ProtocolError("Cannot decode string as UTF8") }
        return text
    }
}
