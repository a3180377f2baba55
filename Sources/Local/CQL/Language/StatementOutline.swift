public import DataModel
public import Primitives

/// Replaces the literals of a simple statement with markers, so that statements that differ only in literals are parsed
/// once.
///
///     INSERT INTO t (k, v) VALUES (7, 'it''s')   ─▶   INSERT INTO t (k, v) VALUES (?, ?)   and   7 · it''s
///
/// It supports a small subset of CQL and rejects anything that the lexer could interpret differently: comments, named
/// markers, collections, arithmetic, casts, and durations other than a number of hours, minutes, seconds or milliseconds.
///
/// Hot: one pass over each unprepared statement. It allocates nothing once warm.
public struct StatementOutline: ~Copyable {
    /// What the original text has at the position of a marker in the outline.
    public enum Gap: Equatable, Sendable {
        /// The range covers a string without its quotes, or the digits of a blob.
        case constant(LiteralKind, Range<Int>)
        case null
        case marker
    }

    /// The statement with `?` in place of its literals.
    public private(set) var text = ByteWriter(capacity: 256)
    public private(set) var gaps: [Gap] = []

    /// The maximum size of an outline.
    public static var byteLimit: Int { 4_096 }

    public init() {}

    /// Builds the outline of a statement. Returns false if the statement is not simple enough.
    public mutating func take(_ statement: UnsafeRawBufferPointer) -> Bool {
        text.removeAll()
        gaps.removeAll(keepingCapacity: true)
        var scan = OutlineScan(bytes: statement)
        var copied = 0
        while true {
            guard let (gap, start) = scan.nextGap(), text.count &+ start &- copied < StatementOutline.byteLimit else {
                return false
            }
            text.write(UnsafeRawBufferPointer(rebasing: statement[copied..<start]))
            guard let gap else { return true }
            text.write(UInt8(ascii: "?"))
            gaps.append(gap)
            copied = scan.offset
        }
    }
}

private struct OutlineScan {
    /// The kind of the previous lexeme.
    private enum LexemeClass {
        /// A symbol that a value may follow.
        case opening
        case word, closing, other
    }

    let bytes: UnsafeRawBufferPointer
    private(set) var offset = 0
    private var previous: LexemeClass = .other

    init(bytes: UnsafeRawBufferPointer) {
        self.bytes = bytes
    }

    /// Advances past the next gap and returns the gap and its offset. At the end of the text, the result's `gap` is
    /// nil. For unsupported syntax, the result itself is nil.
    mutating func nextGap() -> (gap: StatementOutline.Gap?, start: Int)? {
        while offset < bytes.count {
            let start: Int = offset
            switch Unicode.Scalar(bytes[start]) {
            case " ", "\t", "\n", "\r": offset &+= 1
            case "(" where previous == .closing: return nil
            case "(", ",", "=", "<", ">": (previous, offset) = (.opening, start &+ 1)
            case ")": (previous, offset) = (.closing, start &+ 1)
            case ".", "*", ";": (previous, offset) = (.other, start &+ 1)
            case "\"":
                guard skipQuoted() else { return nil }
                previous = .other
            default:
                let gap: StatementOutline.Gap? = scanValue()
                if gap == nil, Lexer.isLetter(bytes[start]) {
                    previous = .word
                    continue
                }
                let isSeparated: Bool =
                    previous == .opening || previous == .word && Lexer.isWhitespace(byte(start &- 1))
                guard gap != nil, isSeparated, isAtEndOfValue else { return nil }
                previous = .closing
                return (gap, start)
            }
        }
        return (nil, offset)
    }

    /// Returns zero past the end.
    @inline(__always)
    private func byte(_ index: Int) -> UInt8 { index < bytes.count ? bytes[index] : 0 }

    private var isAtEndOfValue: Bool {
        switch Unicode.Scalar(byte(offset)) {
        case ",", ")", ";": true
        default: offset == bytes.count || Lexer.isWhitespace(byte(offset))
        }
    }

    /// Skips matching bytes, and returns whether there were any.
    @inline(__always)
    @discardableResult
    private mutating func skip(while matches: (UInt8) -> Bool) -> Bool {
        let bytes: UnsafeRawBufferPointer = self.bytes
        var end: Int = offset
        while end < bytes.count, matches(bytes[end]) { end &+= 1 }
        defer { offset = end }
        return end > offset
    }

    /// Skips a value. Returns nil for a word that is not a value, and for unsupported syntax.
    private mutating func scanValue() -> StatementOutline.Gap? {
        let start: Int = offset
        let first: UInt8 = bytes[start]
        if byte(start &+ 8) == UInt8(ascii: "-"), Lexer.isUUID(bytes, at: start) {
            offset &+= 36
            return .constant(.uuid, start..<offset)
        }
        if Lexer.isLetter(first) {
            skip { Lexer.isWordByte($0) }
            guard previous == .opening else { return nil }
            if spells("null", from: start) { return .null }
            return spells("true", from: start) || spells("false", from: start)
                ? .constant(.boolean, start..<offset) : nil
        }
        switch Unicode.Scalar(first) {
        case "?":
            offset &+= 1
            return .marker
        case "'": return skipQuoted() ? .constant(.string, (start &+ 1)..<(offset &- 1)) : nil
        case "0" where byte(start &+ 1) | 0x20 == UInt8(ascii: "x"):
            offset &+= 2
            skip { $0 &- 48 < 10 || ($0 | 0x20) &- 97 < 6 }
            return .constant(.hexadecimal, (start &+ 2)..<offset)
        default: return scanNumber().map { .constant($0, start..<offset) }
        }
    }

    private mutating func scanNumber() -> LiteralKind? {
        if byte(offset) == UInt8(ascii: "-") { offset &+= 1 }
        guard skip(while: { Lexer.isDigit($0) }) else { return nil }
        let integerEnd: Int = offset
        switch Unicode.Scalar(byte(offset)) {
        case "h", "m", "s":
            offset &+= byte(offset) == UInt8(ascii: "m") && byte(offset &+ 1) == UInt8(ascii: "s") ? 2 : 1
            return .duration
        default: break
        }
        if byte(offset) == UInt8(ascii: ".") {
            offset &+= 1
            skip { Lexer.isDigit($0) }
        }
        if byte(offset) | 0x20 == UInt8(ascii: "e") {
            offset &+= byte(offset &+ 1) == UInt8(ascii: "-") || byte(offset &+ 1) == UInt8(ascii: "+") ? 2 : 1
            guard skip(while: { Lexer.isDigit($0) }) else { return nil }
        }
        return offset == integerEnd ? .integer : .float
    }

    /// Skips quoted text. Returns false if it is unterminated.
    private mutating func skipQuoted() -> Bool {
        let quote: UInt8 = bytes[offset]
        repeat {
            offset &+= 1
            skip { $0 != quote }
            guard offset < bytes.count else { return false }
            offset &+= 1
        } while byte(offset) == quote
        return true
    }

    @inline(__always)
    private func spells(_ word: StaticString, from start: Int) -> Bool {
        let count: Int = word.utf8CodeUnitCount
        return offset &- start == count
            && (0..<count).allSatisfy { unsafe bytes[start &+ $0] | 0x20 == word.utf8Start[$0] }
    }
}
