import CQL
import DataModel
import Storage

/// ORDER BY with ANN OF, BM25 OF or both, or with an indexed column.
extension SelectPlanner {
    /// Returns nil unless the statement orders by one column with a storage-attached index, and not by the clustering order.
    func valueOrdering(_ statement: SelectStatement, _ restrictions: Restrictions) -> ValueOrdering? {
        guard statement.orderBy.count == 1, let ordering = statement.orderBy.first, !ordering.isRanking,
            let index = table.indexes.first(where: { $0.column.name == ordering.column && $0.ordersValues })
        else { return nil }
        let isClustering: Bool = index.column.kind == .clustering
        if isClustering, statement.limit == nil { return nil }
        if isClustering, restrictions.namesPartitions, index.column.slot <= restrictions.clustering.count {
            return nil
        }
        return ValueOrdering(index: index, isDescending: ordering.isDescending)
    }

    mutating func ranking(
        _ statement: SelectStatement, _ restrictions: Restrictions, _ indexes: IndexPlanner
    ) throws(CQLError) -> RowOrder {
        let orderings: [Ordering] = statement.orderBy
        let kind: String = orderings.contains { $0.nearestTo != nil } ? "ANN" : "BM25"
        if orderings.count(where: { $0.nearestTo != nil }) > 1 {
            throw .invalid(message: "Cannot specify more than one ANN ordering")
        }
        var order: RowOrder = RowOrder()
        (order.sortsRows, order.valueOrdering) = (true, valueOrdering(statement, restrictions))
        guard order.valueOrdering != nil || orderings.allSatisfy(\.isRanking) else {
            throw .invalid(message: "\(kind) ordering does not support any other ordering")
        }
        if let column = order.valueOrdering?.index.column, column.type == .inet, column.kind != .clustering {
            throw .invalid(
                message:
                    "ORDER BY does not support the inet column \(column.name), whose ranges have another order than its index"
            )
        }
        if statement.isDistinct, !table.clustering.isEmpty, order.valueOrdering?.index.target.namesPartitions == false {
            throw .invalid(message: "SELECT DISTINCT can be ordered only by a static or partition key column")
        }
        for ordering in orderings {
            let column: CompiledColumn = try table.required(ordering.column)
            if let term = ordering.nearestTo {
                order.annOrdering = try annOrdering(column, to: term, ordering, statement)
            }
            guard let term = ordering.rankedBy else { continue }
            if order.textOrderings.contains(where: { $0.text.index.column === column }) {
                throw .invalid(message: "Cannot specify more than one BM25 ordering of column \(column.name)")
            }
            order.textOrderings.append(try bm25Ordering(column, by: term, ordering, statement))
            guard order.textOrderings[0].text.index.column.kind == column.kind else {
                throw .invalid(message: "BM25 ordering cannot combine static and regular columns")
            }
        }
        order.offset = try statement.offset.map { term throws(CQLError) in
            try binder.bind(term, to: .int, named: "[offset]")
        }
        guard statement.allowsFiltering || indexes.isEmpty || indexes.isFullyServed else {
            let subject: String =
                kind == "ANN"
                ? "ANN ordering by vector"
                : "\(order.valueOrdering == nil ? "BM25 ordering" : "ORDER BY") without ALLOW FILTERING"
            throw .invalid(message: "\(subject) requires all restricted column(s) to be indexed")
        }
        guard statement.limit != nil else {
            if order.valueOrdering != nil {
                throw .invalid(message: "ORDER BY an indexed column must have a limit. Add LIMIT")
            }
            throw .invalid(
                message: "Top-K queries must have a limit specified and the limit must be less than the query page size"
            )
        }
        return order
    }

    private mutating func annOrdering(
        _ column: CompiledColumn, to term: Term, _ ordering: Ordering, _ statement: SelectStatement
    ) throws(CQLError) -> ANNOrdering {
        guard case .vector(let element, _) = column.type else {
            throw .invalid(
                message: "Unexpected receiver type '\(column.type.cqlName)'; only list and vector are expected")
        }
        let vector: Expression = try binder.bind(term, to: column.type, named: column.name)
        guard element == .float else {
            throw .invalid(message: "ANN ordering is only supported on float vector indexes")
        }
        guard let index = table.indexes.first(where: { $0.column === column && $0.isVectorIndex }) else {
            throw .invalid(message: "ANN ordering by vector requires the column to be indexed")
        }
        if ordering.isDescending { throw .invalid(message: "Descending ANN ordering is not supported") }
        if statement.isDistinct, !table.clustering.isEmpty, column.kind == .regular || column.kind == .clustering {
            throw .invalid(message: "SELECT DISTINCT with ANN OF requires a static or partition key vector column")
        }
        return ANNOrdering(index: index, vector: vector)
    }

    private mutating func bm25Ordering(
        _ column: CompiledColumn, by term: Term, _ ordering: Ordering, _ statement: SelectStatement
    ) throws(CQLError) -> TextOrdering {
        guard table.textIndex(on: column) != nil,
            let condition = TextCondition(
                column, of: table, ordering.isPrefix ? .prefix : .any,
                try binder.bind(term, to: .text, named: column.name))
        else { throw TextCondition.missingIndex("BM25 ordering", column) }
        if ordering.isDescending {
            throw .invalid(message: "BM25 ordering returns the best rows first, and does not take DESC")
        }
        if statement.isDistinct, !table.clustering.isEmpty, column.kind == .regular {
            throw .invalid(message: "SELECT DISTINCT with BM25 OF requires a static column")
        }
        let weight: Expression? = try ordering.weight.map { term throws(CQLError) in
            try binder.bind(term, to: .float, named: "weight(\(column.name))")
        }
        return TextOrdering(text: condition, weight: weight)
    }
}

extension Ordering {
    var isRanking: Bool { nearestTo != nil || rankedBy != nil }
}
