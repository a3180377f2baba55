package import DataModel

/// The masked columns of dropped tables, so that DROP and RESTORE together cannot remove a mask.
extension ClusterMetadata {
    package func droppedMasks(of table: TableDefinition) -> Set<String> {
        Set(
            (backupRecords["masks/\(table.keyspace).\(table.name)"] ?? []).split(separator: 0xFF).map {
                String(decoding: $0, as: UTF8.self)
            })
    }

    mutating func recordMasks(droppedBy next: [String: KeyspaceDefinition]) {
        for table in schema.sortedTables
        where next[table.keyspace]?.tables[table.name] == nil && !table.isView && !table.isChangeLog {
            let names: Set<String> = droppedMasks(of: table).union(table.columns.filter { $0.mask != nil }.map(\.name))
            if !names.isEmpty {
                backupRecords["masks/\(table.keyspace).\(table.name)"] = names.sorted().flatMap { $0.utf8 + [0xFF] }
            }
        }
    }
}
