public import Primitives

/// Decodes the output of `ComparableEncoder`.
///
/// The bytes may come from a file or a peer, so every length is checked. The type bounds the recursion depth.
///
/// Hot: runs for every clustering column of every row returned.
public enum ComparableDecoder {
    /// Reads one component and appends its serialized value.
    ///
    /// - Returns: false, without appending anything, if the component is null.
    public static func decode(
        _ reader: inout ByteReader, form: borrowing ByteComparableEncoding, descending: Bool,
        into writer: inout ByteWriter
    ) throws(DecodingError) -> Bool {
        let mask: UInt8 = descending ? 0xFF : 0x00
        let start: Int = reader.offset
        let header: UInt8 = try reader.readUInt8() ^ mask
        if header == ComparableEncoder.nullHeader { return false }
        if header == ComparableEncoder.emptyHeader { return true }
        guard header == ComparableEncoder.valueHeader else {
            if header ^ mask == ComparableEncoder.omittedComponent { return false }
            throw .invalid(offset: start, what: "a component with an unknown header")
        }
        let kind: ValueKind = form.kind
        switch kind {
        case .int, .date, .float:
            writer.write(kind.fromSortable(try reader.readUInt32() ^ UInt32(mask) &* 0x0101_0101))
        case .bigint, .timestamp, .time, .double:
            writer.write(kind.fromSortable(try reader.readUInt64() ^ ComparableEncoder.wide(mask)))
        case .ascii, .blob, .custom, .inet, .text:
            try decodeEscaped(&reader, mask: mask, into: &writer)
        case .timeuuid, .uuid:
            let bytes: RawSpan = try reader.readBytes(16)
            let wide: UInt64 = ComparableEncoder.wide(mask)
            let (high, low) = kind.fromSortableUUID(bytes.uint64(at: 0) ^ wide, bytes.uint64(at: 8) ^ wide)
            writer.write(high)
            writer.write(low)
        case .boolean, .tinyint:
            writer.write(kind.fromSortable(try reader.readUInt8() ^ mask))
        case .smallint:
            writer.write(try reader.readUInt16() ^ 0x8000 ^ UInt16(mask) &* 0x0101)
        case .varint:
            writer.write(try decodeInteger(&reader, mask: mask))
        case .decimal:
            try decodeDecimal(&reader, mask: mask, into: &writer)
        case .list, .set, .map:
            try decodeCollection(&reader, form: form, descending: descending, into: &writer)
        case .tuple, .userDefined:
            try decodeFields(&reader, form: form, descending: descending, into: &writer)
        case .vector:
            try decodeVector(&reader, form: form, descending: descending, into: &writer)
        case .duration, .counter:
            throw .invalid(offset: start, what: "a component of a type without order")
        }
        return true
    }

    /// Reads one component and appends it as the native protocol's [bytes]: a length, -1 for null, and the value.
    public static func decodeElement(
        _ reader: inout ByteReader, form: borrowing ByteComparableEncoding, descending: Bool,
        into writer: inout ByteWriter
    ) throws(DecodingError) {
        let start: Int = writer.count
        writer.write(Int32(-1))
        if try decode(&reader, form: form, descending: descending, into: &writer) {
            writer.overwrite(Int32(truncatingIfNeeded: writer.count - start - 4), at: start)
        }
    }

    /// A fast path of `decodeElement` for a key that is a single integer, date, timestamp or UUID. Writes at most 20
    /// bytes.
    ///
    /// - Returns: the remaining reserved space, or nil for any other key.
    public static func decodeLone(
        _ key: UnsafeRawBufferPointer, kind: ValueKind, descending: Bool, into reserved: ReservedBytes
    ) -> ReservedBytes? {
        let mask: UInt64 = descending ? .max : 0
        guard key.count >= 5, key[0] ^ UInt8(truncatingIfNeeded: mask) == ComparableEncoder.valueHeader else {
            return nil
        }
        var reserved: ReservedBytes = reserved
        reserved.put(UInt32(truncatingIfNeeded: key.count &- 1))
        if key.count == 9, kind == .timestamp || kind == .bigint {
            reserved.put(
                kind.fromSortable(UInt64(bigEndian: key.loadUnaligned(fromByteOffset: 1, as: UInt64.self)) ^ mask))
        } else if key.count == 5, kind == .int || kind == .date {
            let bits = UInt32(bigEndian: key.loadUnaligned(fromByteOffset: 1, as: UInt32.self))
            reserved.put(kind.fromSortable(bits ^ UInt32(truncatingIfNeeded: mask)))
        } else if key.count == 17, kind == .timeuuid || kind == .uuid {
            let (high, low) = kind.fromSortableUUID(key.bytes.uint64(at: 1) ^ mask, key.bytes.uint64(at: 9) ^ mask)
            reserved.put(high)
            reserved.put(low)
        } else {
            return nil
        }
        return reserved
    }

    /// Like `decodeLone`, for the usual key of a time series: a `timestamp` or a `bigint`.
    ///
    /// - Parameter mask: all ones for descending order, otherwise zero.
    @inlinable
    @inline(__always)
    public static func decodeLoneInteger(
        _ key: UnsafeRawPointer, _ byteCount: Int, mask: UInt64, into reserved: ReservedBytes
    ) -> ReservedBytes? {
        // Null and the empty value have one byte.
        guard byteCount == 9 else { return nil }
        var reserved: ReservedBytes = reserved
        reserved.put(UInt32(8))
        reserved.put(UInt64(bigEndian: unsafe key.loadUnaligned(fromByteOffset: 1, as: UInt64.self)) ^ mask ^ 1 << 63)
        return reserved
    }

    /// Skips one component.
    public static func skip(
        _ reader: inout ByteReader, form: borrowing ByteComparableEncoding, descending: Bool
    ) throws(DecodingError) {
        let mask: UInt8 = descending ? 0xFF : 0x00
        let start: Int = reader.offset
        let header: UInt8 = try reader.readUInt8() ^ mask
        if header == ComparableEncoder.nullHeader || header == ComparableEncoder.emptyHeader { return }
        guard header == ComparableEncoder.valueHeader else {
            if header ^ mask == ComparableEncoder.omittedComponent { return }
            throw .invalid(offset: start, what: "a component with an unknown header")
        }
        switch form.kind {
        case .ascii, .blob, .custom, .inet, .text: try skipEscaped(&reader, mask: mask)
        case .varint: try skipInteger(&reader, mask: mask)
        case .decimal: try skipDecimal(&reader, mask: mask)
        case .list, .set, .map, .tuple, .userDefined, .vector:
            var index = 0
            while try !acceptTerminator(&reader, mask: mask) {
                guard index < form.parts.count || form.kind != .tuple && form.kind != .userDefined else {
                    throw .invalid(offset: reader.offset, what: "a tuple with too many fields")
                }
                let part: Int = form.kind == .map ? index & 1 : form.parts.count == 1 ? 0 : index
                try skip(&reader, form: form.parts[min(part, form.parts.count - 1)], descending: descending)
                index += 1
            }
        case .duration, .counter: throw .invalid(offset: start, what: "a component of a type without order")
        default: try reader.skip(form.kind.fixedWidth)
        }
    }

    // MARK: Bytes

    private static func decodeEscaped(
        _ reader: inout ByteReader, mask: UInt8, into writer: inout ByteWriter
    ) throws(DecodingError) {
        let rest: RawSpan = reader.rest
        let wideMask: UInt64 = ComparableEncoder.wide(mask)
        var offset = 0
        while true {
            while offset &+ 8 <= rest.byteCount {
                let word: UInt64 = rest.uint64(at: offset) ^ wideMask
                if ComparableEncoder.hasZeroByte(word) { break }
                writer.write(word)
                offset &+= 8
            }
            guard offset < rest.byteCount else { throw .truncated(offset: reader.offset + offset, missing: 2) }
            let byte: UInt8 = rest.byte(at: offset) ^ mask
            offset &+= 1
            if byte != 0 {
                writer.write(byte)
                continue
            }
            guard offset < rest.byteCount else { throw .truncated(offset: reader.offset + offset, missing: 1) }
            let next: UInt8 = rest.byte(at: offset) ^ mask
            offset &+= 1
            if next == 0 { return try reader.skip(offset) }
            guard next == 0xFF else { throw .invalid(offset: reader.offset + offset - 1, what: "an unknown escape") }
            writer.write(UInt8(0))
        }
    }

    private static func skipEscaped(_ reader: inout ByteReader, mask: UInt8) throws(DecodingError) {
        while true {
            if try reader.readUInt8() ^ mask == 0, try reader.readUInt8() ^ mask == 0 { return }
        }
    }

    // MARK: Numbers

    private static func readIntegerLength(
        _ reader: inout ByteReader, mask: UInt8
    ) throws(DecodingError) -> (count: Int, isNegative: Bool) {
        let start: Int = reader.offset
        let first: UInt8 = try reader.readUInt8() ^ mask
        let isNegative: Bool = first < 0x80
        var count: Int = isNegative ? 0x7F - Int(first) : Int(first) - 0x80
        if count == 127 {
            let stored: UInt32 = try reader.readUInt32() ^ UInt32(mask) &* 0x0101_0101
            count = Int(isNegative ? ~stored : stored)
        }
        guard count > 0, count <= ValueValidator.maximumIntegerByteCount else {
            throw .invalid(offset: start, what: "a number of an impossible length")
        }
        return (count, isNegative)
    }

    private static func decodeInteger(_ reader: inout ByteReader, mask: UInt8) throws(DecodingError) -> [UInt8] {
        let (count, isNegative) = try readIntegerLength(&reader, mask: mask)
        let start: Int = reader.offset
        var bytes: [UInt8] = try reader.readArray(count)
        if mask != 0 {
            for index in bytes.indices { bytes[index] = ~bytes[index] }
        }
        guard let first = bytes.first, (first >= 0x80) == isNegative else {
            throw .invalid(offset: start, what: "a number that contradicts its sign")
        }
        return bytes
    }

    private static func skipInteger(_ reader: inout ByteReader, mask: UInt8) throws(DecodingError) {
        let (count, _) = try readIntegerLength(&reader, mask: mask)
        try reader.skip(count)
    }

    /// Reads the sign of a decimal. Returns the mask for the following bytes, or nil for zero, which has none.
    private static func readDecimalSign(_ reader: inout ByteReader, mask: UInt8) throws(DecodingError) -> UInt8? {
        let start: Int = reader.offset
        switch try reader.readUInt8() ^ mask {
        case 0x01: return ~mask
        case 0x02: return nil
        case 0x03: return mask
        default: throw .invalid(offset: start, what: "a decimal without sign")
        }
    }

    private static func decodeDecimal(
        _ reader: inout ByteReader, mask: UInt8, into writer: inout ByteWriter
    ) throws(DecodingError) {
        guard let digitMask = try readDecimalSign(&reader, mask: mask) else {
            writer.write(Int32(0))
            return writer.write(UInt8(0))
        }
        let start: Int = reader.offset
        let exponent: [UInt8] = try decodeInteger(&reader, mask: digitMask)
        var digits: [UInt8] = []
        while true {
            let offset: Int = reader.offset
            let pair: UInt8 = try reader.readUInt8() ^ digitMask
            if pair == ComparableEncoder.terminator { break }
            guard pair <= 100, digits.count <= DecimalNumber.maximumDigitCount else {
                throw .invalid(offset: offset, what: "a decimal with impossible digits")
            }
            digits.append((pair - 1) / 10)
            digits.append((pair - 1) % 10)
        }
        guard let exponentValue = BigInteger.int64(exponent.span.bytes),
            let value = DecimalNumber(isNegative: digitMask != mask, digits: digits, exponent: exponentValue).valueBytes
        else { throw .invalid(offset: start, what: "a decimal with an impossible exponent") }
        writer.write(value)
    }

    private static func skipDecimal(_ reader: inout ByteReader, mask: UInt8) throws(DecodingError) {
        guard let digitMask = try readDecimalSign(&reader, mask: mask) else { return }
        try skipInteger(&reader, mask: digitMask)
        while try reader.readUInt8() ^ digitMask != ComparableEncoder.terminator {}
    }

    // MARK: Compound types

    /// Consumes the terminator of a compound component, if it is the next byte.
    private static func acceptTerminator(_ reader: inout ByteReader, mask: UInt8) throws(DecodingError) -> Bool {
        try reader.need(1)
        guard reader.rest.byte(at: 0) ^ mask == ComparableEncoder.terminator else { return false }
        try reader.skip(1)
        return true
    }

    private static func decodeCollection(
        _ reader: inout ByteReader, form: borrowing ByteComparableEncoding, descending: Bool,
        into writer: inout ByteWriter
    ) throws(DecodingError) {
        let mask: UInt8 = descending ? 0xFF : 0x00
        let start: Int = writer.count
        let isMap: Bool = form.kind == .map
        var count: Int32 = 0
        writer.write(Int32(0))
        while try !acceptTerminator(&reader, mask: mask) {
            for index in 0..<(isMap ? 2 : 1) {
                let offset: Int = reader.offset
                let elementStart: Int = writer.count
                writer.write(Int32(0))
                guard try decode(&reader, form: form.parts[index], descending: descending, into: &writer) else {
                    throw .invalid(offset: offset, what: "a null element in a collection")
                }
                writer.overwrite(Int32(truncatingIfNeeded: writer.count - elementStart - 4), at: elementStart)
            }
            count &+= 1
        }
        writer.overwrite(count, at: start)
    }

    /// Restores the trailing nulls that the encoder omitted, so that the value has all its fields.
    private static func decodeFields(
        _ reader: inout ByteReader, form: borrowing ByteComparableEncoding, descending: Bool,
        into writer: inout ByteWriter
    ) throws(DecodingError) {
        let mask: UInt8 = descending ? 0xFF : 0x00
        var index = 0
        while try !acceptTerminator(&reader, mask: mask) {
            guard index < form.parts.count else {
                throw .invalid(offset: reader.offset, what: "a tuple with too many fields")
            }
            try decodeElement(&reader, form: form.parts[index], descending: descending, into: &writer)
            index += 1
        }
        for _ in index..<form.parts.count { writer.writeNullElement() }
    }

    private static func decodeVector(
        _ reader: inout ByteReader, form: borrowing ByteComparableEncoding, descending: Bool,
        into writer: inout ByteWriter
    ) throws(DecodingError) {
        let mask: UInt8 = descending ? 0xFF : 0x00
        let hasLength: Bool = form.elementByteCount == 0
        var element = ByteWriter(capacity: 32)
        var count = 0
        while try !acceptTerminator(&reader, mask: mask) {
            let offset: Int = reader.offset
            element.removeAll()
            let isValue: Bool = try decode(&reader, form: form.parts[0], descending: descending, into: &element)
            guard isValue, count < form.dimension, hasLength || element.count == form.elementByteCount else {
                throw .invalid(offset: offset, what: "an element that does not fit its vector")
            }
            writer.writeVectorElement(element.span, hasLength: hasLength)
            count += 1
        }
        guard count == form.dimension else {
            throw .invalid(offset: reader.offset, what: "a vector with too few elements")
        }
    }
}
