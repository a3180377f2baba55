internal import Coordination
internal import DataModel
internal import Storage

/// The tables of `system_schema`, from whose rows drivers rebuild the schema.
///
/// As in Cassandra, options that it added late are null when they have their default value.
enum SchemaTables {
    /// The end of the year 9999. Client languages cannot represent later times.
    private static let latestReadableMilliseconds: Int64 = 253_402_300_799_999

    static let all: [any ComputedTable] =
        [
            ComputedRows(SchemaKeyspaceTables.keyspaces) { context in keyspaces(context).map { row($0) } },
            ComputedRows(SchemaKeyspaceTables.tables) { context in keyspaces(context).flatMap { tableRows($0) } },
            ComputedRows(SchemaKeyspaceTables.views) { context in keyspaces(context).flatMap { viewRows($0) } },
            ComputedRows(SchemaKeyspaceTables.columns) { context in tables(context).flatMap { columnRows($0) } },
            ComputedRows(SchemaKeyspaceTables.droppedColumns) { context in tables(context).flatMap { droppedRows($0) }
            },
            ComputedRows(SchemaKeyspaceTables.indexes) { context in tables(context).flatMap { indexRows($0) } },
            ComputedRows(SchemaKeyspaceTables.columnMasks) { context in tables(context).flatMap { maskRows($0) } },
            ComputedRows(SchemaKeyspaceTables.types) { context in
                keyspaces(context).flatMap { $0.sortedTypes.map { row($0) } }
            },
            ComputedRows(SchemaKeyspaceTables.triggers) { _ in [] },
        ] + FunctionTables.all

    private static func keyspaces(_ context: SystemContext) -> [KeyspaceDefinition] {
        context.schema.sortedKeyspaces.filter { !$0.isVirtual }
    }

    private static func tables(_ context: SystemContext) -> [TableDefinition] {
        keyspaces(context).flatMap(\.visibleTables)
    }

    private static func row(_ keyspace: KeyspaceDefinition) -> ComputedRows.Row {
        [
            "keyspace_name": NativeValue.text(keyspace.name),
            "durable_writes": NativeValue.boolean(keyspace.durableWrites),
            "replication": NativeValue.map(SystemTables.reportedReplication(of: keyspace)),
        ]
    }

    private static func row(_ type: UserDefinedType) -> ComputedRows.Row {
        [
            "keyspace_name": NativeValue.text(type.keyspace),
            "type_name": NativeValue.text(type.name),
            "field_names": NativeValue.list(type.fieldNames),
            "field_types": NativeValue.list(type.fieldTypes.map(\.cqlName)),
        ]
    }

    private static func row(_ table: TableDefinition) -> ComputedRows.Row {
        let options: TableOptions = table.options
        var row: ComputedRows.Row = [
            "keyspace_name": NativeValue.text(table.keyspace),
            "table_name": NativeValue.text(table.name),
            "id": NativeValue.uuid(table.id),
            "flags": NativeValue.set(flags(of: table)),
            "bloom_filter_fp_chance": NativeValue.double(options.bloomFilterFalsePositiveChance),
            "caching": NativeValue.map(options.caching),
            "comment": NativeValue.text(options.comment),
            "compaction": NativeValue.map(options.compaction),
            "compression": NativeValue.map(options.compression),
            "crc_check_chance": NativeValue.double(options.crcCheckChance),
            "dclocal_read_repair_chance": NativeValue.double(0),
            "default_time_to_live": NativeValue.int(options.defaultTimeToLive),
            "extensions": NativeValue.map(
                options.extensions.filter {
                    // Tools need the mode to know that the table rejects client timestamps.
                    $0.key == TransactionalMode.extensionName || !TableOptions.hiddenExtensionNames.contains($0.key)
                }),
            "gc_grace_seconds": NativeValue.int(options.gcGraceSeconds),
            "max_index_interval": NativeValue.int(options.maxIndexInterval),
            "memtable_flush_period_in_ms": NativeValue.int(options.memtableFlushPeriodMilliseconds),
            "min_index_interval": NativeValue.int(options.minIndexInterval),
            "read_repair_chance": NativeValue.double(0),
            "speculative_retry": NativeValue.text(options.speculativeRetry),
            "additional_write_policy": NativeValue.text(options.additionalWritePolicy),
            "read_repair": NativeValue.text(options.readRepair),
        ]
        if options.memtable != "default" { row["memtable"] = NativeValue.text(options.memtable) }
        if !options.allowAutoSnapshot { row["allow_auto_snapshot"] = NativeValue.boolean(false) }
        if !options.incrementalBackups { row["incremental_backups"] = NativeValue.boolean(false) }
        return row
    }

    /// Drivers recognize a compact table by `dense`, or by the absence of `compound`.
    private static func flags(of table: TableDefinition) -> [String] {
        var flags: [String] = []
        if !table.isCompact || table.clustering.count > 1 { flags.append("compound") }
        if table.isCounter { flags.append("counter") }
        if table.isDense { flags.append("dense") }
        return flags
    }

    private static func tableRows(_ keyspace: KeyspaceDefinition) -> [ComputedRows.Row] {
        keyspace.visibleTables.filter { !$0.isView }.map { table in
            var values: ComputedRows.Row = row(table)
            if keyspace.changeLog(of: table) != nil { values["cdc"] = NativeValue.boolean(true) }
            return values
        }
    }

    private static func viewRows(_ keyspace: KeyspaceDefinition) -> [ComputedRows.Row] {
        keyspace.sortedTables.compactMap { view in
            guard let definition = view.view, let base = keyspace.base(of: view) else { return nil }
            var values: ComputedRows.Row = row(view)
            values["view_name"] = NativeValue.text(view.name)
            values["base_table_id"] = NativeValue.uuid(base.id)
            values["base_table_name"] = NativeValue.text(base.name)
            values["where_clause"] = NativeValue.text(ViewWhereText.current(definition, on: base, in: keyspace))
            values["include_all_columns"] = NativeValue.boolean(definition.includesAllColumns)
            return values
        }
    }

    /// Returns the rows for the columns of a stored or virtual table.
    static func columnRows(_ table: TableDefinition) -> [ComputedRows.Row] {
        table.columns.map { column in
            let isKey: Bool = column.kind == .partitionKey || column.kind == .clustering
            let order: String = column.kind == .clustering ? (column.isDescending ? "desc" : "asc") : "none"
            return [
                "keyspace_name": NativeValue.text(table.keyspace),
                "table_name": NativeValue.text(table.name),
                "column_name": NativeValue.text(column.name),
                "column_name_bytes": NativeValue.text(column.name),
                "clustering_order": NativeValue.text(order),
                "kind": NativeValue.text(column.kind.rawValue),
                "position": NativeValue.int(isKey ? Int32(clamping: column.position) : -1),
                "type": NativeValue.text(table.displayName(of: column.type)),
            ]
        }
    }

    /// Null arguments are flagged in a separate list, because lists cannot contain nulls.
    private static func maskRows(_ table: TableDefinition) -> [ComputedRows.Row] {
        table.columns.compactMap { column in
            guard let mask = column.mask else { return nil }
            let types: [CQLType] = mask.argumentTypes(for: column.type)
            let texts: [String] = zip(types, mask.arguments).map { type, value in
                guard let value else { return "" }
                return type.plainText(of: value.span.bytes) ?? type.cqlLiteral(of: value.span.bytes)
            }
            return [
                "keyspace_name": NativeValue.text(table.keyspace),
                "table_name": NativeValue.text(table.name),
                "column_name": NativeValue.text(column.name),
                "function_keyspace": NativeValue.text(mask.functionKeyspace(for: table)),
                "function_name": NativeValue.text(mask.functionName),
                "function_argument_types": NativeValue.list(types.map(\.cqlName)),
                "function_argument_values": NativeValue.list(texts),
                "function_argument_nulls": CollectionValue.list(mask.arguments.map { NativeValue.boolean($0 == nil) }),
            ]
        }
    }

    private static func indexRows(_ table: TableDefinition) -> [ComputedRows.Row] {
        table.indexes.map { columnIndex in
            var options: [String: String] = columnIndex.index.options
            options["target"] = columnIndex.index.target(of: CQLIdentifier.quotedIfNeeded(columnIndex.column.name))
            options["class_name"] = columnIndex.index.className
            return [
                "keyspace_name": NativeValue.text(table.keyspace),
                "table_name": NativeValue.text(table.name),
                "index_name": NativeValue.text(columnIndex.index.name),
                "kind": NativeValue.text(columnIndex.index.className == nil ? "COMPOSITES" : "CUSTOM"),
                "options": NativeValue.map(options),
            ]
        }
    }

    private static func droppedRows(_ table: TableDefinition) -> [ComputedRows.Row] {
        table.droppedColumns.map { column in
            [
                "keyspace_name": NativeValue.text(table.keyspace),
                "table_name": NativeValue.text(table.name),
                "column_name": NativeValue.text(column.name),
                "dropped_time": NativeValue.bigint(min(column.droppedAt / 1000, latestReadableMilliseconds)),
                "kind": NativeValue.text(column.kind.rawValue),
                "type": NativeValue.text(table.displayName(of: column.type)),
            ]
        }
    }
}
