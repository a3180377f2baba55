package import Coordination
package import DataModel
package import Primitives

/// The definitions of the system keyspaces, and which of their tables are computed.
package enum SystemTables {
    /// All system keyspaces, sorted by name.
    package static let keyspaces: [KeyspaceDefinition] = {
        let system = keyspace(
            SystemKeyspaceNames.system, SystemKeyspaceTables.computed + SystemKeyspaceTables.stored)
        let schemaTables: [TableDefinition] = [
            SchemaKeyspaceTables.keyspaces, SchemaKeyspaceTables.tables, SchemaKeyspaceTables.columns,
            SchemaKeyspaceTables.columnMasks, SchemaKeyspaceTables.droppedColumns, SchemaKeyspaceTables.triggers,
            SchemaKeyspaceTables.views, SchemaKeyspaceTables.indexes, SchemaKeyspaceTables.types,
            SchemaKeyspaceTables.functions, SchemaKeyspaceTables.aggregates,
        ]
        let schema = keyspace(SystemKeyspaceNames.schema, schemaTables)
        var traces = keyspace(SystemKeyspaceNames.traces, SchemaKeyspaceTables.traces)
        traces.replication = ["class": "org.apache.cassandra.locator.SimpleStrategy", "replication_factor": "2"]
        var views = keyspace(
            SystemKeyspaceNames.views,
            [SchemaKeyspaceTables.settings, SchemaKeyspaceTables.clients] + NodeStateTables.definitions)
        views.isVirtual = true
        var virtualSchema = keyspace(
            SystemKeyspaceNames.virtualSchema,
            [
                SchemaKeyspaceTables.virtualKeyspaces, SchemaKeyspaceTables.virtualTables,
                SchemaKeyspaceTables.virtualColumns,
            ])
        virtualSchema.isVirtual = true
        let access = keyspace(SystemKeyspaceNames.auth, AccessTables.definitions)
        return [system, access, distributed, schema, traces, views, virtualSchema]
    }()

    private static let distributed: KeyspaceDefinition = {
        var distributed = keyspace(SystemKeyspaceNames.distributed, DistributedTables.all)
        distributed.replication = ["class": "org.apache.cassandra.locator.SimpleStrategy", "replication_factor": "3"]
        return distributed
    }()

    /// The initial schema of a new cluster. Its data is streamed and repaired like user data.
    package static let initialSchema: Schema = {
        var schema = Schema()
        schema.keyspaces[distributed.name] = distributed
        schema.version = SchemaCodec.contentVersion(of: schema)
        return schema
    }()

    /// The table of this node's undelivered materialized view updates.
    package static var viewUpdates: TableDefinition { SystemKeyspaceTables.viewUpdates }
    package static var viewSuspects: TableDefinition { SystemKeyspaceTables.viewSuspects }

    /// The batch log table, in which this node stores other coordinators' batches.
    package static let batches: BatchTable = {
        let table: TableDefinition? = SystemKeyspaceTables.stored.first { $0.name == "batches" }
        func id(_ column: String) -> UInt16 { table?.columns.first { $0.name == column }?.id ?? 0 }
        return BatchTable(
            id: table?.id ?? UUID(high: 0, low: 0), mutations: id("mutations"), version: id("version"))
    }()

    /// The computed tables, in no particular order.
    package static let computed: [any ComputedTable] =
        NodeTables.all + SchemaTables.all + VirtualTables.all + NodeStateTables.all + AccessTables.all

    /// The table of each node's Paxos state for lightweight transactions.
    package static let paxos: TableDefinition = SystemKeyspaceTables.paxos

    /// Returns whether a table is private to this node, so that its data never reaches another node.
    package static func isNodeLocal(_ table: UUID) -> Bool {
        table != paxos.id
            && keyspaces.contains { $0.isLocal && $0.tables.values.contains { $0.id == table } }
    }

    /// Returns the computed table with this name, or nil if the table is stored or does not exist.
    package static func computedTable(_ keyspace: String, _ table: String) -> (any ComputedTable)? {
        readable.first { $0.definition.keyspace == keyspace && $0.definition.name == table }
    }

    private static let readable: [any ComputedTable] = computed + UnlistedTables.all

    package static func isComputed(_ keyspace: String, _ table: String) -> Bool {
        computedTable(keyspace, table) != nil
    }

    /// Returns the schema with this release's system keyspaces installed.
    ///
    /// Local keyspaces are replaced. Replicated ones keep the replication that operators gave them, and gain any
    /// missing tables. The epoch is unchanged, because other nodes need not be notified.
    package static func installed(in schema: Schema) -> Schema {
        var installed: Schema = merged(in: schema)
        installed.version = SchemaCodec.contentVersion(of: installed)
        return installed
    }

    /// Like `installed`, but keeps the schema's version, because computing it requires reading the entire schema.
    static func merged(in schema: Schema) -> Schema {
        var installed: Schema = schema
        for keyspace in keyspaces {
            guard !keyspace.isLocal, var existing = schema.keyspaces[keyspace.name] else {
                installed.keyspaces[keyspace.name] = keyspace
                continue
            }
            for table in keyspace.sortedTables where existing.tables[table.name] == nil {
                existing.tables[table.name] = table
            }
            installed.keyspaces[keyspace.name] = existing
        }
        return installed
    }

    /// The replication that clients see. `system_auth` is computed on every node, but tools expect Cassandra's default.
    package static func reportedReplication(of keyspace: KeyspaceDefinition) -> [String: String] {
        guard keyspace.name == SystemKeyspaceNames.auth else { return keyspace.replication }
        return ["class": "org.apache.cassandra.locator.SimpleStrategy", "replication_factor": "1"]
    }

    private static func keyspace(_ name: String, _ tables: [TableDefinition]) -> KeyspaceDefinition {
        var keyspace = KeyspaceDefinition(
            name: name, replication: ["class": "org.apache.cassandra.locator.LocalStrategy"])
        for table in tables { keyspace.tables[table.name] = table }
        return keyspace
    }
}
