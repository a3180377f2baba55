import CassandraFiles
package import DataModel
import Definitions
package import Environment

/// Checks the columns of a snapshot against those of the target table. SSTables identify columns by ID, so cells of a
/// column that the table lacks would be invisible, and would later appear in the next column that is added.
package enum SnapshotColumns {
    /// Does nothing if the directory has no schema file that defines the table.
    package static func require(of folder: SSTableFolder, in table: TableDefinition, on disk: any Disk) async throws {
        guard !folder.martlet.isEmpty, let path = folder.schemaPath else { return }
        let text: String = try await disk.text(of: path)
        // Schema files written by release 1.0 contain neither the column IDs nor the user-defined types.
        let hasIDs: Bool = text.contains(ColumnIDExtension.extensionName)
        let schema: SchemaText = try SchemaText(text, path: path, columnTypes: hasIDs ? [] : table.columns.map(\.type))
        guard let declared = schema.tables.first(where: { $0.id == table.id }) else { return }
        let snapshot: TableDefinition = try schema.stored(declared)
        let columns: [ColumnDefinition] = table.statics + table.regulars
        for column in declared.statics + declared.regulars {
            let isDropped: Bool = table.droppedColumns.contains { $0.name == column.name }
            let exists: Bool = columns.contains { $0.name == column.name && (!hasIDs || $0.id == column.id) }
            let isTaken: Bool = hasIDs && columns.contains { $0.id == column.id && $0.name != column.name }
            if exists || isDropped && !isTaken { continue }
            throw SSTableToolError(
                "The snapshot in \(folder.path) has the column \(column.name), which \(table.keyspace).\(table.name) lacks or "
                    + "has added in another order. Drop the table, and create it from the snapshot's schema.cql.")
        }
        try requireTypes(of: snapshot, in: table, path: folder.path)
        guard hasIDs, snapshot.nextColumnID > table.nextColumnID else { return }
        throw SSTableToolError(
            "The snapshot in \(folder.path) has cells of a dropped column that \(table.keyspace).\(table.name) never had. "
                + "Drop the table, and create it from the snapshot's schema.cql.")
    }

    /// SSTables do not record types, and a column or a user-defined type may have been recreated under the same name.
    private static func requireTypes(of snapshot: TableDefinition, in table: TableDefinition, path: String) throws {
        guard snapshot.partitionKey.count == table.partitionKey.count,
            snapshot.clustering.count == table.clustering.count
        else {
            throw SSTableToolError(
                "The snapshot in \(path) has a different primary key from \(table.keyspace).\(table.name). "
                    + "Drop the table, and create it from the snapshot's schema.cql.")
        }
        for column in snapshot.visibleColumns {
            guard let liveColumn = counterpart(of: column, in: table) else { continue }
            let dropped: Int64? = droppedAt(liveColumn, in: table)
            // A column that was re-added with another ID does not see these cells.
            if dropped != nil, liveColumn.id != column.id { continue }
            // ALTER TABLE may add it again with other field names.
            let isReplaced: Bool = dropped ?? .min > droppedAt(column, in: snapshot) ?? .min
            if canRead(column, as: liveColumn), isReplaced || !hasReorderedFields(liveColumn.type, column.type) {
                continue
            }
            throw mismatch(column, table, path: path)
        }
    }

    /// Checks Cassandra's SSTables, whose types `TableTranslation` compares only by position.
    static func requireFieldOrder(of folderTable: FolderTable, in table: TableDefinition) throws {
        for case .cassandra(let file) in folderTable.files {
            // The statements take precedence: fields may have been renamed since the file was written.
            let source: TableDefinition? =
                folderTable.hasDeclaredTypes
                ? folderTable.definition
                : SchemaInference.definition(keyspace: "", name: "", id: table.id, headers: [file.header])
            for column in source?.columns ?? [] {
                guard let liveColumn = counterpart(of: column, in: table),
                    hasReorderedFields(liveColumn.type, column.type),
                    file.statistics.maximumTimestamp > droppedAt(liveColumn, in: table) ?? .min
                else { continue }
                throw mismatch(column, table, path: folderTable.path)
            }
        }
    }

    private static func mismatch(_ column: ColumnDefinition, _ table: TableDefinition, path: String) -> SSTableToolError
    {
        SSTableToolError(
            "The snapshot in \(path) has the column \(column.name) \(column.type.cqlName), which has another type or other "
                + "fields in \(table.keyspace).\(table.name), or another order. Create the table and its types as in the "
                + "snapshot's schema. If fields have exchanged their names since, rename them back for the import.")
    }

    /// Primary key columns may have been renamed.
    private static func counterpart(of column: ColumnDefinition, in table: TableDefinition) -> ColumnDefinition? {
        if column.kind == .regular || column.kind == .static {
            return (table.statics + table.regulars).first { $0.name == column.name }
        }
        return table.columns.first { $0.kind == column.kind && $0.position == column.position }
    }

    private static func droppedAt(_ column: ColumnDefinition, in table: TableDefinition) -> Int64? {
        table.droppedColumns.first { $0.name == column.name }?.droppedAt
    }

    /// Values only have to stay valid. Clustering keys and cell paths must also keep their order.
    private static func canRead(_ column: ColumnDefinition, as liveColumn: ColumnDefinition) -> Bool {
        guard liveColumn.kind == column.kind, liveColumn.type.isMultiCell == column.type.isMultiCell,
            liveColumn.isDescending == column.isDescending
        else {
            return false
        }
        let (new, old): (CQLType, CQLType) = (liveColumn.type.withoutUserTypes, column.type.withoutUserTypes)
        if liveColumn.type.isCompatible(column.type) || new.isCompatible(old) { return true }
        if column.kind == .partitionKey, widensToVarint(new, old) { return false }
        return column.kind != .clustering && old != .counter && new.canReadValues(of: old) && new.canReadPaths(of: old)
    }

    /// Clients encode the same number in fewer bytes as a `varint`, which changes the partition key's token.
    private static func widensToVarint(_ new: CQLType, _ old: CQLType) -> Bool {
        new == .varint && old != .varint || zip(new.parts, old.parts).contains(where: widensToVarint)
    }

    /// Fields are stored by position. They may have been renamed, but not reordered.
    private static func hasReorderedFields(_ type: CQLType, _ other: CQLType) -> Bool {
        if zip(type.parts, other.parts).contains(where: hasReorderedFields) { return true }
        guard case .userDefined(let userType, _) = type, case .userDefined(let otherType, _) = other else {
            return false
        }
        return zip(userType.fieldNames, otherType.fieldNames).contains {
            $0 != $1 && otherType.fieldNames.contains($0) && userType.fieldNames.contains($1)
        }
    }
}
