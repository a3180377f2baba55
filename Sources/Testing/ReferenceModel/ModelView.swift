/// A materialized view of the table `t`. The model stores nothing for it, and computes it for each query.
package struct ModelView: Sendable {
    package let name: String
    /// The selected columns, with their kinds in the view.
    package let table: ModelTable
    /// Restrictions on primary key columns of the base table.
    package let restrictions: [ModelRelation]

    package init(name: String, table: ModelTable, restrictions: [ModelRelation]) {
        self.name = name
        self.table = table
        self.restrictions = restrictions
    }

    /// Arranges the base table's visible rows by the view's partition key, in its clustering order.
    func partitions(of rows: [VisibleRow]) -> [[ModelValue]: [VisibleRow]] {
        func values(_ row: VisibleRow, _ columns: [ModelColumn]) -> [ModelValue] {
            columns.compactMap { row.values[$0.name] }
        }
        let (key, clustering): ([ModelColumn], [ModelColumn]) = (table.partitionKey, table.clustering)
        let included: [VisibleRow] = rows.filter { row in
            values(row, key + clustering).count == key.count + clustering.count
                && restrictions.allSatisfy { $0.holds(for: row.values) }
        }
        return Dictionary(grouping: included) { values($0, key) }.mapValues { rows in
            rows.sorted { ReferenceModel.precedes(values($0, clustering), values($1, clustering), clustering) }
        }
    }
}
