import Cluster
import Coordination
import DataModel
import Primitives

/// The schema of a scope without change logs, the permissions on it and, for a cluster, the roles.
struct BackupCatalog: Hashable, Sendable {
    /// Only its keyspaces are used.
    var schema: Schema = Schema()
    var access: AccessRules = AccessRules()

    init(of metadata: ClusterMetadata, scope: BackupScope) {
        schema.keyspaces = metadata.schema.keyspaces.filter { !ClusterMetadata.builtInKeyspaces.contains($0.key) }
        for (_, log) in schema.changeFeeds { schema.keyspaces[log.keyspace]?.tables[log.name] = nil }
        access = metadata.access
        self = limited(to: scope)
    }

    /// Ascending by keyspace and name; without materialized views.
    var tables: [TableDefinition] { schema.sortedKeyspaces.flatMap(\.backedUpTables) }

    /// The scopes of its keyspaces and tables.
    var contents: [BackupScope] {
        schema.sortedKeyspaces.map { .keyspace($0.name) } + tables.map { .table(keyspace: $0.keyspace, name: $0.name) }
    }

    /// A table comes with its keyspace's definition, its views, and the types and masking functions that it uses.
    func limited(to scope: BackupScope) -> BackupCatalog {
        guard let name = scope.names.first else { return self }
        var limited: BackupCatalog = self
        limited.access = AccessRules()
        for (resource, grants) in access.grants where resource.keyspace == name {
            if case .table(_, let table) = resource, !scope.contains(.table(keyspace: name, name: table)) { continue }
            limited.access.set(grants, on: resource)
        }
        limited.schema.keyspaces = schema.keyspaces.filter { $0.key == name }
        guard case .table = scope, var keyspace = schema.keyspace(name) else { return limited }
        let id: UUID? = keyspace.tables.values.first { scope.contains($0) }?.id
        keyspace.tables = keyspace.tables.filter { $0.value.id == id || id != nil && $0.value.view?.baseID == id }
        let used: [CQLType] = keyspace.tables.values.flatMap { $0.columns.map(\.type) + $0.droppedColumns.map(\.type) }
        let masks: [FunctionSignature] = keyspace.tables.values.flatMap(\.columns).compactMap { $0.mask?.userFunction }
        keyspace.functions = keyspace.functions.filter { masks.contains($0.value.signature) }
        let needed: [CQLType] = used + masks.flatMap(\.argumentTypes)
        keyspace.types = keyspace.types.filter { type in needed.contains { $0.refersToUserType(type.key) } }
        limited.schema.keyspaces[name] = keyspace
        return limited
    }

    /// - Throws: if the catalog does not have the scope's keyspace or table.
    func require(_ scope: BackupScope) throws(BackupError) {
        if scope == .cluster || contents.contains(scope) { return }
        if case .table(let keyspace, let name) = scope, schema.table(keyspace, name) != nil {
            throw .invalid(
                "\(keyspace).\(name) is a materialized view. It is backed up and restored with its base table.")
        }
        throw .invalid("The \(scope) does not exist, or belongs to the system and cannot be backed up.")
    }

    func encoded() -> [UInt8] { MetadataCodec.encodeDefinitions(schema, access) }

    init(decoding bytes: [UInt8]) throws(DecodingError) {
        (schema.keyspaces, access) = try MetadataCodec.decodeDefinitions(bytes)
    }
}
