import CQL
package import DataModel

/// Validates values against their column's CHECK constraints before they are written.
enum ColumnChecks {
    /// - Parameter value: nil for null, which columns with constraints reject.
    static func check(_ value: [UInt8]?, of column: CompiledColumn) throws(CQLError) {
        guard let value else {
            try checkDeletion(of: column)
            throw .invalid(
                message: "Column value does not satisfy value constraint for column '\(column.name)' as it is null.")
        }
        for check in column.definition.checks { try ColumnChecks.check(value, check, column) }
    }

    /// Rejects the deletion of a NOT NULL column.
    static func checkDeletion(of column: CompiledColumn) throws(CQLError) {
        guard column.definition.checks.contains(where: { $0.subject == .notNull }) else { return }
        throw .invalid(message: "Column '\(column.name)' can not be set to null.")
    }

    private static func check(_ value: [UInt8], _ check: ColumnCheck, _ column: CompiledColumn) throws(CQLError) {
        let comparison: ComparisonOperator = ComparisonOperator(rawValue: check.comparison) ?? .equal
        let constraintText: String = check.text(for: column.definition)
        let messagePrefix = "Column value does not satisfy value constraint for column '\(column.name)'. "
        switch check.subject {
        case .notNull: return
        case .value:
            guard !Filter.holds(comparison, column.form.order(value, check.value)) else { return }
            throw .invalid(message: messagePrefix + "It should be \(constraintText)")
        case .json:
            do throws(InvalidValue) {
                _ = try JSONValue(parsing: String(decoding: value, as: UTF8.self))
            } catch {
                throw .invalid(
                    message: "Value for column '\(column.name)' violated JSON constraint as it is not a valid JSON.")
            }
        case .length, .octetLength:
            let countsCharacters: Bool = check.subject == .length && column.type != .blob
            let length: Int = countsCharacters ? String(decoding: value, as: UTF8.self).utf16.count : value.count
            let limit: Int = check.value.reduce(0) { $0 << 8 | Int($1) }
            guard !Filter.holds(comparison, length - limit) else { return }
            throw .invalid(
                message: messagePrefix + "It has a length of \(length) and it should be \(check.comparison) \(limit)")
        case .regexp:
            let pattern = String(decoding: check.value, as: UTF8.self)
            guard let compiled = column.patterns[check.value] else {
                throw .invalid(
                    message:
                        "Column '\(column.name)' accepts no values: its regular expression '\(pattern)' cannot be "
                        + "used. Remove it with ALTER TABLE … ALTER \(column.name) DROP CHECK")
            }
            guard let isMatch = compiled.matches(value) else {
                throw .invalid(
                    message:
                        "Matching the value of column '\(column.name)' with regular expression '\(pattern)' takes too "
                        + "many steps or too much memory")
            }
            guard isMatch != (comparison == .equal) else { return }
            throw .invalid(message: "Value does \(isMatch ? "" : "not ")match regular expression '\(pattern)'")
        }
    }
}

extension ColumnCheck {
    /// Returns the constraint as CQL text.
    package func text(for column: ColumnDefinition) -> String {
        guard subject.isCompared else { return subject.rawValue }
        let type: CQLType = subject == .value ? column.type : subject == .regexp ? .text : .int
        let left: String = subject == .value ? CQLIdentifier.quotedIfNeeded(column.name) : "\(subject.rawValue)()"
        return "\(left) \(comparison) \(type.cqlLiteral(of: value.span.bytes))"
    }
}
