import DataModel

/// A guardrail with lists of values. The names and messages are those of Cassandra 5.0.
package enum ValuesGuardrail: String, CaseIterable, Sendable {
    case tableProperties = "table_properties"
    case readConsistency = "read_consistency_levels"
    case writeConsistency = "write_consistency_levels"

    /// What happens to the values of one list, in the order in which the lists are checked.
    package enum Treatment: String, CaseIterable, Sendable {
        case disallowed, ignored, warned
    }

    package var treatments: [Treatment] { self == .tableProperties ? Treatment.allCases : [.disallowed, .warned] }

    /// The values that a list may contain, in the order used in messages.
    package var choices: [String] {
        self == .tableProperties ? TableOptions.propertyNames.sorted() : Consistency.allCases.map(\.name)
    }

    func violation(_ found: [String], of listed: [String], _ treatment: Treatment) -> GuardrailViolation {
        let subject: String = self == .tableProperties ? "Table Properties" : rawValue.replacing("_", with: " ")
        let values: String = "values [\(found.joined(separator: ", "))]"
        let start: String =
            switch treatment {
            case .disallowed: "Provided \(values) are not allowed"
            case .ignored: "Ignoring provided \(values) as they are not supported"
            case .warned: "Provided \(values) are not recommended"
            }
        return GuardrailViolation(
            rawValue, "\(start) for \(subject) (\(treatment.rawValue) values are: [\(listed.joined(separator: ", "))])",
            isFailure: treatment == .disallowed)
    }
}
