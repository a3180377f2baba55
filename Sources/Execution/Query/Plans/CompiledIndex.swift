import CQL
package import DataModel
package import Storage

/// An index as plans see it: which restrictions it serves, and which terms they search for.
package final class CompiledIndex: Sendable {
    package let definition: IndexDefinition
    package let column: CompiledColumn
    package let target: Storage.IndexTarget

    init(_ columnIndex: ColumnIndex, _ column: CompiledColumn, of table: TableDefinition) {
        self.definition = columnIndex.index
        self.column = column
        self.target = IndexTarget(columnIndex.index, on: columnIndex.column, of: table)
    }

    private var type: CQLType { column.type }
    private var isText: Bool { type == .text || type == .ascii }
    /// Whether this is a vector index, which serves only ANN queries.
    var isVectorIndex: Bool { type.kind == .vector && definition.family == .attached }

    /// Whether the index serves range restrictions without ALLOW FILTERING, which requires the same value order as
    /// Cassandra's index.
    private var servesRanges: Bool {
        switch definition.family {
        case .plain: return false
        case .sasi: return !isText
        case .attached:
            switch type.kind {
            case .ascii, .text, .boolean, .uuid, .blob, .list, .set, .map, .tuple, .userDefined, .vector, .custom:
                return false
            default: return true
            }
        }
    }

    /// Returns whether it serves a restriction without ALLOW FILTERING, following Cassandra's rules for the index type.
    func serves(_ check: Filter.Check) -> Bool {
        if isVectorIndex { return false }
        if definition.isFullText { return check.textCondition != nil }
        switch (check, definition.part) {
        case (.compare(.equal, _), .whole), (.compare(.equal, _), .full): return target.analysis?.splitsText != true
        case (.compare(.notEqual, _), .whole), (.compare(.notEqual, _), .full): return definition.family == .attached
        case (.compare, .whole), (.between, .whole): return servesRanges
        case (.contains, .values), (.containsKey, .keys), (.entry(_, .equal, _, _, _), .entries): return true
        case (.like, .whole): return definition.family == .sasi && isText
        default: return false
        }
    }

    /// Returns the text analysis that applies to a filter, or nil if the text is compared verbatim.
    func analysis(for condition: Filter) -> TermAnalysis? {
        guard condition.column === column, !definition.isFullText, let analysis = target.analysis else { return nil }
        switch (condition.check, definition.part) {
        case (.compare(.equal, _), .whole), (.compare(.notEqual, _), .whole), (.isIn, .whole), (.isNotIn, .whole):
            return analysis.splitsText ? nil : analysis
        case (.like, .whole), (.contains, .values), (.containsKey, .keys), (.notContains, .values),
            (.notContainsKey, .keys):
            return analysis
        default: return nil
        }
    }

    /// Returns whether the index serves an `inet` range filter in which IPv4 addresses compare in their IPv6 form.
    /// Clustering columns keep their own order.
    func comparesAsIPv6(_ condition: Filter) -> Bool {
        condition.column === column && definition.family == .attached && type == .inet && column.kind != .clustering
            && condition.isRange
    }

    /// Returns whether it can find the rows that match a restriction, even if that restriction needs ALLOW FILTERING.
    func canSearch(_ condition: Filter) -> Bool {
        guard condition.column === column else { return false }
        if let analysis = condition.analysis {
            if condition.isRange { return ordersValues && analysis == target.analysis }
            // The terms are useless for text that another index has analyzed differently.
            guard analysis == self.analysis(for: condition) else { return false }
        }
        let check: Filter.Check = condition.check.simplified
        if serves(check) || servesMembership(check) { return true }
        if isVectorIndex || target.analysis != nil || definition.isFullText { return false }
        switch check {
        case .compare(let comparison, _): return definition.part == .whole && comparison != .notEqual
        case .isIn, .between: return definition.part == .whole
        default: return false
        }
    }

    /// Whether the index keeps whole values in their order, for ORDER BY.
    var ordersValues: Bool {
        definition.family == .attached && definition.part == .whole && !isVectorIndex && !definition.isFullText
            && !column.mayBeUnordered
    }

    /// Whether the check is an IN that a storage-attached index can search for.
    func servesMembership(_ check: Filter.Check) -> Bool { if case .isIn = check { ordersValues } else { false } }
}
