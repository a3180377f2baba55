package import Primitives

/// A parsed JSON value (RFC 8259). Numbers are kept as text, so they lose no precision.
public indirect enum JSONValue: Hashable, Sendable {
    /// A member of an object. If a name repeats, the last member wins.
    public struct Member: Hashable, Sendable {
        public let name: String
        public let value: JSONValue

        public init(name: String, value: JSONValue) {
            self.name = name
            self.value = value
        }
    }

    case null
    case boolean(Bool)
    case number(String)
    case string(String)
    case array([JSONValue])
    case object([Member])

    /// The maximum nesting depth of arrays and objects.
    public static let maximumDepth = 64
    /// The maximum size of a JSON text.
    public static let maximumByteCount = 16 << 20

    /// - Throws: `InvalidValue` describing the syntax error and its position.
    public init(parsing text: String) throws(InvalidValue) {
        guard text.utf8.count <= JSONValue.maximumByteCount else { throw InvalidValue("The JSON text is too long") }
        var parser = JSONParser(text: Array(text.utf8))
        self = try parser.parseDocument()
    }

    /// Returns the text as a quoted JSON string.
    public static func quoted(_ text: String) -> String {
        var output: ByteWriter = ByteWriter(capacity: text.utf8.count + 2)
        writeQuoted(text, to: &output)
        return output.withUnsafeBytes { unsafe String(decoding: $0, as: UTF8.self) }
    }

    package static func writeQuoted(_ text: String, to output: inout ByteWriter) {
        output.write(UInt8(ascii: "\""))
        for byte in text.utf8 {
            switch byte {
            case UInt8(ascii: "\""): output.writeUTF8("\\\"")
            case UInt8(ascii: "\\"): output.writeUTF8("\\\\")
            case 0x20...: output.write(byte)
            case 0x08: output.writeUTF8("\\b")
            case 0x09: output.writeUTF8("\\t")
            case 0x0A: output.writeUTF8("\\n")
            case 0x0C: output.writeUTF8("\\f")
            case 0x0D: output.writeUTF8("\\r")
            default: output.writeUTF8("\\u00\(byte >> 4)\(String(byte & 15, radix: 16, uppercase: true))")
            }
        }
        output.write(UInt8(ascii: "\""))
    }

    /// The Java class name that Cassandra's error messages give for this value.
    var className: String {
        switch self {
        case .null: "null"
        case .boolean: "Boolean"
        case .number(let text):
            Int32(text) != nil
                ? "Integer" : Int64(text) != nil ? "Long" : BigInteger(text: text) != nil ? "BigInteger" : "Double"
        case .string: "String"
        case .array: "ArrayList"
        case .object: "LinkedHashMap"
        }
    }

    /// An abbreviated rendering for error messages.
    var abbreviatedText: String {
        switch self {
        case .null: "null"
        case .boolean(let value): String(value)
        case .number(let text): String(text.prefix(128))
        case .string(let text): String(text.prefix(128))
        case .array(let elements): "[\(elements.prefix(8).map(\.abbreviatedText).joined(separator: ", "))]"
        case .object(let members):
            "{\(members.prefix(8).map { "\($0.name.prefix(128))=\($0.value.abbreviatedText)" }.joined(separator: ", "))}"
        }
    }
}

/// A recursive-descent JSON parser. Recursion is bounded by `JSONValue.maximumDepth`.
private struct JSONParser {
    let text: [UInt8]
    var offset = 0

    mutating func parseDocument() throws(InvalidValue) -> JSONValue {
        let value = try parseValue(depth: 0)
        skipWhitespace()
        guard offset == text.count else { throw malformed("Unexpected text after the value") }
        return value
    }

    private mutating func parseValue(depth: Int) throws(InvalidValue) -> JSONValue {
        skipWhitespace()
        switch next {
        case UInt8(ascii: "{"): return try parseObject(depth: depth + 1)
        case UInt8(ascii: "["): return try parseArray(depth: depth + 1)
        case UInt8(ascii: "\""): return .string(try parseString())
        case UInt8(ascii: "t"): return try parseWord("true", .boolean(true))
        case UInt8(ascii: "f"): return try parseWord("false", .boolean(false))
        case UInt8(ascii: "n"): return try parseWord("null", .null)
        default: return .number(try parseNumber())
        }
    }

    private mutating func parseObject(depth: Int) throws(InvalidValue) -> JSONValue {
        try checkDepth(depth)
        offset += 1
        var members: [JSONValue.Member] = []
        skipWhitespace()
        if accept("}") { return .object(members) }
        repeat {
            skipWhitespace()
            guard next == UInt8(ascii: "\"") else { throw malformed("A name is missing") }
            let name: String = try parseString()
            skipWhitespace()
            guard accept(":") else { throw malformed("':' is missing") }
            members.append(JSONValue.Member(name: name, value: try parseValue(depth: depth)))
            skipWhitespace()
        } while accept(",")
        guard accept("}") else { throw malformed("'}' is missing") }
        return .object(members)
    }

    private mutating func parseArray(depth: Int) throws(InvalidValue) -> JSONValue {
        try checkDepth(depth)
        offset += 1
        var elements: [JSONValue] = []
        skipWhitespace()
        if accept("]") { return .array(elements) }
        repeat {
            elements.append(try parseValue(depth: depth))
            skipWhitespace()
        } while accept(",")
        guard accept("]") else { throw malformed("']' is missing") }
        return .array(elements)
    }

    private mutating func parseString() throws(InvalidValue) -> String {
        offset += 1
        var bytes: [UInt8] = []
        while let byte = next {
            offset += 1
            switch byte {
            case UInt8(ascii: "\""): return String(decoding: bytes, as: UTF8.self)
            case UInt8(ascii: "\\"): bytes += try parseEscape()
            case 0..<0x20: throw malformed("A control character in a string")
            default: bytes.append(byte)
            }
        }
        throw malformed("A string is not closed")
    }

    private mutating func parseEscape() throws(InvalidValue) -> [UInt8] {
        guard let letter = next else { throw malformed("A string is not closed") }
        offset += 1
        switch letter {
        case UInt8(ascii: "\""), UInt8(ascii: "\\"), UInt8(ascii: "/"): return [letter]
        case UInt8(ascii: "b"): return [0x08]
        case UInt8(ascii: "f"): return [0x0C]
        case UInt8(ascii: "n"): return [0x0A]
        case UInt8(ascii: "r"): return [0x0D]
        case UInt8(ascii: "t"): return [0x09]
        case UInt8(ascii: "u"):
            var code: UInt32 = try parseUnit()
            if code >> 10 == 0x36 {
                guard accept("\\"), accept("u") else { throw malformed("Half a surrogate pair") }
                let low: UInt32 = try parseUnit()
                guard low >> 10 == 0x37 else { throw malformed("Half a surrogate pair") }
                code = 0x10000 + (code & 0x3FF) << 10 + low & 0x3FF
            }
            guard let scalar = Unicode.Scalar(code) else { throw malformed("Half a surrogate pair") }
            return Array(String(Character(scalar)).utf8)
        default: throw malformed("An unknown escape")
        }
    }

    private mutating func parseUnit() throws(InvalidValue) -> UInt32 {
        var code: UInt32 = 0
        for _ in 0..<4 {
            guard let character = next, let digit = Hexadecimal.value(of: character) else {
                throw malformed("Four hexadecimal digits are missing")
            }
            code = code << 4 | UInt32(digit)
            offset += 1
        }
        return code
    }

    private mutating func parseNumber() throws(InvalidValue) -> String {
        let start = offset
        _ = accept("-")
        let whole: Int = skipDigits()
        let hasLeadingZero: Bool = whole > 1 && text[offset - whole] == UInt8(ascii: "0")
        guard whole > 0, !hasLeadingZero else { throw malformed("A value is missing or malformed") }
        if accept(".") {
            guard skipDigits() > 0 else { throw malformed("A number without digits after the point") }
        }
        if accept("e") || accept("E") {
            if !accept("+") { _ = accept("-") }
            guard skipDigits() > 0 else { throw malformed("A number without digits in the exponent") }
        }
        return String(decoding: text[start..<offset], as: UTF8.self)
    }

    private mutating func parseWord(_ word: StaticString, _ value: JSONValue) throws(InvalidValue) -> JSONValue {
        let bytes = Array(word.description.utf8)
        guard offset + bytes.count <= text.count, text[offset..<(offset + bytes.count)].elementsEqual(bytes) else {
            throw malformed("An unknown word")
        }
        offset += bytes.count
        return value
    }

    private var next: UInt8? { offset < text.count ? text[offset] : nil }

    private mutating func accept(_ character: Unicode.Scalar) -> Bool {
        guard next == UInt8(ascii: character) else { return false }
        offset += 1
        return true
    }

    private mutating func skipDigits() -> Int {
        let start = offset
        while let character = next, character >= UInt8(ascii: "0"), character <= UInt8(ascii: "9") { offset += 1 }
        return offset - start
    }

    private mutating func skipWhitespace() {
        while let character = next, character == 0x20 || character == 0x09 || character == 0x0A || character == 0x0D {
            offset += 1
        }
    }

    private func checkDepth(_ depth: Int) throws(InvalidValue) {
        guard depth <= JSONValue.maximumDepth else { throw malformed("The JSON text is nested too deeply") }
    }

    private func malformed(_ what: String) -> InvalidValue {
        InvalidValue("\(what), at offset \(offset) of the JSON text")
    }
}
