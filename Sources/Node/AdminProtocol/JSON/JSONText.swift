package import DataModel

extension JSONValue {
    /// The value as indented JSON with one line per member and element, without a trailing newline.
    package var indentedText: String { indentedText(depth: 0) }

    private func indentedText(depth: Int) -> String {
        let margin = String(repeating: "  ", count: depth + 1)
        let end: String = "\n" + String(repeating: "  ", count: depth)
        switch self {
        case .array(let elements) where !elements.isEmpty:
            let lines: [String] = elements.map { margin + $0.indentedText(depth: depth + 1) }
            return "[\n" + lines.joined(separator: ",\n") + end + "]"
        case .object(let members) where !members.isEmpty:
            let lines: [String] = members.map { member in
                margin + JSONValue.quoted(member.name) + ": " + member.value.indentedText(depth: depth + 1)
            }
            return "{\n" + lines.joined(separator: ",\n") + end + "}"
        default:
            return compactText
        }
    }
}
