internal import CQL
internal import Cluster
internal import Coordination
internal import DataModel
internal import Primitives
internal import Query
internal import Storage

/// CREATE TABLE … LIKE: creates an empty table with the same columns and options as another.
extension SchemaChangeApplier {
    func copyTable(_ statement: CopyTableStatement) throws(CQLError) -> Outcome {
        let keyspaceName = try keyspaceName(of: statement.table)
        let sourceKeyspace = try self.keyspaceName(of: statement.source)
        let name: String = statement.table.name
        try checkIsChangeable(keyspaceName, permission: "CREATE", resource: "<all tables in \(keyspaceName)>")
        guard let source = schema.table(sourceKeyspace, statement.source.name) else {
            throw .invalid(message: "Table '\(sourceKeyspace).\(statement.source.name)' doesn't exist")
        }
        var keyspace: KeyspaceDefinition = try existingKeyspace(keyspaceName)
        if keyspace.tables[name] != nil {
            if statement.ifNotExists { return noChange(keyspaceName) }
            throw .alreadyExists(keyspace: keyspaceName, table: name)
        }
        try checkTableName(name, keyspace: keyspaceName)
        if keyspaceName != sourceKeyspace, source.columns.contains(where: { $0.mask?.userFunction != nil }) {
            throw .invalid(message: "A table with user-defined masks cannot be copied into another keyspace")
        }
        let usesTypes: Bool = source.columns.contains { $0.type != $0.type.withoutUserTypes }
        guard keyspaceName == sourceKeyspace || !usesTypes else {
            throw .invalid(message: "A table with user-defined types cannot be copied into another keyspace")
        }
        let columns: [ColumnDefinition] = copiedColumns(of: source, statement, in: keyspace)
        let (options, id): (TableOptions, UUID) = try newOptionsAndID(
            PropertyMap(statement.properties), copying: source.options)
        try checkIsUnused(id)
        keyspace.tables[name] = TableDefinition(
            keyspace: keyspaceName, name: name, id: id, columns: columns, options: options,
            nextColumnID: source.nextColumnID)
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.created, keyspace: keyspaceName, target: .table(name)))
    }

    /// Returns the new table's columns, with new indexes if the statement copies indexes.
    private func copiedColumns(
        of source: TableDefinition, _ statement: CopyTableStatement, in keyspace: KeyspaceDefinition
    ) -> [ColumnDefinition] {
        var usedNames: Set<String> = Set(keyspace.tables.values.flatMap { $0.indexes.map(\.index.name) })
        var count: UInt64 = 0
        return source.columns.map { column in
            var column: ColumnDefinition = column
            if !statement.copiesIndexes { column.indexes = [] }
            for position in column.indexes.indices {
                let name: String = SchemaNames.freeName("\(statement.table.name)_\(column.name)_idx", usedNames)
                usedNames.insert(name)
                count += 1
                column.indexes[position].name = name
                column.indexes[position].id = newIndexID &+ count
            }
            return column
        }
    }
}
