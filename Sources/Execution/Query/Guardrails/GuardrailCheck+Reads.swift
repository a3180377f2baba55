import CQL
import DataModel

/// Guardrails on SELECT.
extension GuardrailCheck {
    /// - Parameters:
    ///   - isReplicated: whether the table has more than one replica.
    ///   - sstableCount: the SSTables of the table on the coordinator's shard.
    mutating func read(
        _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext, isReplicated: Bool, sstableCount: Int
    ) throws(CQLError) {
        let (table, restrictions): (CompiledTable, Restrictions) = (plan.table, plan.restrictions)
        if plan.groupColumnCount > 0 { try use(.groupBy) }
        if restrictions.allowsFiltering, !SystemKeyspaceNames.isSystem(table.keyspace) { try use(.allowFiltering) }
        try provide([context.consistency.name], to: .readConsistency)
        let served: [IndexUse] = plan.indexes.flatMap(\.leaves).filter { use in
            use.checks.contains { use.index.serves($0) }
        }
        let indexes: [CompiledIndex] =
            served.map(\.index) + plan.order.indexes
        if !restrictions.namesPartitions, !indexes.isEmpty {
            try use(.unrestrictedIndexQuery)
            for index in indexes where index.definition.family == .attached {
                try limit(.sstablesPerIndexQuery, sstableCount, of: index.definition.name)
            }
        }
        try checkPartitionProduct(restrictions, table, bindings)
        if restrictions.namesPartitions, !restrictions.namesOnePartition, settings.isSet(.partitionKeysInSelect) {
            try limit(.partitionKeysInSelect, try restrictions.partitionKeys(table, bindings).count, of: table.name)
        }
        try checkClusteringProduct(restrictions, table, bindings)
        if isReplicated, ![.one, .localOne, .nodeLocal].contains(context.consistency), plan.filtersIntersection {
            try use(.intersectFiltering)
        }
        if context.pageSize > settings.largestAllowed(.pageSize), try plan.isPaged(by: context.pageSize, bindings) {
            try limit(.pageSize, context.pageSize, of: table.name)
        }
    }

    mutating func checkPartitionProduct(_ restrictions: Restrictions, _ table: CompiledTable, _ bindings: Bindings)
        throws(CQLError)
    {
        try checkProduct(
            restrictions.partitionKey.map(ClusteringPart.column), table.partitionKey, bindings, of: "partition key")
    }

    mutating func checkClusteringProduct(_ restrictions: Restrictions, _ table: CompiledTable, _ bindings: Bindings)
        throws(CQLError)
    {
        let parts: [ClusteringPart] =
            restrictions.clustering.map(ClusteringPart.column) + (restrictions.clusteringTuples?.parts ?? [])
        try checkProduct(parts, table.clustering, bindings, of: "clustering key")
    }

    /// Checks the Cartesian product after each column, counting duplicate values, as Cassandra does.
    private mutating func checkProduct(
        _ parts: [ClusteringPart], _ columns: [CompiledColumn], _ bindings: Bindings, of subject: String
    ) throws(CQLError) {
        guard settings.isSet(.cartesianProduct) else { return }
        var (count, position): (Int, Int) = (1, 0)
        for part in parts {
            defer { position += part.columnCount }
            if case .column(.equal) = part { continue }
            let choiceCount: Int = try Restrictions.choices(
                part, columns[position..<(position + part.columnCount)], bindings
            ).count
            try limit(.cartesianProduct, count * choiceCount, of: subject)
            // No threshold is larger, and the next product cannot overflow.
            count = min(count * choiceCount, Int(Int32.max))
        }
    }
}

extension SelectPlan {
    /// Whether rows are filtered by several conditions whose cells may have been written to different replicas.
    fileprivate var filtersIntersection: Bool {
        let filters: [Filter] = restrictions.filters
        guard restrictions.allowsFiltering, filters.count > 1,
            !IndexPlanner(table, restrictions, isRanked: isRanked).isFullyServed
        else {
            return false
        }
        return filters.contains { $0.column.kind == .static }
            || Set(filters.filter { !$0.column.isPrimaryKey }.map(\.column.name)).count > 1
    }

    /// Returns false if a LIMIT makes the page size irrelevant.
    fileprivate func isPaged(by pageSize: Int, _ bindings: Bindings) throws(CQLError) -> Bool {
        if isRanked { return false }
        guard !isAggregate, let bytes = try limit?.evaluate(bindings).bytes, bytes.count == 4 else { return true }
        return bytes.reduce(0) { $0 << 8 | Int($1) } > pageSize
    }
}
