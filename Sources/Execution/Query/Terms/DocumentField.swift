import CQL
import DataModel

/// One column of an INSERT JSON document.
package struct DocumentField: Sendable {
    let name: String
    let type: CQLType
    /// All columns of the table. A document that names any other is rejected.
    let knownNames: Set<String>
    /// Whether a column that the document omits keeps its value. Otherwise it becomes null.
    let leavesUnset: Bool

    /// Parses a document into its values by column name.
    func parse(_ document: Expression, _ bindings: borrowing Bindings) throws(CQLError) -> [String: JSONValue] {
        guard let bytes = try document.evaluate(bindings).bytes else { throw DocumentField.nullDocumentError }
        try bindings.meter.add(16 * bytes.count)
        let text = String(decoding: bytes, as: UTF8.self)
        var found: [String: JSONValue] = [:]
        for member in try DocumentField.members(of: text) {
            let columnName = CQLType.jsonName(member.name)
            guard knownNames.contains(columnName) else {
                throw .invalid(message: "JSON values map contains unrecognized column: \(columnName)")
            }
            found[columnName] = member.value
        }
        return found
    }

    func value(in document: [String: JSONValue], _ meter: WorkMeter) throws(CQLError) -> TermValue {
        guard let found = document[name] else { return leavesUnset ? .unset : .null }
        try meter.add(json: found, as: type)
        do throws(InvalidValue) {
            return try type.valueBytes(ofWholeJSON: found).map(TermValue.bytes) ?? .null
        } catch { throw .invalid(message: "Error decoding JSON value for \(name): \(error.description)") }
    }

    private static let nullDocumentError = CQLError.invalid(message: "Got null for INSERT JSON values")

    private static func members(of text: String) throws(CQLError) -> [JSONValue.Member] {
        var reason = "it is not a JSON object"
        do throws(InvalidValue) {
            let document = try JSONValue(parsing: text)
            if case .object(let members) = document { return members }
            if document == .null { reason = "" }
        } catch { reason = error.description }
        if reason.isEmpty { throw nullDocumentError }
        throw .invalid(message: "Could not decode JSON string as a map: \(reason). (String was: \(text.prefix(256)))")
    }
}
