package import CQL
package import Coordination
package import DataModel
package import Primitives

/// The schema at one epoch, with compiled tables. Statements are planned against it.
///
/// Immutable. A schema change creates a new catalog, which every shard receives before the client gets a response.
package final class Catalog: Sendable {
    package let schema: Schema
    let functions: FunctionCatalog
    private let tables: [String: [String: CompiledTable]]

    /// Compiles a schema, reusing what has not changed since `previous`.
    package init(
        _ schema: Schema, localDatacenter: String, after previous: Catalog? = nil,
        functions initial: FunctionCatalog = FunctionCatalog()
    ) {
        let functions: FunctionCatalog = (previous?.functions ?? initial).following(schema)
        self.functions = functions
        self.schema = schema
        var tables: [String: [String: CompiledTable]] = [:]
        for (name, keyspace) in schema.keyspaces {
            let previousTables: [String: CompiledTable] = previous?.tables[name] ?? [:]
            if let previous, previous.schema.keyspaces[name] == keyspace {
                tables[name] = previousTables
                continue
            }
            let replicas = ReplicaCounts(replication: keyspace.replication, localDatacenter: localDatacenter)
            var definitions: [String: TableDefinition] = keyspace.tables
            for table in UnlistedTables.all where table.definition.keyspace == name {
                definitions[table.definition.name] = table.definition
            }
            let allViews: [String: TableViews] = TableViews.all(in: keyspace)
            tables[name] = definitions.mapValues { definition in
                let views: TableViews = allViews[definition.name] ?? TableViews()
                let hasImages: Bool =
                    keyspace.changeLog(of: definition) != nil
                    && (definition.options.changes.hasImages || definition.isCounter)
                if let existing = previousTables[definition.name], existing.definition == definition,
                    existing.replicas == replicas,
                    existing.replication == keyspace.replication, functions.hasMaskFunctions(of: existing),
                    existing.views == views,
                    existing.hasChangeImages == hasImages
                {
                    return existing
                }
                let isComputed: Bool = keyspace.isVirtual || SystemTables.isComputed(name, definition.name)
                return CompiledTable(
                    definition, replicas: replicas, replication: keyspace.replication, isComputed: isComputed,
                    functions: functions, views: views, hasChangeImages: hasImages)
            }
        }
        self.tables = tables
    }

    package var epoch: UInt64 { schema.epoch }

    /// Resolves the table name of a statement.
    ///
    /// - Throws: Cassandra's errors for a missing keyspace name, and for an unknown keyspace or table.
    package func table(
        keyspace: String?, name: String, session sessionKeyspace: String?
    ) throws(CQLError) -> CompiledTable {
        guard let keyspace = keyspace ?? sessionKeyspace else {
            throw .invalid(
                message: "No keyspace has been specified. USE a keyspace, or explicitly specify keyspace.tablename")
        }
        guard let keyspaceTables = tables[keyspace] else {
            throw .invalid(message: "keyspace \(keyspace) does not exist")
        }
        guard let table = keyspaceTables[name], !table.definition.isChangeLog else {
            throw .invalid(message: "table \(name) does not exist")
        }
        return table
    }

    package func table(_ keyspace: String, _ name: String) -> CompiledTable? { tables[keyspace]?[name] }

    /// The replication of each stored table, by table ID.
    package var replications: [UUID: TableReplication] {
        var byID: [UUID: TableReplication] = [:]
        for keyspaceTables in tables.values {
            for table in keyspaceTables.values where !table.isComputed {
                byID[table.definition.id] = table.tableReplication
            }
        }
        return byID
    }
}
