import Coordination
package import DataModel
import Query

/// Generates the CREATE statements that DESCRIBE prints.
///
/// The text matches Cassandra 5.0 exactly, including option order, spelling, spaces and quotes, because tools compare
/// it.
package enum CreateStatementText {
    private static let locatorPackage = "org.apache.cassandra.locator."
    /// The end of the warning before a compact table's statements, which Cassandra wraps in a comment.
    package static let compactTableWarningEnd: String = "(this should not be used to reproduce this schema)\n\n"

    package static func keyspace(_ keyspace: KeyspaceDefinition) -> String {
        let name: String = CQLIdentifier.quotedIfNeeded(keyspace.name)
        if keyspace.isVirtual {
            return "/*\nWarning: Keyspace \(name) is a virtual keyspace and cannot be recreated with CQL.\n"
                + "Structure, for reference:\nVIRTUAL KEYSPACE \(name);\n*/"
        }
        let replication: [String: String] = SystemTables.reportedReplication(of: keyspace)
        var className: String = replication["class"] ?? ""
        if className.hasPrefix(locatorPackage) { className = String(className.dropFirst(locatorPackage.count)) }
        var options: String = "{'class': " + StatementText.quoted(className)
        for key in replication.keys.sorted() where key != "class" {
            options += ", \(StatementText.quoted(key)): \(StatementText.quoted(replication[key] ?? ""))"
        }
        // Cassandra also prints two spaces before AND.
        return "CREATE KEYSPACE \(name) WITH replication = \(options)}  AND durable_writes = \(keyspace.durableWrites);"
    }

    package static func type(_ type: UserDefinedType) -> String {
        let fields: [String] = zip(type.fieldNames, type.fieldTypes).map { name, fieldType in
            "    \(CQLIdentifier.quotedIfNeeded(name)) \(fieldType.cqlName)"
        }
        return "CREATE TYPE \(CQLIdentifier.quotedIfNeeded(type.keyspace)).\(CQLIdentifier.quotedIfNeeded(type.name))"
            + " (\n" + fields.joined(separator: ",\n") + "\n);"
    }

    /// - Parameters:
    ///   - isVirtual: whether the table is virtual, so that its text is wrapped in a comment.
    ///   - withInternals: whether to include the table ID and the dropped columns.
    package static func table(_ table: TableDefinition, isVirtual: Bool, withInternals: Bool) -> String {
        var builder = TableText(table: table, isVirtual: isVirtual, withInternals: withInternals)
        guard table.isCompact else { return builder.build() }
        return "/*\nWarning: Table \(builder.qualifiedName) omitted because it has constructs not compatible with CQL "
            + "(was created via legacy API).\nApproximate structure, for reference:\n"
            + "\(compactTableWarningEnd)\(builder.build())\n*/"
    }

    package static func index(_ columnIndex: ColumnIndex, of table: TableDefinition) -> String {
        let name: String = CQLIdentifier.quotedIfNeeded(columnIndex.index.name)
        let tableName =
            "\(CQLIdentifier.quotedIfNeeded(table.keyspace)).\(CQLIdentifier.quotedIfNeeded(table.name))"
        let target: String = columnIndex.index.target(of: CQLIdentifier.quotedIfNeeded(columnIndex.column.name))
        guard let className = columnIndex.index.className else {
            return "CREATE INDEX \(name) ON \(tableName) (\(target));"
        }
        let options: [String: String] = columnIndex.index.options
        return "CREATE CUSTOM INDEX \(name) ON \(tableName) (\(target)) USING \(StatementText.quoted(className))"
            + (options.isEmpty ? "" : " WITH OPTIONS = \(StatementText.map(options))") + ";"
    }

    /// Encodes the IDs of the listed columns. A dropped and re-added column appears with its old ID.
    private static func encodedColumnIDs(of table: TableDefinition) -> [UInt8] {
        var ids: [String: UInt16] = [:]
        for column in table.statics + table.regulars where !table.hidesColumn(column.name) {
            ids[column.name] = column.id
        }
        for column in table.droppedColumns { ids[column.name] = column.id }
        let names: [String] = ids.keys.sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
        // CREATE TABLE assigns the next ID to the hidden value column of a compact table.
        return ColumnIDExtension.encode(
            names.compactMap { ids[$0] }, next: table.hiddenColumns.last?.id ?? table.nextColumnID)
    }

    /// Returns the statements that recreate a table with its types and indexes in an empty keyspace, for snapshots.
    package static func snapshotSchema(_ table: TableDefinition) -> String {
        var table: TableDefinition = table
        // The cells of the other dropped columns have IDs that no column uses any more.
        table.droppedColumns.removeAll { !$0.keepsLaterCells }
        // Another column may have the name now: a renamed key column, or one that release 1.0 added under a new ID.
        table.droppedColumns = table.droppedColumns.filter { (table.column(named: $0.name)?.id ?? $0.id) == $0.id }
        table.options.extensions[ColumnIDExtension.extensionName] = encodedColumnIDs(of: table)
        var types: [UserDefinedType] = []
        for column in table.columns { column.type.addUserTypes(to: &types) }
        var builder: TableText = TableText(table: table, isVirtual: false, withInternals: true)
        builder.isExecutable = true
        let statements: [String] = types.map(type) + [builder.build()] + table.indexes.map { index($0, of: table) }
        return statements.map { statement in
            let kinds: [String] = ["CREATE TYPE ", "CREATE TABLE ", "CREATE INDEX ", "CREATE CUSTOM INDEX "]
            let kind: String = kinds.first { statement.hasPrefix($0) } ?? ""
            return kind + "IF NOT EXISTS " + statement.dropFirst(kind.count)
        }.joined(separator: "\n\n")
    }
}

/// Builds the CREATE TABLE text of one table.
private struct TableText {
    let table: TableDefinition
    let isVirtual: Bool
    let withInternals: Bool
    /// Whether the text must be valid CQL. Cassandra's text for a table that is or was compact may not be.
    var isExecutable: Bool = false
    private var text = StatementText()
    let qualifiedName: String

    init(table: TableDefinition, isVirtual: Bool, withInternals: Bool) {
        self.table = table
        self.isVirtual = isVirtual
        self.withInternals = withInternals
        self.qualifiedName =
            "\(CQLIdentifier.quotedIfNeeded(table.keyspace)).\(CQLIdentifier.quotedIfNeeded(table.name))"
    }

    mutating func build() -> String {
        if isVirtual {
            text.append(
                "/*\nWarning: Table \(qualifiedName) is a virtual table and cannot be recreated with CQL.\n"
                    + "Structure, for reference:\n")
        }
        text.append("\(isVirtual ? "VIRTUAL" : "CREATE") TABLE \(qualifiedName) (")
        text.newLine()
        text.indent()
        let isSingleKey: Bool = table.partitionKey.count == 1 && table.clustering.isEmpty
        appendColumns(isSingleKey: isSingleKey)
        if !isSingleKey { appendPrimaryKey() }
        text.outdent()
        text.append(") WITH ")
        text.indent()
        appendOptions()
        text.outdent()
        if isVirtual {
            text.newLine()
            text.append("*/")
        }
        if withInternals { appendDroppedColumns() }
        return text.text
    }

    /// With internals, a column that was dropped and added again appears with its old definition. The statements that
    /// follow the table drop it and add it again.
    private mutating func appendColumns(isSingleKey: Bool) {
        let columns: [ColumnDefinition] = columnsInOrder
        let dropped: [DroppedColumn] = withInternals ? droppedColumns : []
        for (index, column) in columns.enumerated() where !dropped.contains(where: { $0.name == column.name }) {
            text.append(declaration(column.name, column.type, column.kind) + masking(column) + checks(of: column))
            if isSingleKey, column.kind == .partitionKey { text.append(" PRIMARY KEY") }
            if !isSingleKey || !dropped.isEmpty || index < columns.count - 1 { text.append(",") }
            text.newLine()
        }
        for (index, column) in dropped.enumerated() {
            text.append(declaration(column.name, column.type, column.kind))
            if !isSingleKey || index < dropped.count - 1 { text.append(",") }
            text.newLine()
        }
    }

    /// Omits those whose name a renamed key column has taken, since a key column cannot be dropped and added again.
    private var droppedColumns: [DroppedColumn] {
        let keyNames: [String] = (table.partitionKey + table.clustering).map(\.name)
        return table.droppedColumns.filter { !keyNames.contains($0.name) }
    }

    /// Key columns, then static columns, then regular columns. Single-cell columns precede multi-cell ones of a kind.
    private var columnsInOrder: [ColumnDefinition] {
        func sorted(_ columns: [ColumnDefinition]) -> [ColumnDefinition] {
            columns.filter { !$0.type.isMultiCell } + columns.filter(\.type.isMultiCell)
        }
        if table.isCompact { return table.visibleColumns }
        return table.partitionKey + table.clustering + sorted(table.statics) + sorted(table.regulars)
    }

    private func declaration(_ name: String, _ type: CQLType, _ kind: ColumnKind) -> String {
        let typeName: String = isExecutable ? type.cqlName : table.displayName(of: type)
        let isStatic: Bool = kind == .static && !table.isStaticCompact
        return "\(CQLIdentifier.quotedIfNeeded(name)) \(typeName)\(isStatic ? " static" : "")"
    }

    private func checks(of column: ColumnDefinition) -> String {
        if column.checks.isEmpty { return "" }
        return " CHECK " + column.checks.map { $0.text(for: column) }.joined(separator: " AND ")
    }

    private func masking(_ column: ColumnDefinition) -> String {
        guard let mask = column.mask else { return "" }
        let arguments: [String] = zip(mask.argumentTypes(for: column.type), mask.arguments)
            .map { type, value in value.map { type.cqlLiteral(of: $0.span.bytes) } ?? "null" }
        let names: [String] = [mask.functionKeyspace(for: table), mask.functionName].map(CQLIdentifier.quotedIfNeeded)
        return " MASKED WITH \(names.joined(separator: "."))(\(arguments.joined(separator: ", ")))"
    }

    private mutating func appendPrimaryKey() {
        let partition: String = table.partitionKey.map { CQLIdentifier.quotedIfNeeded($0.name) }
            .joined(separator: ", ")
        var parts: [String] = [table.partitionKey.count > 1 ? "(\(partition))" : partition]
        if !table.isStaticCompact { parts += table.clustering.map { CQLIdentifier.quotedIfNeeded($0.name) } }
        text.append("PRIMARY KEY (\(parts.joined(separator: ", ")))")
        text.newLine()
    }

    private mutating func appendOptions() {
        var options: [String] = table.isCompact ? ["COMPACT STORAGE"] : []
        if withInternals { options.append("ID = \(table.id)") }
        if !table.clustering.isEmpty, !(isExecutable && table.isStaticCompact) {
            let ordering: String = table.clustering
                .map { "\(CQLIdentifier.quotedIfNeeded($0.name)) \($0.isDescending ? "DESC" : "ASC")" }
                .joined(separator: ", ")
            options.append("CLUSTERING ORDER BY (\(ordering))")
        }
        options +=
            isVirtual ? ["comment = \(StatementText.quoted(table.options.comment))"] : table.options.statementTexts
        for (index, option) in options.enumerated() {
            if index > 0 {
                text.newLine()
                text.append("AND ")
            }
            text.append(option)
        }
        text.append(";")
    }

    private mutating func appendDroppedColumns() {
        for dropped in droppedColumns {
            text.newLine()
            text.append(
                "ALTER TABLE \(qualifiedName) DROP \(CQLIdentifier.quotedIfNeeded(dropped.name)) "
                    + "USING TIMESTAMP \(dropped.droppedAt);")
            guard let column = table.column(named: dropped.name) else { continue }
            text.newLine()
            text.append(
                "ALTER TABLE \(qualifiedName) ADD \(declaration(column.name, column.type, column.kind))"
                    + "\(masking(column))\(checks(of: column));")
        }
    }
}

extension TableOptions {
    /// Each option as `name = value`, in DESCRIBE order.
    var statementTexts: [String] {
        let shownExtensions: [String] = extensions.keys.filter {
            $0 != TableOptions.tombstoneGCName && !TableOptions.hiddenExtensionNames.contains($0)
        }.sorted()
        let extensionEntries: [String] = shownExtensions.map { key in
            let bytes: [UInt8] = extensions[key] ?? []
            return "\(StatementText.quoted(key)): 0x\(bytes.span.bytes.hexadecimal)"
        }
        return [
            "additional_write_policy = \(StatementText.quoted(additionalWritePolicy))",
            "allow_auto_snapshot = \(allowAutoSnapshot)",
            "bloom_filter_fp_chance = \(JavaText.double(bloomFilterFalsePositiveChance))",
            "caching = \(StatementText.map(caching))",
            "cdc = \(changeFeedText)",
            "comment = \(StatementText.quoted(comment))",
            "compaction = \(StatementText.map(compaction))",
            "compression = \(StatementText.map(compression))",
            "memtable = \(StatementText.quoted(memtable))",
            "crc_check_chance = \(JavaText.double(crcCheckChance))",
            "default_time_to_live = \(defaultTimeToLive)",
            "extensions = {\(extensionEntries.joined(separator: ", "))}",
            "gc_grace_seconds = \(gcGraceSeconds)",
            "incremental_backups = \(incrementalBackups)",
            "max_index_interval = \(maxIndexInterval)",
            "memtable_flush_period_in_ms = \(memtableFlushPeriodMilliseconds)",
            "min_index_interval = \(minIndexInterval)",
            "read_repair = \(StatementText.quoted(readRepair))",
            "speculative_retry = \(StatementText.quoted(speculativeRetry))",
        ] + (tombstoneGC.isEmpty ? [] : ["tombstone_gc = \(StatementText.map(tombstoneGC))"])
            + (transactionalMode == .off ? [] : ["transactional_mode = '\(transactionalMode.rawValue)'"])
    }
}
