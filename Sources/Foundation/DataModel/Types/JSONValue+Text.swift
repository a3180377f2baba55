// The audit log and the trace exporter call these once per request.
extension JSONValue {
    package static func integer(_ value: Int) -> JSONValue { .number(String(value)) }

    /// Returns the number, or null for infinity and NaN, which JSON cannot represent.
    package static func decimal(_ value: Double) -> JSONValue {
        value.isFinite ? .number(String(value)) : .null
    }

    package static func texts(_ values: [String]) -> JSONValue { .array(values.map { .string($0) }) }

    package static func optional(_ value: String?) -> JSONValue { value.map { .string($0) } ?? .null }

    package static func optional(_ value: Int?) -> JSONValue { value.map { .integer($0) } ?? .null }

    /// An object with its members in this order.
    package static func record(_ members: KeyValuePairs<String, JSONValue>) -> JSONValue {
        .object(members.map { Member(name: $0.key, value: $0.value) })
    }

    /// The text of a string, number or boolean. Empty for any other value.
    package var plainText: String {
        switch self {
        case .string(let text), .number(let text): text
        case .boolean(let value): value ? "true" : "false"
        case .null, .array, .object: ""
        }
    }

    /// The value as JSON on one line.
    package var compactText: String {
        switch self {
        case .null: "null"
        case .boolean(let value): value ? "true" : "false"
        case .number(let digits): digits
        case .string(let text): JSONValue.quoted(text)
        case .array(let elements): "[" + elements.map(\.compactText).joined(separator: ",") + "]"
        case .object(let members):
            "{" + members.map { JSONValue.quoted($0.name) + ":" + $0.value.compactText }.joined(separator: ",") + "}"
        }
    }
}
