/// A change as a feed describes it: cells and tombstones with their timestamps, not the statement that wrote them.
package enum ModelFeedChange {
    /// One end of a range in clustering order. An empty prefix means unbounded.
    package typealias Bound = (prefix: [ModelValue], isInclusive: Bool)
    /// The expiry is a period, or `Int.max`.
    package typealias Times = (timestamp: Int64, expiry: Int)

    case marker(Times)
    /// A nil value is a tombstone. Without an element, it covers the entire collection.
    case cell(ModelColumn, element: ModelValue?, value: ModelValue?, Times)
    case rangeDeletion(start: Bound, end: Bound, timestamp: Int64)
    case partitionDeletion(timestamp: Int64)
}

extension ModelPartition {
    mutating func replay(_ change: ModelFeedChange, at clustering: [ModelValue], in table: ModelTable) {
        switch change {
        case .marker(let times):
            let cell: ModelCell = ModelCell(value: .boolean(true), timestamp: times.timestamp, expiry: times.expiry)
            if let marker = rows[clustering]?.marker, !cell.supersedes(marker) { return }
            rows[clustering, default: ModelRow()].marker = cell
        case .cell(let column, let element, let value, let times):
            var row: ModelRow = column.kind == .static ? statics : rows[clustering] ?? ModelRow()
            if column.type.isMultiCell, element == nil {
                row.deleteCollection(column, upTo: times.timestamp)
            } else {
                let cell: ModelCell = ModelCell(value: value, timestamp: times.timestamp, expiry: times.expiry)
                row.store(cell, in: column, at: element)
            }
            if column.kind == .static { statics = row } else { rows[clustering] = row }
        case .rangeDeletion(let start, let end, let timestamp):
            for lower in ModelPartition.alternatives(start, isStart: true, table.clustering) {
                for upper in ModelPartition.alternatives(end, isStart: false, table.clustering) {
                    rangeDeletions.append((lower + upper, timestamp))
                }
            }
        case .partitionDeletion(let timestamp): deletion = max(deletion, timestamp)
        }
    }

    /// Expands a bound into alternatives, one for each column that can differ first. A row is within the bound if it
    /// satisfies all relations of any alternative.
    private static func alternatives(_ bound: ModelFeedChange.Bound, isStart: Bool, _ columns: [ModelColumn])
        -> [[ModelRelation]]
    {
        var (alternatives, equalities): ([[ModelRelation]], [ModelRelation]) = ([], [])
        for (column, value) in zip(columns, bound.prefix) {
            let comparison: ModelOperator = isStart == (column.kind == .ascending) ? .greater : .less
            alternatives.append(equalities + [.compare(column, comparison, value)])
            equalities.append(.compare(column, .equal, value))
        }
        return bound.isInclusive || bound.prefix.isEmpty ? alternatives + [equalities] : alternatives
    }
}
