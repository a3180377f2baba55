import CassandraFiles
package import DataModel
package import Environment

/// Compares the columns of a snapshot with those of the table that it is imported into. SSTables name columns by id, so cells of
/// a column that the table lacks would be invisible, and would later show in the next column that is added.
package enum SnapshotColumns {
    /// Does nothing for a folder without statements for that table.
    package static func require(of folder: FileFolder, in table: TableDefinition, on disk: any Disk) async throws {
        guard !folder.own.isEmpty, let path = folder.schemaPath else { return }
        let text: String = try await disk.text(of: path)
        guard let snapshot = try SchemaText(text, path: path).tables.first(where: { $0.id == table.id }) else { return }
        // The statements of release 1.0 do not give the ids.
        let hasIDs: Bool = text.contains(ColumnNumbers.extensionName)
        let columns: [ColumnDefinition] = table.statics + table.regulars
        for column in snapshot.statics + snapshot.regulars {
            let isDropped: Bool = table.droppedColumns.contains { $0.name == column.name }
            let isThere: Bool = columns.contains { $0.name == column.name && (!hasIDs || $0.id == column.id) }
            let isTaken: Bool = hasIDs && columns.contains { $0.id == column.id && $0.name != column.name }
            if isThere || isDropped && !isTaken { continue }
            throw FileProblem(
                "The snapshot in \(folder.path) has the column \(column.name), which \(table.keyspace).\(table.name) lacks or "
                    + "has added in another order. Drop the table, and create it from the snapshot's schema.cql.")
        }
        try requireTypes(of: snapshot, in: table, path: folder.path)
        guard hasIDs, snapshot.nextColumnID > table.nextColumnID else { return }
        throw FileProblem(
            "The snapshot in \(folder.path) has cells of a dropped column that \(table.keyspace).\(table.name) never had. "
                + "Drop the table, and create it from the snapshot's schema.cql.")
    }

    /// SSTables do not record types, and a column or a user-defined type may have been created again under the same name.
    private static func requireTypes(of snapshot: TableDefinition, in table: TableDefinition, path: String) throws {
        for column in snapshot.columns {
            // ALTER TABLE has checked the type of a column that was added again, by less strict rules.
            if table.droppedColumns.contains(where: { $0.name == column.name }) { continue }
            guard let own = table.columns.first(where: { $0.name == column.name && $0.kind == column.kind }),
                own.position == column.position || column.kind == .regular || column.kind == .static,
                !own.type.canTake(column.type) || hasReorderedFields(own.type, column.type)
            else { continue }
            throw FileProblem(
                "The snapshot in \(path) has the column \(column.name) \(column.type.cqlName), which has another type or other "
                    + "fields in \(table.keyspace).\(table.name). Create the table and its types as in the snapshot's schema."
            )
        }
    }

    /// Fields are stored by position. They may have been renamed, but must not have changed places.
    private static func hasReorderedFields(_ type: CQLType, _ other: CQLType) -> Bool {
        if zip(type.parts, other.parts).contains(where: hasReorderedFields) { return true }
        guard case .userDefined(let own, _) = type, case .userDefined(let theirs, _) = other else { return false }
        return zip(own.fieldNames, theirs.fieldNames).contains {
            $0 != $1 && theirs.fieldNames.contains($0) && own.fieldNames.contains($1)
        }
    }
}
