import DataModel

/// Names the likely reason why a field cannot be parsed.
enum FieldAdvice {
    static let nullMarkers: Set<String> = ["null", "none", "na", "n/a", "#n/a", "-", "nan", "nat", "<na>"]

    static func on(_ text: String, type: CQLType) -> String? {
        if nullMarkers.contains(text.lowercased()) {
            return "if it means null, use " + CopySetting.clause([CopySetting("null", text)])
        }
        if !type.parts.isEmpty, text.hasPrefix("["), text.contains(" "), !text.contains(",") {
            return "if it is a NumPy array, export it with tolist()"
        }
        if type == .duration, text.contains(" days") { return "write it like 1d2h30m" }
        guard text.contains(where: \.isNumber) else { return nil }
        if type == .date { return "DATEFORMAT reads other formats" }
        if type == .timestamp { return "DATETIMEFORMAT reads other formats" }
        guard CopyValues.isNumber(type) else { return nil }
        if text.contains(","), !text.contains(where: \.isLetter) { return "check DECIMALSEP and THOUSANDSSEP" }
        return text.unicodeScalars.first { !$0.isASCII }.map {
            "\($0.escaped(asASCII: true)) is not an ASCII character"
        }
    }
}
