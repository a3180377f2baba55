import CQL
import DataModel
import Primitives

/// Rewrites JSON (RFC 8259) and the output of Python's `repr` in the notation of COPY TO.
///
///     {"it's": [Decimal('1.5'), None, b'\x00']}  ──▶  {'it''s': ['1.5', null, 0x00]}
///
/// It replaces strings, constants and constructors in one pass, and leaves checking the brackets to `CopyValues`.
struct ForeignLiteral {
    private typealias Bytes = ArraySlice<UInt8>

    private static let apostrophe: UInt8 = UInt8(ascii: "'")
    private static let quote: UInt8 = UInt8(ascii: "\"")
    private static let backslash: UInt8 = UInt8(ascii: "\\")
    private static let separators: [UInt8] = Array("[]{}(),:".utf8)
    private static let escapes: [Unicode.Scalar: UInt32] = [
        "b": 8, "t": 9, "n": 10, "f": 12, "r": 13, "\"": 0x22, "'": 0x27, "/": 0x2F, "\\": 0x5C,
    ]
    private static let escapeDigitCounts: [Unicode.Scalar: Int] = ["x": 2, "u": 4, "U": 8]
    private static let constructors: Set<String> = [
        "set", "Decimal", "UUID", "Timestamp", "IPv4Address", "IPv6Address", "datetime.date", "datetime.time",
        "datetime.datetime", "np.str_", "np.int8", "np.int16", "np.int32", "np.int64", "np.float32", "np.float64",
    ]
    private static let constants: [String: String] = ["None": "null", "np.True_": "True", "np.False_": "False"]

    private var rest: Bytes

    /// Whether a text has a part that COPY TO never writes with this null marker.
    static func isForeign(_ text: String, null: String) -> Bool {
        var reader: ForeignLiteral = ForeignLiteral(rest: Array(text.utf8)[...])
        while let byte = reader.rest.first {
            if byte == quote || reader.isAtBytes || reader.isAtUnicode || reader.rest.starts(with: ",)".utf8) {
                return true
            }
            if byte == apostrophe {
                let content: Bytes = reader.rest.dropFirst().prefix { $0 != apostrophe }
                reader.rest = reader.rest.dropFirst(content.count + 2)
                let next: UInt8 = reader.rest.first { $0 > 0x20 } ?? apostrophe
                if content.last == backslash, next != apostrophe, !separators.contains(next) { return true }
            } else {
                let word: String = reader.word()
                if constants[word] != nil && word != null || reader.isAtArguments(of: word) { return true }
            }
        }
        return false
    }

    /// Whether a text has an escaped apostrophe, or NumPy's adjacent strings with different quotes.
    static func hasPythonQuotes(_ text: String) -> Bool {
        ["\\'", "' \"", "'\n \""].contains { (mark: String) in text.utf8.contains(mark.utf8) }
    }

    /// Whether an element is a string, bytes or a constructor, rather than text such as `b'day` or `"Big" Jim`.
    static func isLiteral(_ element: String) -> Bool {
        var reader: ForeignLiteral = ForeignLiteral(rest: Array(element.utf8)[...])
        let isString: Bool = reader.rest.first == quote
        // An unclosed string may have been split at a comma inside it.
        guard let first = try? reader.next() else {
            return isString || element.hasPrefix("b\"") || element.hasPrefix("u\"")
        }
        if reader.rest.isEmpty { return first != element }
        let tail: String = String(decoding: reader.rest, as: UTF8.self)
        // NumPy puts no commas between elements.
        return (isString || !element.hasPrefix(first))
            && (reader.rest.last == quote || reader.rest.last == apostrophe
                || CopyValues.hasMissingValue(tail.unicodeScalars[...]))
    }

    static func rewritten(_ text: String) throws(CopyValues.Fault) -> String {
        var reader: ForeignLiteral = ForeignLiteral(rest: Array(text.utf8)[...])
        var result: String = ""
        do {
            while !reader.rest.isEmpty { result += try reader.next() }
        } catch { throw CopyValues.Fault(text, error.message) }
        return result
    }

    private var isAtBytes: Bool { rest.starts(with: "b'".utf8) || rest.starts(with: "b\"".utf8) }
    /// Python 2 marks text with this prefix.
    private var isAtUnicode: Bool { rest.starts(with: "u'".utf8) || rest.starts(with: "u\"".utf8) }
    private var isAtString: Bool { rest.first == Self.quote || rest.first == Self.apostrophe || isAtUnicode }

    private func isAtArguments(of name: String) -> Bool {
        rest.first == UInt8(ascii: "(") && Self.constructors.contains(name)
    }

    private mutating func next() throws(CopyValues.Fault) -> String {
        if isAtBytes {
            rest = rest.dropFirst()
            let bytes: [UInt8] = try string(isBinary: true)
            return "0x" + bytes.span.bytes.hexadecimal
        }
        if isAtString { return try stringLiteral() }
        let word: String = word()
        if isAtArguments(of: word) { return try call(word) }
        // Python writes a tuple of one field as `(1,)`.
        if word == ",", rest.first == UInt8(ascii: ")") { return "" }
        return Self.constants[word] ?? word
    }

    /// Reads one separator or space, or else everything up to the next separator.
    private mutating func word() -> String {
        let isSpace: Bool = rest.first.map { $0 <= 0x20 } ?? true
        let count: Int = isSpace ? 1 : max(1, rest.prefix { !Self.separators.contains($0) }.count)
        defer { rest = rest.dropFirst(count) }
        return String(decoding: rest.prefix(count), as: UTF8.self)
    }

    private mutating func call(_ name: String) throws(CopyValues.Fault) -> String {
        rest = rest.dropFirst()
        let literal: String? = isAtString ? try stringLiteral() : nil
        let arguments: String = String(decoding: rest.prefix { $0 != UInt8(ascii: ")") }, as: UTF8.self)
        rest = rest.dropFirst(arguments.utf8.count)
        if rest.popFirst() != nil {
            // The text of a Timestamp includes the offset of its zone.
            if let literal, arguments.isEmpty || arguments.hasPrefix(", tz=") { return literal }
            if name == "set", arguments.isEmpty { return "{}" }
            if literal == nil, name.hasPrefix("np."), !arguments.contains(",") { return arguments }
            if literal == nil, let time = Self.time(name, arguments) { return "'\(time)' " }
        }
        throw CopyValues.Fault(message: "this form of \(name)() is not supported; write the value as JSON")
    }

    private static func time(_ name: String, _ arguments: String) -> String? {
        var parts: [Substring] = arguments.split(separator: ", ")
        let isUTC: Bool = parts.last == "tzinfo=datetime.timezone.utc"
        if isUTC { parts.removeLast() }
        let numbers: [Int64] = parts.compactMap { UInt32($0) }.map { Int64($0) }
        guard numbers.count == parts.count else { return nil }
        func field(_ index: Int, _ width: Int = 2) -> String {
            ClockText.padded(index < numbers.count ? numbers[index] : 0, width)
        }
        func clock(_ index: Int) -> String {
            "\(field(index)):\(field(index + 1)):\(field(index + 2)).\(field(index + 3, 6))\(isUTC ? "Z" : "")"
        }
        let date: String = "\(field(0, 4))-\(field(1))-\(field(2))"
        return switch (name, numbers.count) {
        case ("datetime.date", 3): date
        case ("datetime.time", 2...4): clock(0)
        case ("datetime.datetime", 3...7): date + " " + clock(3)
        default: nil
        }
    }

    /// The final space keeps two adjacent strings from becoming one.
    private mutating func stringLiteral() throws(CopyValues.Fault) -> String {
        Identifier.stringLiteral(String(decoding: try string(isBinary: false), as: UTF8.self)) + " "
    }

    private mutating func string(isBinary: Bool) throws(CopyValues.Fault) -> [UInt8] {
        if isAtUnicode { rest = rest.dropFirst() }
        let opening: UInt8? = rest.popFirst()
        var bytes: [UInt8] = []
        while let byte = rest.popFirst() {
            if byte == opening { return bytes }
            guard byte == Self.backslash else {
                bytes.append(byte)
                continue
            }
            guard let scalar = escapedScalar(), !isBinary || scalar.value <= 0xFF else {
                throw CopyValues.Fault(message: "a string has an invalid escape sequence")
            }
            bytes += isBinary ? [UInt8(scalar.value)] : Array(String(scalar).utf8)
        }
        throw CopyValues.Fault(message: "a quote is not closed")
    }

    private mutating func escapedScalar() -> Unicode.Scalar? {
        guard let code = escapedCode() else { return nil }
        guard (0xD800..<0xDC00).contains(code) else { return Unicode.Scalar(code) }
        guard rest.popFirst() == Self.backslash, let low = escapedCode(), (0xDC00..<0xE000).contains(low) else {
            return nil
        }
        let high: UInt32 = (code - 0xD800) << 10
        return Unicode.Scalar(0x1_0000 + high + (low - 0xDC00))
    }

    private mutating func escapedCode() -> UInt32? {
        guard let letter = rest.popFirst().map({ Unicode.Scalar($0) }) else { return nil }
        guard let count = Self.escapeDigitCounts[letter] else { return Self.escapes[letter] }
        let digits: String = String(decoding: rest.prefix(count), as: UTF8.self)
        rest = rest.dropFirst(count)
        return digits.allSatisfy(\.isHexDigit) ? UInt32(digits, radix: 16) : nil
    }
}
