/// Encodes JSON strings (RFC 8259, section 7).
enum JSONText {
    static func strings(_ texts: [String]) -> String { "[\(texts.map(string).joined(separator: ","))]" }

    /// - Parameter fields: names with values that are already JSON.
    static func object(_ fields: [(String, String)]) -> String {
        "{\(fields.map { "\(string($0.0)):\($0.1)" }.joined(separator: ","))}"
    }

    static func string(_ text: String) -> String {
        var quoted = "\""
        for scalar in text.unicodeScalars {
            switch scalar {
            case "\"": quoted += "\\\""
            case "\\": quoted += "\\\\"
            case "\n": quoted += "\\n"
            case "\r": quoted += "\\r"
            case "\t": quoted += "\\t"
            default:
                if scalar.value < 0x20 {
                    let digits = String(scalar.value, radix: 16)
                    quoted += "\\u" + String(repeating: "0", count: 4 - digits.count) + digits
                } else {
                    quoted.unicodeScalars.append(scalar)
                }
            }
        }
        return quoted + "\""
    }
}
