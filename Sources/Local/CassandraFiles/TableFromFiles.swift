package import DataModel
package import Primitives

/// The definition of a table of which there are only the files: they name all columns but those of the key.
package enum TableFromFiles {
    /// - Parameter headers: of all files, which each name the columns that they have.
    /// - Returns: nil when there are none, or when they are not of one table.
    package static func definition(
        keyspace: String, name: String, id: UUID, headers: [SerializationHeader]
    ) -> TableDefinition? {
        guard let first = headers.first,
            headers.allSatisfy({ $0.partitionKey == first.partitionKey && $0.clustering == first.clustering })
        else { return nil }
        // As Cassandra names the keys of tables that were made without names.
        func keys(_ types: [(type: CQLType, isDescending: Bool)], _ kind: ColumnKind, _ name: String)
            -> [ColumnDefinition]
        {
            types.enumerated().map { position, type in
                ColumnDefinition(
                    name: position == 0 && kind == .partitionKey ? name : "\(name)\(position + 1)", kind: kind,
                    position: position, type: type.type, isDescending: type.isDescending)
            }
        }
        var columns: [ColumnDefinition] = keys(first.partitionKey.map { ($0, false) }, .partitionKey, "key")
        columns += keys(first.clustering.map { ($0.type, $0.isDescending) }, .clustering, "column")
        var nextID: UInt16 = 1
        for (kind, found) in [(ColumnKind.static, \SerializationHeader.statics), (.regular, \.regulars)] {
            var types: [String: CQLType] = [:]
            for column in headers.flatMap({ $0[keyPath: found] }) where !column.isEmptyType && !column.isUnused {
                // Later files may know more fields of a type.
                guard let known = types[column.name], !column.type.canTake(known) else {
                    types[column.name] = column.type
                    continue
                }
            }
            for (name, type) in types.sorted(by: { $0.key < $1.key }) {
                guard nextID < HiddenColumn.writtenValues - 1 else { return nil }
                columns.append(ColumnDefinition(name: name, id: nextID, kind: kind, type: type))
                nextID += 1
            }
        }
        var table = TableDefinition(keyspace: keyspace, name: name, id: id, columns: columns, nextColumnID: nextID)
        // Files do not say how they were merged.
        table.options.compaction = [:]
        return table
    }
}
