package import DataModel
package import Primitives

/// Infers a table definition from SSTables alone. Their headers name all columns except those of the primary key.
package enum SchemaInference {
    /// - Parameter headers: the headers of all SSTables. Each lists only the columns that its SSTable has.
    /// - Returns: nil if there are no headers, or if they belong to different tables.
    package static func definition(
        keyspace: String, name: String, id: UUID, headers: [SerializationHeader]
    ) -> TableDefinition? {
        guard let first = headers.first,
            headers.allSatisfy({ $0.partitionKey == first.partitionKey && $0.clustering == first.clustering })
        else { return nil }
        // Use Cassandra's default names for unnamed key columns.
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
        for (kind, columnsPath) in [(ColumnKind.static, \SerializationHeader.statics), (.regular, \.regulars)] {
            var types: [String: CQLType] = [:]
            for column in headers.flatMap({ $0[keyPath: columnsPath] }) where !column.isEmptyType && !column.isUnused {
                // Later SSTables may have more fields in a type.
                if let known = types[column.name], !column.type.isCompatible(known) { continue }
                types[column.name] = column.type
            }
            for (name, type) in types.sorted(by: { $0.key < $1.key }) {
                guard nextID < HiddenColumn.writtenValues - 1 else { return nil }
                columns.append(ColumnDefinition(name: name, id: nextID, kind: kind, type: type))
                nextID += 1
            }
        }
        var table = TableDefinition(keyspace: keyspace, name: name, id: id, columns: columns, nextColumnID: nextID)
        // SSTables do not record their compaction strategy.
        table.options.compaction = [:]
        return table
    }
}
