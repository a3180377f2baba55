import CQL
import DataModel

/// ORDER BY with ANN OF, BM25 OF, or one of each.
extension SelectPlanner {
    mutating func ranking(
        _ statement: SelectStatement, _ restrictions: Restrictions, _ indexes: IndexPlanner
    ) throws(CQLError) -> RowOrder {
        let orderings: [Ordering] = statement.orderBy
        let kind: String = orderings.contains { $0.nearestTo != nil } ? "ANN" : "BM25"
        if orderings.count(where: { $0.nearestTo != nil }) > 1 {
            throw .invalid(message: "Cannot specify more than one ANN ordering")
        }
        if orderings.count(where: { $0.rankedBy != nil }) > 1 {
            throw .invalid(message: "Cannot specify more than one BM25 ordering")
        }
        guard orderings.allSatisfy(\.isRanking) else {
            throw .invalid(message: "\(kind) ordering does not support any other ordering")
        }
        var order: RowOrder = RowOrder()
        order.sortsRows = true
        for ordering in orderings {
            let column: CompiledColumn = try table.required(ordering.column)
            if let term = ordering.nearestTo {
                order.annOrdering = try annOrdering(column, to: term, ordering, statement)
            }
            if let term = ordering.rankedBy {
                order.bm25Ordering = try bm25Ordering(column, by: term, ordering, statement)
            }
        }
        if order.bm25Ordering == nil, restrictions.namesPartitions, !restrictions.namesOnePartition {
            throw .invalid(
                message: "Select on indexed columns and with IN clause for the PRIMARY KEY are not supported")
        }
        guard statement.allowsFiltering || indexes.isEmpty || indexes.isFullyServed else {
            let subject: String = kind == "ANN" ? "ANN ordering by vector" : "BM25 ordering without ALLOW FILTERING"
            throw .invalid(message: "\(subject) requires all restricted column(s) to be indexed")
        }
        guard statement.limit != nil else {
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
    ) throws(CQLError) -> TextCondition {
        guard table.textIndex(on: column) != nil,
            let condition = TextCondition(column, of: table, .any, try binder.bind(term, to: .text, named: column.name))
        else { throw TextCondition.missingIndex("BM25 ordering", column) }
        if ordering.isDescending {
            throw .invalid(message: "BM25 ordering returns the best rows first, and does not take DESC")
        }
        if statement.isDistinct, !table.clustering.isEmpty, column.kind == .regular {
            throw .invalid(message: "SELECT DISTINCT with BM25 OF requires a static column")
        }
        return condition
    }
}

extension Ordering {
    var isRanking: Bool { nearestTo != nil || rankedBy != nil }
}
