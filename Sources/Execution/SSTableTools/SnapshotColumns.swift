import CassandraFiles
package import DataModel
import Definitions
package import Environment
import Primitives
import Storage

/// Matches the columns of a snapshot with those of the target table, by name. SSTables identify tables and columns by
/// ID, so their rows are rewritten unless every ID means the same in the table.
package enum SnapshotColumns {
    /// Whether Martlet's SSTables in the directories can be added to the table unchanged.
    ///
    /// - Throws: if they have the table's ID, and columns that it cannot hold.
    package static func canLink(_ folders: [SSTableFolder], into table: TableDefinition, on disk: any Disk) async throws
        -> Bool
    {
        var found: [(table: TableDefinition, hasIDs: Bool, path: String)] = []
        for folder in folders where !folder.martlet.isEmpty {
            for file in folder.martlet {
                let sstable: SSTable = try await SSTable.open(path: file.path, disk: disk)
                let id: UUID = sstable.statistics.tableID
                await sstable.close()
                if id != table.id { return false }
            }
            guard let path = folder.schemaPath else { continue }
            let text: String = try await disk.text(of: path)
            let hasIDs: Bool = hasColumnIDs(text)
            let schema: SchemaText = try SchemaText(
                text, path: path, columnTypes: hasIDs ? [] : table.columns.map(\.type))
            guard let declared = schema.tables.first(where: { $0.id == table.id }) else { continue }
            found.append((try schema.stored(declared), hasIDs, folder.path))
        }
        let versions: [TableDefinition] = found.filter(\.hasIDs).map(\.table)
        return try found.allSatisfy {
            try mapping(from: $0.table, among: versions, hasIDs: $0.hasIDs, to: table, path: $0.path) == nil
        }
    }

    /// Removes the columns that another imported schema shows to have been dropped, unless the table was created to recover them.
    private static func removingDropped(
        from snapshot: TableDefinition, among versions: [TableDefinition], for table: TableDefinition
    ) -> TableDefinition {
        func isDropped(_ column: ColumnDefinition) -> Bool {
            let later: [TableDefinition] = versions.filter { version in
                column.id < version.nextColumnID
                    && !(version.statics + version.regulars).contains { $0.id == column.id }
            }
            guard let live = counterpart(of: column, in: table) else { return !later.isEmpty }
            return (table.id != snapshot.id || live.id != column.id)
                && later.contains { counterpart(of: column, in: $0) != nil }
        }
        let remaining: [ColumnDefinition] = (snapshot.statics + snapshot.regulars).filter { !isDropped($0) }
        return snapshot.replacingColumns(snapshot.partitionKey + snapshot.clustering + remaining)
    }

    /// Schema files written by release 1.0 contain neither the column IDs nor the user-defined types.
    static func hasColumnIDs(_ schema: String) -> Bool { schema.contains(ColumnIDExtension.extensionName) }

    /// - Returns: nil if the SSTables are Cassandra's, or fit the table unchanged.
    /// - Throws: if the table cannot hold their rows.
    static func mapping(of folderTable: FolderTable, to table: TableDefinition) throws -> ColumnMapping? {
        guard case .martlet? = folderTable.files.first, folderTable.definition != table else { return nil }
        if folderTable.isView {
            throw SSTableToolError(
                "The snapshot in \(folderTable.path) belongs to a materialized view. Import that of its base table instead."
            )
        }
        return try mapping(
            from: folderTable.definition, among: folderTable.versions, hasIDs: folderTable.hasColumnIDs, to: table,
            path: folderTable.path)
    }

    private static func mapping(
        from declared: TableDefinition, among versions: [TableDefinition], hasIDs: Bool, to table: TableDefinition,
        path: String
    )
        throws -> ColumnMapping?
    {
        let snapshot: TableDefinition = hasIDs ? removingDropped(from: declared, among: versions, for: table) : declared
        let keepsIDs: Bool = snapshot.id == table.id && (!hasIDs || hasSameIDs(snapshot, table))
        try requireTypes(of: snapshot, in: table, keepsIDs: keepsIDs, path: path)
        var targets: [UInt16: ColumnMapping.Target] = [:]
        for column in snapshot.statics + snapshot.regulars {
            let isHidden: Bool = snapshot.hiddenColumns.contains(column)
            let hidden: ColumnDefinition? = isHidden ? table.hiddenColumns.last : nil
            if let liveColumn = hidden ?? counterpart(of: column, in: table) {
                if isHidden, !keepsIDs, !canRead(column, as: liveColumn) { throw mismatch(column, table, path: path) }
                // A column that keeps its ID when it is added again has a drop time instead.
                let schemas: [TableDefinition] =
                    [snapshot] + versions.filter { counterpart(of: column, in: $0)?.id == column.id }
                let drops: [Int64?] =
                    schemas.map { $0.droppedColumns.first { $0.id == column.id }?.droppedAt } + [
                        droppedAt(liveColumn, in: table)
                    ]
                targets[column.id] = ColumnMapping.Target(id: liveColumn.id, droppedAt: drops.compactMap { $0 }.max())
            } else if droppedAt(column, in: table) == nil {
                throw SSTableToolError(
                    "The snapshot in \(path) has the column \(column.name) \(column.type.cqlName), which "
                        + "\(table.keyspace).\(table.name) lacks. "
                        + (isHidden
                            ? "Create the table WITH COMPACT STORAGE."
                            : "Add it to the table; you can drop it after the import."))
            }
        }
        if keepsIDs { return nil }
        if !hasIDs { try requireUnambiguousIDs(of: snapshot, path: path) }
        try requireLayout(of: snapshot, in: table, path: path)
        try requireNames(of: snapshot, among: versions, in: table, path: path)
        return ColumnMapping(tableID: table.id, targets: targets, nextColumnID: snapshot.nextColumnID)
    }

    /// Whether the table shows each cell in its own column, and no dropped cell, even after more columns are added.
    private static func hasSameIDs(_ snapshot: TableDefinition, _ table: TableDefinition) -> Bool {
        let (old, new): ([ColumnDefinition], [ColumnDefinition]) = (
            snapshot.statics + snapshot.regulars, table.statics + table.regulars
        )
        for column in new {
            if old.contains(where: { $0.id == column.id && $0.name != column.name }) { return false }
            let dropped: Int64? = droppedAt(column, in: table)
            if let earlier = snapshot.droppedColumns.first(where: { $0.id == column.id }),
                earlier.name != column.name || earlier.droppedAt > dropped ?? .min
            {
                return false
            }
            if dropped != nil { continue }
            let oldID: UInt16? = counterpart(of: column, in: snapshot)?.id
            guard oldID == column.id || oldID == nil && column.id >= snapshot.nextColumnID else { return false }
        }
        return snapshot.nextColumnID <= table.nextColumnID
    }

    /// Column IDs follow the order in which columns were added. A guess could put values into the wrong columns.
    private static func requireUnambiguousIDs(of snapshot: TableDefinition, path: String) throws {
        let ids: [UInt16] = (snapshot.statics + snapshot.regulars).map(\.id).sorted()
        guard ids.count + snapshot.droppedColumns.count > 1 else { return }
        let encoded: [UInt8] = ColumnIDExtension.encode(ids, next: snapshot.nextColumnID)
        let digits: String = encoded.span.bytes.hexadecimal
        throw SSTableToolError(
            "The schema.cql of \(path) has no column IDs, as in release 1.0. If no column was ever added or dropped, set "
                + "extensions = {'\(ColumnIDExtension.extensionName)': 0x\(digits)} in that file. Otherwise create the table "
                + "with its original statements in their original order, and WITH ID = \(snapshot.id).")
    }

    /// Key columns may have been renamed, but not reordered. A compact table cannot hold every ordinary row.
    private static func requireLayout(of snapshot: TableDefinition, in table: TableDefinition, path: String) throws {
        let old: [String] = (snapshot.partitionKey + snapshot.clustering).map(\.name)
        let new: [String] = (table.partitionKey + table.clustering).map(\.name)
        if isReordered(new, old) {
            throw SSTableToolError(
                "The snapshot in \(path) has its primary key columns in another order than \(table.keyspace).\(table.name). "
                    + "Create the table with the order \(old.joined(separator: ", ")).")
        }
        guard table.isCompact, !snapshot.isCompact else { return }
        throw SSTableToolError(
            "The snapshot in \(path) is not of a compact table. Create \(table.keyspace).\(table.name) without COMPACT STORAGE."
        )
    }

    /// SSTables do not record types, and a column or a user-defined type may have been recreated under the same name.
    private static func requireTypes(
        of snapshot: TableDefinition, in table: TableDefinition, keepsIDs: Bool, path: String
    ) throws {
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
            if keepsIDs, dropped != nil, liveColumn.id != column.id { continue }
            // ALTER TABLE may add it again with other field names.
            let isReplaced: Bool = keepsIDs && dropped ?? .min > droppedAt(column, in: snapshot) ?? .min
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

    /// Keys and fields are stored by position. Only in the same table can another name there be taken for a rename.
    private static func requireNames(
        of snapshot: TableDefinition, among versions: [TableDefinition], in table: TableDefinition, path: String
    ) throws {
        func hasOtherFields(_ old: CQLType, _ new: CQLType) -> Bool {
            if case .userDefined(let old, _) = old, case .userDefined(let new, _) = new,
                !new.fieldNames.starts(with: old.fieldNames)
            {
                return true
            }
            return zip(old.parts, new.parts).contains(where: hasOtherFields)
        }
        for column in snapshot.visibleColumns {
            let renamed: [ColumnDefinition] = versions.compactMap { counterpart(of: column, in: $0) }.filter {
                $0.id == column.id
            }
            guard let other = counterpart(of: column, in: table),
                ([column] + renamed).allSatisfy({ other.name != $0.name || hasOtherFields($0.type, other.type) })
            else { continue }
            throw SSTableToolError(
                "The snapshot of \(snapshot.keyspace).\(snapshot.name) in \(path) has the column \(column.name), which has another "
                    + "name or other fields in \(table.keyspace).\(table.name). Name the right table, or rename them for the import."
            )
        }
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
        return isReordered(userType.fieldNames, otherType.fieldNames)
    }

    private static func isReordered(_ names: [String], _ others: [String]) -> Bool {
        zip(names, others).contains { $0 != $1 && others.contains($0) && names.contains($1) }
    }
}
