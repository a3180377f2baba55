import CQL
import DataModel
import Query

/// The rules for a table or view as a whole, whichever statement has produced it.
///
/// A table that follows them can be created again from the text of DESCRIBE. The messages are those of Cassandra.
struct TableRules {
    let table: TableDefinition
    /// The table before the statement, or nil if it is new.
    var former: TableDefinition?
    /// `SchemaContext.isSnapshot`.
    let isSnapshot: Bool

    /// Throws the first violation that the statement adds. A table that an earlier release accepted can still be altered.
    func check() throws(CQLError) {
        let known: [[CQLError]]? = former.map { TableRules(table: $0, isSnapshot: isSnapshot).violations }
        for (rule, errors) in violations.enumerated() {
            let tolerated: [CQLError] = known?[rule] ?? []
            // The counts are compared because a message changes when its column is renamed.
            if errors.count > tolerated.count { throw errors.first { !tolerated.contains($0) } ?? errors[0] }
        }
    }

    /// The violations of each rule.
    private var violations: [[CQLError]] {
        let cells: [ColumnDefinition] = table.statics + table.regulars
        return [
            table.columns.compactMap(nestingViolation),
            (table.partitionKey + table.clustering).compactMap(keyViolation),
            table.indexes.compactMap { TableRules.violation(byIndexOn: $0.column, of: table) },
            violation(
                if: table.clustering.isEmpty && !table.statics.isEmpty,
                "Static columns are only useful (and thus allowed) if the table has at least one clustering column"),
            violation(
                if: table.isCounterTable && cells.contains { $0.type != .counter },
                "Cannot mix counter and non counter columns in the same table"),
            violation(
                if: table.isCounterTable && table.options.defaultTimeToLive > 0,
                "Cannot set default_time_to_live on a table with counters"),
            violation(
                if: (table.isCounterTable || table.isView) && table.options.transactionalMode != .off,
                "transactional_mode must be 'off' for the \(table.isView ? "materialized view" : "counter table") "
                    + "\(table.keyspace).\(table.name)"),
        ]
    }

    /// Why a column cannot have any index, or nil if it can.
    static func violation(byIndexOn column: ColumnDefinition, of table: TableDefinition) -> CQLError? {
        if table.isCounterTable { return .invalid(message: "Secondary indexes on counter tables aren't supported") }
        guard column.type.containsDuration else { return nil }
        return .invalid(message: "Secondary indexes are not supported on \(column.type.durationsText)")
    }

    private func violation(if isViolated: Bool, _ message: String) -> [CQLError] {
        isViolated ? [.invalid(message: message)] : []
    }

    /// One column cannot store a non-frozen user-defined type with multi-cell fields.
    private func nestingViolation(_ column: ColumnDefinition) -> CQLError? {
        guard case .userDefined(let type, true) = column.type, type.fieldTypes.contains(where: \.isMultiCell) else {
            return nil
        }
        let isAdded: Bool = former != nil && former?.column(named: column.name) == nil
        return .invalid(
            message: "Non-frozen UDTs with nested non-frozen collections are not supported"
                + (isAdded ? " for column \(column.name)" : ""))
    }

    private func keyViolation(_ column: ColumnDefinition) -> CQLError? {
        let problem: String
        switch column.type {
        case .userDefined(let type, isMultiCell: true):
            problem = "Invalid non-frozen user-defined type \"\(type.keyspace).\(type.name)\""
        case let type where type.isMultiCell: problem = "Invalid non-frozen collection type \(type.cqlName)"
        case .counter: problem = "counter type is not supported"
        // In Cassandra and in earlier releases, ALTER TYPE can add a duration to a key.
        case let type where type.containsDuration && !isSnapshot: problem = "duration type is not supported"
        default: return nil
        }
        return .invalid(message: "\(problem) for PRIMARY KEY column '\(column.name)'")
    }
}

extension TableDefinition {
    /// Unlike `isCounter`, this stays true when the last counter is dropped.
    var isCounterTable: Bool {
        isCounter || regulars.isEmpty && statics.isEmpty && droppedColumns.contains { $0.type == .counter }
    }
}
