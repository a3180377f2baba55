import AdminProtocol
import DataModel
import Query
import Storage

/// The `system_views` tables about indexes.
extension SystemViewRows {
    /// - Parameter all: whether to include indexes that are not storage-attached, and to report sizes.
    func indexRows(all: Bool) async throws(AdminFailure) -> [NodeStateTables.Row] {
        let engine: StorageEngine = try source.current().services.engine
        var rows: [NodeStateTables.Row] = []
        for table in StoredTables.all(in: try source.current().metadata) {
            let indexes: [ColumnIndex] = table.indexes
            if indexes.isEmpty || table.isChangeLog { continue }
            let states: [String: IndexState] = try await withAdminFailure {
                try await engine.indexStates(table: table.id)
            }
            for columnIndex in indexes where all || columnIndex.index.family == .attached {
                let state: IndexState = states[columnIndex.index.name] ?? IndexState()
                let type: CQLType = columnIndex.column.type
                var row: NodeStateTables.Row = [
                    "keyspace_name": .text(table.keyspace), "index_name": .text(columnIndex.index.name),
                    "table_name": .text(table.name), "column_name": .text(columnIndex.column.name),
                    "is_building": .boolean(state.unindexedSSTableCount > 0),
                ]
                if all {
                    row["kind"] = .text(columnIndex.index.family.displayName)
                    row["entry_count"] = .bigint(state.entryCount)
                    row["files"] = .int(state.fileCount)
                    row["size_bytes"] = .bigint(state.byteCount)
                    row["missing_files"] = .int(state.unindexedSSTableCount)
                    row["missing_bytes"] = .bigint(state.unindexedByteCount)
                } else {
                    let options: [String] = columnIndex.index.options.sorted { $0.key < $1.key }.map {
                        "\($0.key)=\($0.value)"
                    }
                    row["analyzer"] = .text(options.isEmpty ? "NoOpAnalyzer" : options.joined(separator: ", "))
                    row["is_string"] = .boolean(type == .text || type == .ascii)
                    // Data that is not indexed yet is scanned row by row.
                    row["is_queryable"] = .boolean(true)
                }
                rows.append(row)
            }
        }
        return rows
    }
}

extension IndexDefinition.Family {
    fileprivate var displayName: String {
        switch self {
        case .plain: "plain"
        case .attached: "storage-attached"
        case .sasi: "SASI"
        }
    }
}
