import DataModel

/// The steps of a SELECT that names its partitions, and needs no sorting. It checks indexed conditions as filters.
final class FastRead: Sendable {
    let plan: SelectPlan
    let keys: FastKeys
    let limit: FastSource?
    let perPartitionLimit: FastSource?
    let computed: ComputedValues
    /// Whether `SelectRun` needs the bound values, for filters or selectors.
    let evaluatesValues: Bool
    /// Whether the statement reads single-cell columns of one row by its full primary key, which needs no cursor.
    let isOneRow: Bool

    static func supports(_ plan: SelectPlan) -> Bool {
        let restrictions: Restrictions = plan.restrictions
        return restrictions.namesPartitions && !restrictions.hasTokenRange && !plan.isRanked
            // Only the search rejects a pattern that its index does not serve.
            && !plan.indexes.flatMap(\.leaves).contains(where: \.isLike)
            && !plan.sortsRows && plan.textCalls.isEmpty && !restrictions.filters.contains(where: \.analyzesText)
            && plan.grouping.function == nil && (restrictions.namesOnePartition || !plan.isAggregate)
            && plan.warnings.isEmpty && !plan.callsUserFunctions
            // The masks of copied keys depend on the partitions that are read.
            && (plan.table.copiedKeys == nil || plan.masked == nil && plan.restrictedMasks.isEmpty)
            && TableFeatures(of: plan.table).isSubset(of: .hotReads)
    }

    init(_ plan: SelectPlan, markerCount: Int) {
        var computed: ComputedValues = ComputedValues(markerCount: markerCount)
        let table: CompiledTable = plan.table
        let selectors: [CompiledSelector] = plan.outputs.map(\.selector) + plan.aggregates.compactMap(\.argument)
        let keys: FastKeys = FastKeys(plan.restrictions, table, &computed)
        let evaluatesValues: Bool = !plan.restrictions.filters.isEmpty || selectors.contains(where: \.mayUseMarkers)
        self.perPartitionLimit = plan.perPartitionLimit.map { computed.source(of: $0) }
        self.limit = plan.limit.map { computed.source(of: $0) }
        (self.plan, self.keys, self.computed, self.evaluatesValues) = (plan, keys, computed, evaluatesValues)
        self.isOneRow =
            keys.isOneSlice && keys.clustering.count == table.clustering.count && plan.limit == nil
            && plan.perPartitionLimit == nil
            && plan.returnsEveryRow && !evaluatesValues && plan.hasPlainRows
    }

    /// Whether binding literals to its markers gives the same result as parsing them in place.
    var acceptsLiterals: Bool {
        !evaluatesValues
            && !(plan.restrictions.keyExpressions + computed.expressions).contains(where: \.hasNestedMarkers)
    }
}

extension CompiledSelector {
    fileprivate var mayUseMarkers: Bool {
        switch self {
        case .column, .aggregate: false
        case .cellTimes(let times): !times.steps.isEmpty
        case .term(let expression): !expression.markers.isEmpty
        case .call(_, let arguments): arguments.contains(where: \.mayUseMarkers)
        }
    }
}
