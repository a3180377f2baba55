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

extension TableOptions {
    /// The properties of CREATE TABLE and ALTER TABLE.
    package static let propertyNames: Set<String> = [
        "additional_write_policy", "allow_auto_snapshot", "bloom_filter_fp_chance", "caching", "cdc", "comment",
        "compaction", "compression", "crc_check_chance", "default_time_to_live", "extensions", "gc_grace_seconds",
        "id", "incremental_backups", "max_index_interval", "memtable", "memtable_flush_period_in_ms",
        "min_index_interval", "read_repair", "speculative_retry", "tombstone_gc", "transactional_mode",
    ]
}
