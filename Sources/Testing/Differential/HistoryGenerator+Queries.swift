import Primitives
import ReferenceModel

extension HistoryGenerator {
    mutating func query() -> ModelQuery {
        var query: ModelQuery = ModelQuery()
        switch pools.random.below(12) {
        case 10 where !table.regulars.isEmpty:
            // The typical query for an index.
            query.relations = [filter(on: pools.pick(table.regulars))]
            query.allowsFiltering = true
            return query
        case 11 where !recentRows.isEmpty:
            query.relations = pools.pick(recentRows)
            query.selectors = pools.some(of: table.regulars, atMost: 3).map(ModelSelector.column)
            return query
        case 0..<2:
            // The single-row read, which has the most fast paths.
            query.relations = equalities(table.partitionKey + table.clustering, allowsIn: false)
            query.selectors = pools.some(of: table.columns, atMost: 2).map(ModelSelector.column)
            return query
        case 2..<6:
            query.relations = equalities(table.partitionKey, allowsIn: true)
            let isSinglePartition: Bool = query.relations.allSatisfy { if case .compare = $0 { true } else { false } }
            if isSinglePartition, pools.random.oneIn(3) { query.reversed = table.clustering.first }
        case 6: query.relations = tokenRange()
        default: break
        }
        if pools.random.oneIn(3) { query.limit = pools.pick([1, 2, 3, 7, 30]) }
        if pools.random.oneIn(12) {
            query.isDistinct = true
            query.reversed = nil
            query.selectors = (table.partitionKey + table.statics).map(ModelSelector.column)
            return query
        }
        restrictRows(&query)
        select(&query)
        return query
    }

    mutating func tokenRange() -> [ModelRelation] {
        let key: [ModelColumn] = table.partitionKey
        let tokens: [Int64] = (0..<2).map { _ in ModelToken.of(key.map { pools.value(of: $0) }) }.sorted()
        let bounds: [ModelRelation] = [
            .token(key, pools.pick([.greater, .atLeast]), tokens[0]),
            .token(key, pools.pick([.less, .atMost]), tokens[1]),
        ]
        return pools.some(of: bounds, atMost: 2)
    }

    private mutating func restrictRows(_ query: inout ModelQuery) {
        let restrictsPartitionKey: Bool = query.relations.contains { if case .token = $0 { false } else { true } }
        let isScan: Bool = query.relations.isEmpty
        var candidates: [ModelColumn] = table.regulars + table.regulars + table.statics
        if pools.random.oneIn(restrictsPartitionKey ? 2 : 5) {
            query.relations += slice(allowsIn: true)
            query.allowsFiltering = !restrictsPartitionKey
        } else {
            candidates += table.clustering
        }
        if isScan, table.partitionKey.count > 1 { candidates.append(pools.pick(table.partitionKey)) }
        guard restrictsPartitionKey ? pools.random.oneIn(4) : !pools.random.oneIn(3) else { return }
        var filtered: [ModelColumn] = []
        for column in pools.some(of: candidates, atMost: pools.pick([1, 1, 3])) where !filtered.contains(column) {
            // After a range, Cassandra rejects a relation on a later clustering column.
            if column.isClustering, filtered.contains(where: \.isClustering) { continue }
            filtered.append(column)
            query.relations.append(filter(on: column))
        }
        query.allowsFiltering = true
    }

    private mutating func select(_ query: inout ModelQuery) {
        let shape: Int = pools.random.below(10)
        if shape == 0 || shape == 1 {
            let scalars: [ModelColumn] = table.columns.filter(\.type.isScalar)
            query.selectors = [.count(nil)]
            for column in pools.some(of: scalars, atMost: 2) {
                query.selectors.append(pools.pick([.count(column), .minimum(column), .maximum(column)]))
            }
            guard shape == 1 else { return }
            query.groups = table.partitionKey + table.clustering.prefix(pools.random.below(table.clustering.count + 1))
            query.selectors += pools.some(of: table.columns, atMost: 2).map(ModelSelector.column)
        } else if shape < 7 {
            query.selectors = pools.some(of: table.columns, atMost: 4).map { selector(of: $0) }
        }
        if pools.random.oneIn(5) { query.perPartitionLimit = pools.pick([1, 2, 5]) }
    }

    private mutating func selector(of column: ModelColumn) -> ModelSelector {
        guard !column.isKey, !hasCounters, pools.random.oneIn(4) else { return .column(column) }
        if case .map(let key, _) = column.type { return .element(column, key: pools.part(key)) }
        guard !column.type.isMultiCell else { return .column(column) }
        return usesExplicitTimestamps && pools.random.oneIn(2) ? .writeTime(column) : .timeToLive(column)
    }
}
