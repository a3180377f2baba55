package import CQL
import DataModel
package import Primitives

/// A value in a virtual table of live node state.
package enum VirtualTableValue: Sendable {
    case text(String)
    case int(Int)
    case bigint(Int)
    case double(Double)
    /// Milliseconds since 1970.
    case timestamp(Int64)
    case uuid(UUID)
    case inet(InetAddress)
    case boolean(Bool)
    case float(Float)
    /// A frozen list and a frozen set of text.
    case texts([String])
    case textSet([String])
    /// A frozen list of tuples of text and bigint.
    case ranking([(name: String, value: Int)])

    package var bytes: [UInt8] {
        switch self {
        case .text(let value): NativeValue.text(value)
        case .int(let value): NativeValue.int(Int32(clamping: value))
        case .bigint(let value): NativeValue.bigint(Int64(value))
        case .double(let value): NativeValue.double(value)
        case .timestamp(let value): NativeValue.bigint(value)
        case .uuid(let value): NativeValue.uuid(value)
        case .inet(let value): NativeValue.inet(value)
        case .boolean(let value): NativeValue.boolean(value)
        case .float(let value): NativeValue.int(Int32(bitPattern: value.bitPattern))
        case .texts(let values): NativeValue.list(values)
        case .textSet(let values): NativeValue.set(values)
        case .ranking(let entries):
            CollectionValue.list(
                entries.map { entry in
                    [NativeValue.text(entry.name), NativeValue.bigint(Int64(entry.value))].flatMap { (field: [UInt8]) in
                        NativeValue.int(Int32(field.count)) + field
                    }
                })
        }
    }
}

/// The `system_views` tables whose rows come from live node state: thread pools, latencies and sizes.
package enum NodeStateTables {
    /// A row by column name. Missing columns are null.
    package typealias Row = [String: VirtualTableValue]

    static let definitions: [TableDefinition] =
        activityTables + storageTables + cluster + latencies("read") + latencies("write") + latencies("scan") + [
            perRead("rows_per_read", "rows per read"), perRead("tombstones_per_read", "tombstones per read"),
            RunningStatementsTable.definition, AvailabilityTable.definition, OpenTransactionsTable.definition,
        ]

    /// Returns whether a table's rows come from live node state.
    static func contains(_ keyspace: String, _ table: String) -> Bool {
        all.contains { $0.definition.keyspace == keyspace && $0.definition.name == table }
    }

    static let all: [any ComputedTable] = (definitions + SystemKeyspaceTables.views).map { definition in
        ComputedRows(definition, isVirtual: definition.keyspace == SystemKeyspaceNames.views) { context in
            context.live.map { $0.mapValues(\.bytes) }
        }
    }

    static func view(
        _ name: String, _ comment: String, partition: [(String, CQLType)], clustering: [(String, CQLType)] = [],
        _ regular: [(String, CQLType)]
    ) -> TableDefinition {
        SystemTableDefinition(
            SystemKeyspaceNames.views, name, comment, partition: partition, clustering: clustering, regular: regular
        ).build()
    }

    private static let tableKey: [(String, CQLType)] = [("keyspace_name", .text), ("table_name", .text)]

    private static let activityTables: [TableDefinition] = [
        view(
            "caches", "system caches", partition: [("name", .text)],
            [
                ("capacity_bytes", .bigint), ("entry_count", .int), ("hit_count", .bigint), ("hit_ratio", .double),
                ("request_count", .bigint), ("size_bytes", .bigint),
            ]),
        view(
            "thread_pools", "request processing stages", partition: [("name", .text)],
            [
                ("active_tasks", .int), ("active_tasks_limit", .int), ("blocked_tasks", .bigint),
                ("blocked_tasks_all_time", .bigint), ("completed_tasks", .bigint), ("pending_tasks", .int),
            ]),
        view(
            "sstable_tasks", "current sstable tasks", partition: [("keyspace_name", .text)],
            clustering: [("table_name", .text), ("task_id", .timeuuid)],
            [
                ("completion_ratio", .double), ("kind", .text), ("progress", .bigint), ("sstables", .int),
                ("target_directory", .text), ("total", .bigint), ("unit", .text),
            ]),
        view(
            "compaction_state", "compaction state of tables", partition: tableKey,
            [
                ("dropped_sstables", .bigint), ("pending_bytes", .bigint), ("pending_compactions", .int),
                ("pending_sstables", .int), ("postponed", .text), ("read_depth", .int), ("running", .boolean),
                ("sstables", .int), ("strategy", .text),
            ]),
        view(
            "disk_ledger", "use of the data directory's disk space", partition: [("account", .text)],
            clustering: [("id", .bigint)],
            [("bytes", .bigint), ("consumed_bytes", .bigint), ("state", .text), ("table_name", .text)]),
        view(
            "jobs", "background work of all nodes", partition: [("node", .text)], clustering: [("id", .text)],
            [
                ("done", .bigint), ("duration_ms", .bigint), ("kind", .text), ("last_error", .text),
                ("started_at", .timestamp), ("state", .text), ("subject", .text), ("total", .bigint), ("unit", .text),
                ("waits_for", .text),
            ]),
        view(
            "cql_metrics", "metrics of CQL statements", partition: [("name", .text)], [("value", .double)]),
        view(
            "batch_metrics", "partitions per batch", partition: [("name", .text)],
            [("max", .bigint), ("p50th", .double), ("p999th", .double), ("p99th", .double)]),
        view(
            "repair_status", "repair status of this node's ranges", partition: [("keyspace_name", .text)],
            clustering: [("table_name", .text), ("start_token", .text)],
            [
                ("age_seconds", .bigint), ("end_token", .text), ("missed", .boolean), ("state", .text),
                ("verified_at", .timestamp), ("waits_for", .text), ("watermark", .timestamp),
                ("window_seconds", .bigint),
            ]),
        view(
            "range_states", "what this node holds of each token range", partition: [("keyspace_name", .text)],
            clustering: [("table_name", .text), ("first_token", .bigint)],
            [
                ("detail", .text), ("last_token", .bigint), ("since", .timestamp), ("state", .text),
                ("watermark", .timestamp),
            ]),
        view(
            "change_consumers", "lag of named change feed consumers", partition: [("keyspace_name", .text)],
            clustering: [("table_name", .text), ("consumer", .text)], [("lag_ms", .bigint), ("state", .text)]),
        view(
            "materialized_views", "builds, lag and checks of materialized views", partition: [("keyspace_name", .text)],
            clustering: [("view_name", .text)],
            [
                ("backlog_bytes", .bigint), ("base_table_name", .text), ("build_progress", .double),
                ("built", .boolean),
                ("check_reason", .text), ("check_state", .text), ("checked_at", .timestamp), ("failure", .text),
                ("fixed_rows", .bigint), ("lag_ms", .bigint),
            ]),
        view(
            "pending_hints", "pending hints for each node", partition: [("host_id", .uuid)],
            [
                ("address", .inet), ("dc", .text), ("files", .int), ("newest", .timestamp), ("oldest", .timestamp),
                ("port", .int), ("rack", .text), ("status", .text), ("total_size", .bigint),
            ]),
        view(
            "internode_outbound", "messages to other nodes", partition: [("address", .inet), ("port", .int)],
            clustering: [("dc", .text), ("rack", .text)],
            [
                ("active_connections", .bigint), ("connection_attempts", .bigint), ("error_bytes", .bigint),
                ("error_count", .bigint), ("expired_bytes", .bigint), ("expired_count", .bigint),
                ("overload_bytes", .bigint), ("overload_count", .bigint), ("pending_bytes", .bigint),
                ("pending_count", .bigint), ("sent_bytes", .bigint), ("sent_count", .bigint),
                ("successful_connection_attempts", .bigint), ("using_bytes", .bigint),
                ("using_reserve_bytes", .bigint),
            ]),
    ]

    private static let storageTables: [TableDefinition] = [
        view(
            "snapshots", "available snapshots", partition: [("name", .text)],
            clustering: tableKey,
            [
                ("created_at", .timestamp), ("ephemeral", .boolean), ("expires_at", .timestamp),
                ("size_on_disk", .bigint), ("true_size", .bigint),
            ]),
        view(
            "tombstones", "tombstones in SSTables, and why they are retained", partition: tableKey,
            clustering: [("file", .text)],
            [
                ("droppable", .bigint), ("oldest", .timestamp), ("stays_because", .text), ("tombstones", .bigint),
                ("verified_at", .timestamp), ("waits_for", .text),
            ]),
        view(
            "indexes", "column indexes and their build status on this node", partition: [("keyspace_name", .text)],
            clustering: [("index_name", .text)],
            [
                ("column_name", .text), ("entry_count", .bigint), ("files", .int), ("is_building", .boolean),
                ("kind", .text), ("missing_bytes", .bigint), ("missing_files", .int), ("size_bytes", .bigint),
                ("table_name", .text),
            ]),
        view(
            "sai_column_indexes", "storage-attached column indexes", partition: [("keyspace_name", .text)],
            clustering: [("index_name", .text)],
            [
                ("analyzer", .text), ("column_name", .text), ("is_building", .boolean), ("is_queryable", .boolean),
                ("is_string", .boolean), ("table_name", .text),
            ]),
        view("disk_usage", "disk usage of tables", partition: tableKey, [("mebibytes", .bigint)]),
        view("max_partition_size", "largest partitions of tables", partition: tableKey, [("mebibytes", .bigint)]),
        view("max_sstable_size", "largest SSTables of tables", partition: tableKey, [("mebibytes", .bigint)]),
    ]

    private static func latencies(_ kind: String) -> [TableDefinition] {
        ["coordinator", "local"].map { scope in
            view(
                "\(scope)_\(kind)_latency", "\(scope) \(kind) latency of tables", partition: tableKey,
                [
                    ("count", .bigint), ("max_ms", .double), ("p50th_ms", .double), ("p99th_ms", .double),
                    ("per_second", .double),
                ])
        }
    }

    private static func perRead(_ name: String, _ comment: String) -> TableDefinition {
        view(
            name, comment, partition: tableKey,
            [("count", .bigint), ("max", .double), ("p50th", .double), ("p99th", .double)])
    }
}
