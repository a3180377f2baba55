internal import DataModel

/// The tables of `system_schema` that ScyllaDB's drivers read from any node that announces shards.
///
/// They have no rows, because no keyspace or table has ScyllaDB's options. They are not listed in the schema, because
/// tools that see these names assume that the server is ScyllaDB.
enum UnlistedTables {
    static let all: [any ComputedTable] = [keyspaces, tables].map { ComputedRows($0) { _ in [] } }

    private static let keyspaces: TableDefinition = SystemTableDefinition(
        SystemKeyspaceNames.schema, "scylla_keyspaces", "keyspace options of ScyllaDB",
        partition: [("keyspace_name", .text)],
        regular: [
            ("consistency", .text), ("initial_tablets", .int), ("storage_options", .frozenMap(.text, .text)),
            ("storage_type", .text),
        ]
    ).build()

    private static let tables: TableDefinition = SystemTableDefinition(
        SystemKeyspaceNames.schema, "scylla_tables", "table options of ScyllaDB",
        partition: [("keyspace_name", .text)], clustering: [("table_name", .text)],
        regular: [
            ("cdc", .frozenMap(.text, .text)), ("in_memory", .boolean), ("partitioner", .text), ("version", .uuid),
        ]
    ).build()
}
