import CQL
package import DataModel
package import Storage

/// An index as plans see it: which conditions it serves, and the terms that they look for.
package final class CompiledIndex: Sendable {
    package let definition: IndexDefinition
    package let column: CompiledColumn
    package let target: Storage.IndexTarget

    init(_ found: ColumnIndex, _ column: CompiledColumn, of table: TableDefinition) {
        self.definition = found.index
        self.column = column
        self.target = IndexTarget(found.index, on: found.column, of: table)
    }

    private var type: CQLType { column.type }
    private var isText: Bool { type == .text || type == .ascii }
    /// Whether it only finds what is near.
    var isOfVectors: Bool {
        if case .vector = type { return definition.family == .attached }
        return false
    }

    /// Whether values lie in the index in an order that Cassandra's lie in too, so that it finds ranges without ALLOW
    /// FILTERING.
    private var hasRanges: Bool {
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

    /// Whether a condition needs no ALLOW FILTERING for this index: what Cassandra's kinds of indexes say.
    func serves(_ check: Filter.Check) -> Bool {
        if isOfVectors { return false }
        if definition.isFullText { return check.textCondition != nil }
        switch (check, definition.part) {
        case (.compare(.equal, _), .whole), (.compare(.equal, _), .full): return target.analysis?.splitsText != true
        case (.compare, .whole), (.between, .whole): return hasRanges
        case (.contains, .values), (.containsKey, .keys), (.entry(_, .equal, _, _, _), .entries): return true
        case (.like, .whole): return definition.family == .sasi && isText
        default: return false
        }
    }

    /// What it makes of the text that a condition compares; nil when that is compared as it is.
    func analysis(for condition: Filter) -> TextAnalysis? {
        guard condition.column === column, !definition.isFullText, let analysis = target.analysis else { return nil }
        switch (condition.check, definition.part) {
        case (.compare(.equal, _), .whole), (.isIn, .whole): return analysis.splitsText ? nil : analysis
        case (.like, .whole), (.contains, .values), (.containsKey, .keys): return analysis
        default: return nil
        }
    }

    /// Whether a condition is a range of addresses that it serves, in which IPv4 addresses have their IPv6 form. Clustering
    /// columns keep their own order.
    func comparesAsIPv6(_ condition: Filter) -> Bool {
        guard condition.column === column, definition.family == .attached, type == .inet, column.kind != .clustering
        else { return false }
        switch condition.check {
        case .compare(let comparison, _): return comparison.isRange
        case .between: return true
        default: return false
        }
    }

    /// Whether it finds the rows that a condition admits, though the condition may take ALLOW FILTERING.
    func finds(_ check: Filter.Check) -> Bool {
        if serves(check) { return true }
        if isOfVectors || target.analysis != nil || definition.isFullText { return false }
        switch check {
        case .compare(let comparison, _): return definition.part == .whole && comparison != .notEqual
        case .isIn, .between: return definition.part == .whole
        default: return false
        }
    }
}
