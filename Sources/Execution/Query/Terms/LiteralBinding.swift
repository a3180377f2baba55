package import CQL
package import DataModel
import Primitives

/// Converts a literal to the bytes of a value of a known type.
package enum LiteralBinding {
    /// Returns nil for null.
    package static func bytes(of literal: Literal, as type: CQLType, named name: String) throws(CQLError) -> [UInt8]? {
        let kind: LiteralKind
        let kindName: String
        switch literal {
        case .null: return nil
        case .string: (kind, kindName) = (.string, "STRING")
        case .integer: (kind, kindName) = (.integer, "INTEGER")
        case .float, .notANumber, .infinity, .negativeInfinity: (kind, kindName) = (.float, "FLOAT")
        case .boolean: (kind, kindName) = (.boolean, "BOOLEAN")
        case .uuid: (kind, kindName) = (.uuid, "UUID")
        case .blob: (kind, kindName) = (.hexadecimal, "HEX")
        case .duration: (kind, kindName) = (.duration, "DURATION")
        }
        guard type.accepts(kind) else {
            throw .invalid(
                message: "Invalid \(kindName) constant (\(literal.rawText)) for \"\(name)\" of type \(type.cqlName)")
        }
        do throws(InvalidValue) {
            return try type.valueBytes(ofText: literal.rawText)
        } catch { throw .invalid(message: error.description) }
    }
}

/// Converts constants that have bypassed the parser (`StatementOutline`).
///
/// Hot: runs once per constant. Text, integers, blobs and durations allocate nothing.
extension LiteralBinding {
    /// Appends the value of a constant. Returns false if it needs the binder, which also reports any error.
    static func append(
        _ text: UnsafeRawBufferPointer, _ kind: LiteralKind, as type: CQLType, to writer: inout ByteWriter
    ) -> Bool {
        guard type.accepts(kind) else { return false }
        switch (kind, type.kind) {
        case (_, .custom), (_, .tuple), (_, .userDefined): return false
        case (.hexadecimal, _): return appendBlob(text, to: &writer)
        case (.string, .text), (.string, .ascii): appendUnquoted(text, to: &writer)
        case (.integer, .int) where text.count <= 9: writer.write(Int32(truncatingIfNeeded: number(text)))
        case (.integer, .bigint) where text.count <= 18: writer.write(number(text))
        case (.duration, _) where text.count <= 7: appendDuration(text, to: &writer)
        // 'now' is a function call.
        case (.string, .timestamp) where text.count == 3: return false
        default:
            guard text.count <= 64, text.allSatisfy({ $0 < 0x80 && $0 != UInt8(ascii: "'") }),
                let bytes = try? type.valueBytes(ofText: String(decoding: text, as: UTF8.self))
            else { return false }
            writer.write(bytes)
        }
        return true
    }

    private static func number(_ text: UnsafeRawBufferPointer) -> Int64 {
        let isNegative: Bool = text.first == UInt8(ascii: "-")
        let magnitude: Int64 = text.dropFirst(isNegative ? 1 : 0).reduce(0) { $0 &* 10 &+ Int64($1 & 0x0F) }
        return isNegative ? -magnitude : magnitude
    }

    /// - Parameter text: an integer and one of the units that an outline accepts.
    private static func appendDuration(_ text: UnsafeRawBufferPointer, to writer: inout ByteWriter) {
        let (unitLength, milliseconds): (Int, Int64) =
            switch Unicode.Scalar(text[text.count &- 1]) {
            case "h": (1, 3_600_000)
            case "m": (1, 60_000)
            default: text[text.count &- 2] == UInt8(ascii: "m") ? (2, 1) : (1, 1_000)
            }
        // The months and days are zero.
        writer.write(UInt16(0))
        writer.writeVint(number(UnsafeRawBufferPointer(rebasing: text.dropLast(unitLength))) * milliseconds * 1_000_000)
    }

    private static func appendBlob(_ digits: UnsafeRawBufferPointer, to writer: inout ByteWriter) -> Bool {
        guard digits.count.isMultiple(of: 2) else { return false }
        var room: ReservedBytes = writer.room(for: digits.count / 2)
        for index in 0..<(digits.count / 2) {
            // Letters have bit 6 set, and their value is their low four bits plus nine.
            let pair = UInt16(littleEndian: digits.loadUnaligned(fromByteOffset: index &* 2, as: UInt16.self))
            let nibbles: UInt16 = (pair & 0x0F0F) &+ (pair >> 6 & 0x0101) &* 9
            room.put(UInt8(truncatingIfNeeded: nibbles << 4 | nibbles >> 8))
        }
        writer.take(room)
        return true
    }

    private static func appendUnquoted(_ text: UnsafeRawBufferPointer, to writer: inout ByteWriter) {
        var room: ReservedBytes = writer.room(for: text.count)
        var index = 0
        while index < text.count {
            room.put(text[index])
            index &+= text[index] == UInt8(ascii: "'") ? 2 : 1
        }
        writer.take(room)
    }
}
