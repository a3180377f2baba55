import DataModel

/// The spellings that cqlsh imports because Python's constructors accept them, although they are not CQL literals.
enum PythonSpelling {
    /// Returns the text with such spellings replaced by those of CQL. It does not validate the result.
    static func normalized(_ text: String, type: CQLType) -> String {
        switch type {
        case .uuid, .timeuuid: uuid(text)
        case .time: text.hasSuffix(".") && text.contains(":") ? text + "0" : text
        // PostgreSQL writes `\x`.
        case .blob where text.hasPrefix("0x") || text.hasPrefix("0X") || text.hasPrefix("\\x"): blob(text)
        case _ where CopyValues.isNumber(type): number(text)
        default: text
        }
    }

    private static func uuid(_ text: String) -> String {
        var bare: Substring = text.trimmingPrefix("urn:").trimmingPrefix("uuid:")
        if bare.first == "{", bare.last == "}" { bare = bare.dropFirst().dropLast() }
        var digits: [Character] = bare.filter { $0 != "-" }
        guard digits.count == 32 else { return text }
        for index in [20, 16, 12, 8] { digits.insert("-", at: index) }
        return String(digits)
    }

    private static func blob(_ text: String) -> String {
        let groups: [Substring] = text.dropFirst(2).split(whereSeparator: \.isWhitespace)
        return groups.allSatisfy { $0.count % 2 == 0 } ? "0x" + groups.joined() : text
    }

    /// A number may have the digits of any script, and an underscore between two of them.
    private static func number(_ text: String) -> String {
        switch text.lowercased() {
        case "inf", "+inf": return "Infinity"
        case "-inf": return "-Infinity"
        case "+nan": return "NaN"
        default: break
        }
        let scalars = Array(text.unicodeScalars)
        func digit(at index: Int) -> Int? {
            guard scalars.indices.contains(index), scalars[index].properties.numericType == .decimal else { return nil }
            return Character(scalars[index]).wholeNumberValue
        }
        var plain: String = ""
        for (index, scalar) in scalars.enumerated() {
            if scalar == "_", digit(at: index - 1) != nil, digit(at: index + 1) != nil { continue }
            plain += digit(at: index).map { String($0) } ?? String(scalar)
        }
        return plain
    }
}
