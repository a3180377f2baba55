import Primitives

/// The lexical kind of a CQL constant, which determines the types that accept it.
public enum LiteralKind: Sendable, Hashable {
    case string, integer, float, boolean, uuid, hexadecimal, duration
}

/// Converts literals to serialized values.
extension CQLType {
    /// Whether this type accepts a literal of the given kind.
    public func accepts(_ literal: LiteralKind) -> Bool {
        switch literal {
        case .string:
            switch kind {
            case .ascii, .text, .inet, .date, .time, .timestamp, .custom, .tuple, .userDefined: true
            default: false
            }
        case .integer:
            switch kind {
            case .bigint, .counter, .date, .decimal, .double, .duration, .float, .int, .smallint, .time, .timestamp,
                .tinyint, .varint:
                true
            default: false
            }
        case .float: kind == .decimal || kind == .double || kind == .float
        case .boolean: kind == .boolean
        case .uuid: kind == .uuid || kind == .timeuuid
        case .hexadecimal: kind == .blob || kind == .custom
        case .duration: kind == .duration
        }
    }

    /// Parses the unquoted text of a constant as a value of this scalar type.
    ///
    /// Empty text becomes the empty value if the type has one.
    ///
    /// - Throws: `InvalidValue` for malformed text, numbers out of range, and compound types.
    public func valueBytes(ofText text: String) throws(InvalidValue) -> [UInt8] {
        if text.isEmpty, kind.hasEmptyText { return [] }
        switch kind {
        case .text: return Array(text.utf8)
        case .ascii: return try CQLType.ascii(text)
        case .tinyint: return try CQLType.integer(text, Int8.self, "Unable to make byte from '")
        case .smallint: return try CQLType.integer(text, Int16.self, "Unable to make short from '")
        case .int: return try CQLType.integer(text, Int32.self, "Unable to make int from '")
        case .bigint, .counter: return try CQLType.integer(text, Int64.self, "Unable to make long from '")
        case .varint:
            guard let number = BigInteger(text: text) else { throw parseError("unable to make int from '", text) }
            return number.twosComplement
        case .decimal:
            guard let bytes = DecimalText.valueBytes(text) else {
                throw parseError("unable to make BigDecimal from '", text)
            }
            return bytes
        case .float:
            guard let number = FloatingPointText.parse(text, as: Float.self) else {
                throw parseError("Unable to make float from '", text)
            }
            return CQLType.bytes(number.bitPattern)
        case .double:
            guard let number = FloatingPointText.parse(text, as: Double.self) else {
                throw parseError("Unable to make double from '", text)
            }
            return CQLType.bytes(number.bitPattern)
        case .boolean:
            switch text.lowercased() {
            case "true": return [1]
            case "false": return [0]
            default: throw parseError("unable to make boolean from '", text)
            }
        case .custom:
            if case .custom(let className) = self, let layout = CompositeLayout(className: className) {
                return try layout.valueBytes(ofText: text)
            }
            return try CQLType.blob(text)
        case .blob: return try CQLType.blob(text)
        case .date: return CQLType.bytes(try DateText.days(text))
        case .time: return CQLType.bytes(try TimeOfDay.nanoseconds(text))
        case .timestamp: return CQLType.bytes(try TimestampText.milliseconds(text))
        case .duration: return try CQLDuration(text: text).valueBytes
        case .inet:
            guard let bytes = InternetAddressText.bytes(text) else {
                throw parseError("Unable to make inet address from '", text)
            }
            return bytes
        case .uuid, .timeuuid:
            guard let identifier = UUID(text: text) else { throw parseError("Unable to make UUID from '", text) }
            guard kind == .uuid || identifier.version == 1 else {
                throw InvalidValue("TimeUUID supports only version 1 UUIDs")
            }
            return identifier.bytes
        case .tuple, .userDefined: return try tupleBytes(ofText: text)
        case .list, .set, .map, .vector:
            throw InvalidValue("A value of type \(cqlName) cannot be made from '\(text)'")
        }
    }

    private func parseError(_ start: String, _ text: String) -> InvalidValue {
        InvalidValue("\(start)\(text.prefix(256))'")
    }

    private static func integer<Number: FixedWidthInteger>(
        _ text: String, _ type: Number.Type, _ errorPrefix: String
    ) throws(InvalidValue) -> [UInt8] {
        guard let number = Number(text) else { throw InvalidValue("\(errorPrefix)\(text.prefix(256))'") }
        return bytes(number)
    }

    static func bytes(_ number: some FixedWidthInteger) -> [UInt8] {
        withUnsafeBytes(of: number.bigEndian) { [UInt8]($0) }
    }

    private static func ascii(_ text: String) throws(InvalidValue) -> [UInt8] {
        if let nonASCII = text.unicodeScalars.first(where: { !$0.isASCII }) {
            throw InvalidValue(
                "Invalid ASCII character in string literal: java.nio.charset.UnmappableCharacterException: "
                    + "Input length = \(String(nonASCII).utf16.count)")
        }
        return Array(text.utf8)
    }

    private static func blob(_ text: String) throws(InvalidValue) -> [UInt8] {
        let hasHexPrefix: Bool = text.hasPrefix("0x") || text.hasPrefix("0X")
        let digits: Substring = text.dropFirst(hasHexPrefix ? 2 : 0)
        guard let bytes = Hexadecimal.bytes(of: digits.utf8) else {
            throw InvalidValue("cannot parse '\(digits.prefix(256))' as hex bytes")
        }
        return bytes
    }

    /// Parses `field:field`. `@` is null, and a backslash escapes a colon or `@` within a field.
    private func tupleBytes(ofText text: String) throws(InvalidValue) -> [UInt8] {
        var fields: [[UInt8]] = [[]]
        var isEscaped = false
        for byte in text.utf8 {
            if byte == UInt8(ascii: ":"), !isEscaped {
                fields.append([])
            } else {
                fields[fields.count - 1].append(byte)
            }
            isEscaped = byte == UInt8(ascii: "\\") && !isEscaped
        }
        guard fields.count <= parts.count else {
            throw InvalidValue(
                "Invalid tuple literal: too many elements. Type \(cqlName) expects \(parts.count) but got "
                    + "\(fields.count)"
            )
        }
        var values: [[UInt8]?] = []
        for (field, type) in zip(fields, parts) {
            let plain: [UInt8] = field.replacing("\\:".utf8, with: ":".utf8).replacing("\\@".utf8, with: "@".utf8)
            let isNull: Bool = field == [UInt8(ascii: "@")]
            values.append(isNull ? nil : try type.valueBytes(ofText: String(decoding: plain, as: UTF8.self)))
        }
        return CollectionValue.tuple(values)
    }
}

extension ValueKind {
    /// Whether empty text is parsed as the empty value.
    fileprivate var hasEmptyText: Bool {
        switch self {
        case .tinyint, .smallint, .date, .time, .duration, .list, .set, .map, .tuple, .userDefined, .vector: false
        default: true
        }
    }
}

/// Parses and prints `float` and `double` values.
enum FloatingPointText {
    /// Parses `[+-]digits[.digits][E[+-]digits]`, `NaN`, `Infinity` or `-Infinity`. Returns nil for any other text.
    static func parse<Number: BinaryFloatingPoint & LosslessStringConvertible>(
        _ text: String, as type: Number.Type
    ) -> Number? {
        switch text.lowercased() {
        case "nan", "-nan": return .nan
        case "infinity", "+infinity": return .infinity
        case "-infinity": return -.infinity
        default: break
        }
        let isNumber: Bool = text.utf8.allSatisfy { byte in
            switch byte {
            case UInt8(ascii: "0")...UInt8(ascii: "9"), UInt8(ascii: "."), UInt8(ascii: "e"), UInt8(ascii: "E"),
                UInt8(ascii: "+"), UInt8(ascii: "-"):
                true
            default: false
            }
        }
        return isNumber ? Number(text) : nil
    }

    /// Returns the shortest text that round-trips, in Java's format: `1.0`, `1.5E10`, `NaN`.
    static func text<Number: BinaryFloatingPoint & CustomStringConvertible>(_ number: Number) -> String {
        if number.isNaN { return "NaN" }
        if number.isInfinite { return number < 0 ? "-Infinity" : "Infinity" }
        let sign: String = number.sign == .minus ? "-" : ""
        if number == 0 { return sign + "0.0" }
        let (digits, exponent) = decimal(number.magnitude.description)
        // Like Java, use plain notation between 10⁻³ and 10⁷.
        if exponent > -3, exponent <= 7 {
            let zeros: String = String(repeating: "0", count: max(0, -exponent))
            let padding: String = String(repeating: "0", count: max(0, exponent - digits.utf8.count))
            let whole: String = exponent <= 0 ? "0" : String(digits.prefix(exponent)) + padding
            let fraction: String = exponent <= 0 ? zeros + digits : String(digits.dropFirst(exponent))
            return sign + whole + "." + (fraction.isEmpty ? "0" : fraction)
        }
        let fraction: Substring = digits.dropFirst()
        return "\(sign)\(digits.prefix(1)).\(fraction.isEmpty ? "0" : fraction)E\(exponent - 1)"
    }

    /// Splits the standard library's description, such that the number is 0.digits × 10^exponent.
    private static func decimal(_ text: String) -> (digits: String, exponent: Int) {
        let halves = text.split(separator: "e", maxSplits: 1)
        let mantissa: Substring = halves.first ?? "0"
        var exponent: Int = halves.count > 1 ? Int(halves[1]) ?? 0 : 0
        let parts = mantissa.split(separator: ".", maxSplits: 1, omittingEmptySubsequences: false)
        let whole: Substring = parts.first ?? "0"
        exponent += whole.utf8.count
        var digits: Substring = Substring(whole + (parts.count > 1 ? parts[1] : ""))
        while digits.utf8.count > 1, digits.hasPrefix("0") {
            digits = digits.dropFirst()
            exponent -= 1
        }
        while digits.utf8.count > 1, digits.hasSuffix("0") { digits = digits.dropLast() }
        return (String(digits), exponent)
    }
}
