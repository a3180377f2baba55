package import DataModel

/// The created, altered and dropped tables of a keyspace, each sorted by name.
///
/// Tables are identified by ID, so a dropped and recreated table is a different table. An unchanged table costs one
/// comparison.
package struct TableDifference: Sendable {
    package private(set) var created: [TableDefinition] = []
    package private(set) var altered: [(before: TableDefinition, after: TableDefinition)] = []
    package private(set) var dropped: [TableDefinition] = []

    package init(from before: KeyspaceDefinition?, to after: KeyspaceDefinition?) {
        let old: [String: TableDefinition] = before?.tables ?? [:]
        let new: [String: TableDefinition] = after?.tables ?? [:]
        for (name, table) in new {
            guard let earlier = old[name], earlier.id == table.id else {
                created.append(table)
                continue
            }
            if earlier != table { altered.append((earlier, table)) }
        }
        for (name, table) in old where new[name]?.id != table.id { dropped.append(table) }
        created.sort(by: TableDifference.precedes)
        altered.sort { TableDifference.precedes($0.after, $1.after) }
        dropped.sort(by: TableDifference.precedes)
    }

    private static func precedes(_ left: TableDefinition, _ right: TableDefinition) -> Bool {
        left.name.utf8.lexicographicallyPrecedes(right.name.utf8)
    }
}
