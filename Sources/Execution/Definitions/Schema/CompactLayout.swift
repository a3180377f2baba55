package import CQL
import Cluster
package import DataModel

/// Turns the columns that `CREATE TABLE … WITH COMPACT STORAGE` declares into those that the table stores.
///
///     declared                        stored, with hidden columns in brackets
///     k PRIMARY KEY, a, b             k, [column1], a static, b static, [value blob]
///     k, c, v, PRIMARY KEY (k, c)     k, c, v
///     k, c, PRIMARY KEY (k, c)        k, c, [value empty]
package enum CompactLayout {
    /// Applies compact storage to the definition of an empty table. A hidden value column gets the last column ID.
    package static func applied(to table: TableDefinition) throws(CQLError) -> TableDefinition {
        try check(table.columns)
        let isStatic: Bool = table.clustering.isEmpty
        var columns: [ColumnDefinition] = table.columns
        var compact: TableDefinition = table
        compact.options.compactStorage = isStatic ? .static : .dense
        if isStatic {
            for index in columns.indices where columns[index].kind == .regular { columns[index].kind = .static }
            for index in compact.droppedColumns.indices { compact.droppedColumns[index].kind = .static }
            let name: String = freeName("column", from: 1, in: table)
            columns.append(ColumnDefinition(name: name, kind: .clustering, position: 0, type: .text))
        }
        if isStatic || table.regulars.isEmpty {
            guard Int(table.nextColumnID) <= SchemaChangeApplier.maximumColumnID else {
                throw .invalid(message: "Table '\(table.name)' has too many columns")
            }
            let type: CQLType = !isStatic ? .emptyType : table.isCounter ? .counter : .blob
            let name: String = freeName("value", from: 0, in: table)
            columns.append(ColumnDefinition(name: name, id: table.nextColumnID, kind: .regular, type: type))
            compact.nextColumnID += 1
        }
        compact = compact.replacingColumns(columns)
        for columnIndex in compact.indexes { try checkIndex(on: columnIndex.column, of: compact) }
        for column in table.droppedColumns {
            try checkDropping(column.name, isStatic ? .static : .regular, from: compact)
            if table.column(named: column.name) != nil { try checkAdding(to: compact) }
        }
        return compact
    }

    /// Rejects declared columns that a compact table cannot have.
    static func check(_ columns: [ColumnDefinition]) throws(CQLError) {
        if columns.contains(where: \.type.isMultiCell) {
            throw .invalid(message: "Non-frozen collections and UDTs are not supported with COMPACT STORAGE")
        }
        if columns.contains(where: { $0.kind == .static }) {
            throw .invalid(message: "Static columns are not supported in COMPACT STORAGE tables")
        }
        let values: [String] = columns.filter { $0.kind == .regular }.map(\.name)
        if values.count > 1, columns.contains(where: { $0.kind == .clustering }) {
            throw .invalid(
                message: "COMPACT STORAGE with composite PRIMARY KEY allows no more than one column not part of the "
                    + "PRIMARY KEY (got: \(values.joined(separator: ", ")))")
        }
    }

    static func checkFormats(_ formats: FormatVersion) throws(CQLError) {
        guard formats < .compactTables else { return }
        throw .invalid(
            message: "COMPACT STORAGE is not available until all nodes run a release that supports it. The cluster "
                + "writes formats \(formats), and compact tables need \(FormatVersion.compactTables)")
    }

    static func checkIndex(on column: ColumnDefinition, of table: TableDefinition) throws(CQLError) {
        guard table.isCompact, column.kind != .static else { return }
        let noun: String = column.kind == .regular ? "compact value column of" : "PRIMARY KEY columns in"
        throw .invalid(message: "Secondary indexes are not supported on \(noun) COMPACT STORAGE tables")
    }

    static func checkAdding(to table: TableDefinition) throws(CQLError) {
        if table.isCompact { throw .invalid(message: "Cannot add new column to a COMPACT STORAGE table") }
    }

    static func checkDropping(_ name: String, _ kind: ColumnKind, from table: TableDefinition) throws(CQLError) {
        guard table.isCompact, kind == .regular else { return }
        throw .invalid(
            message: "Cannot drop the value column \(name) of a COMPACT STORAGE table. Use DROP COMPACT STORAGE first")
    }

    /// `ALTER TABLE … DROP COMPACT STORAGE`.
    static func removed(from table: TableDefinition) throws(CQLError) -> TableDefinition {
        guard table.isCompact else {
            throw .invalid(message: "Cannot DROP COMPACT STORAGE on table without COMPACT STORAGE")
        }
        var ordinary: TableDefinition = table
        ordinary.options.compactStorage = .dropped
        return ordinary
    }

    /// Returns `stem` with the lowest unused numeric suffix from `first` on, as Cassandra does. A suffix of 0 is
    /// omitted.
    private static func freeName(_ stem: String, from first: Int, in table: TableDefinition) -> String {
        let usedNames: Set<String> = Set(table.columns.map(\.name) + table.droppedColumns.map(\.name))
        let names = (first...).lazy.map { $0 == 0 ? stem : "\(stem)\($0)" }
        return names.first { !usedNames.contains($0) } ?? stem
    }
}
