import CQL
import DataModel

/// The clustering key that a write must specify, and the exceptions for compact tables.
extension ModificationPlanner {
    /// Rejects clustering restrictions in a statement that modifies only static columns, which is probably a mistake.
    func rejectClustering(_ restrictions: Restrictions, _ statement: String) throws(CQLError) {
        if restrictions.restrictsClustering {
            throw .invalid(
                message: "Invalid restrictions on clustering columns since the \(statement) statement modifies only "
                    + "static columns")
        }
    }

    /// Returns how many clustering values the written rows omit. Only dense tables allow this, at the end of the key.
    func omittedClusteringCount(given isGiven: (CompiledColumn) -> Bool) throws(CQLError) -> Int {
        let missing: [CompiledColumn] = table.clustering.filter { !isGiven($0) }
        guard let first = missing.first else { return 0 }
        guard table.definition.isDense, missing.count < table.clustering.count else {
            throw .invalid(message: "Some clustering keys are missing: \(missing.map(\.name).joined(separator: ", "))")
        }
        if let later = table.clustering[first.slot...].first(where: isGiven) {
            throw WhereAnalyzer.clusteringGapError(first.name, before: later.name)
        }
        for column in missing where !column.definition.checks.isEmpty { try ColumnChecks.check(nil, of: column) }
        return missing.count
    }

    /// The changes of an INSERT. Rows of a dense table have no row marker, so they need a cell, even a hidden one.
    func withCompactValue(_ changes: [ColumnChange]) throws(CQLError) -> [ColumnChange] {
        guard changes.isEmpty, table.definition.isDense, let value = table.regulars.first else { return changes }
        guard table.definition.hidesColumn(value.name) else {
            throw .invalid(message: "Column \(value.name) is mandatory for this COMPACT STORAGE table")
        }
        return [ColumnChange(column: value, action: .assign(.constant([])))]
    }
}

extension ModificationPlan.Kind {
    /// Whether written rows exist even without live cells.
    func writesMarker(in table: CompiledTable) -> Bool { self == .insert && !table.isCompact }
}

extension CompiledColumn {
    /// Checks a write whose clustering key starts with this column and is empty.
    func checkEmptyKey() throws(CQLError) {
        if rejectsEmptyKey { throw .invalid(message: "Invalid empty or null value for column \(name)") }
    }
}
