import Cluster
import DataModel
import Primitives

/// Applies the names and the replication that a request asks for.
extension RestoredSchema {
    /// - Parameter catalog: limited to the scope of the request.
    init(
        _ catalog: BackupCatalog, for request: BackupRequest, in metadata: ClusterMetadata, makeID: () -> UUID
    ) throws {
        let names: [String] = (request.target ?? request.scope).names
        guard names.count == request.scope.names.count else {
            throw BackupError.invalid("The \(request.scope) cannot be restored as \(request.target ?? .cluster).")
        }
        self.init()
        let datacenters: [String] = Topology(metadata, local: .none).datacenters
        for name in request.datacenters.values.sorted() where !name.isEmpty && !datacenters.contains(name) {
            throw BackupError.invalid(
                "The option datacenters names \(name), but this cluster has \(datacenters.joined(separator: ", ")).")
        }
        for saved in catalog.schema.sortedKeyspaces {
            var keyspace: KeyspaceDefinition = saved
            keyspace.tables = saved.tables.filter { !$0.value.isView }
            keyspace.name = names.first ?? keyspace.name
            if names.count == 2, let table = keyspace.sortedTables.first { keyspace.tables = [names[1]: table] }
            try RestoredSchema.checkNames(of: keyspace)
            let live: KeyspaceDefinition? = metadata.schema.keyspace(keyspace.name)
            keyspace.replication =
                request.replication ?? live?.replication
                ?? RestoredSchema.renaming(request.datacenters, in: keyspace.replication)
            if live == nil || request.replication != nil {
                keyspace.replication = try RestoredSchema.checkedReplication(of: keyspace, datacenters)
            }
            if let live, live.replication != keyspace.replication {
                throw BackupError.invalid(
                    "The keyspace \(live.name) exists with another replication. Change it with ALTER KEYSPACE, or leave "
                        + "out the option replication.")
            }
            try add(keyspace, live: live, makeID: makeID)
            try addViews(of: saved, as: keyspace.name, scope: request.scope, in: metadata, makeID: makeID)
        }
    }

    /// Datacenters that get the same name keep the greatest of their factors.
    private static func renaming(_ names: [String: String], in replication: [String: String]) -> [String: String] {
        Dictionary(
            replication.map { ($0.key == "class" ? $0.key : names[$0.key] ?? $0.key, $0.value) }.filter {
                !$0.0.isEmpty
            }
        ) { Int($0) ?? 0 > Int($1) ?? 0 ? $0 : $1 }
    }

    private static func checkNames(of keyspace: KeyspaceDefinition) throws {
        if SchemaNames.localKeyspaces.union(ClusterMetadata.builtInKeyspaces).contains(keyspace.name.lowercased()) {
            throw BackupError.invalid("Nothing can be restored into the system keyspace \(keyspace.name).")
        }
        let tables: [(String, Int)] = keyspace.tables.keys.sorted().map { ($0, SchemaNames.maximumTableNameLength) }
        for (name, limit) in [(keyspace.name, SchemaNames.maximumNameLength)] + tables {
            guard SchemaNames.isValidName(name, upTo: limit) else {
                throw BackupError.invalid("The name '\(name)' must have 1 to \(limit) letters, digits or underscores.")
            }
        }
    }

    /// Returns the replication of a new keyspace, normalized as the schema stores it.
    ///
    /// - Throws: if this cluster cannot store rows with that replication.
    static func checkedReplication(of keyspace: KeyspaceDefinition, _ datacenters: [String]) throws -> [String: String]
    {
        func refusal(_ reason: String) -> BackupError {
            .invalid(
                "The replication of \(keyspace.name) \(reason). Choose one with the option replication = {...}, "
                    + "or rename datacenters with datacenters = {'old': 'new'}.")
        }
        let strategy: ReplicationStrategy
        do {
            strategy = try ReplicationStrategy(keyspace.replication, datacenters: datacenters)
        } catch { throw refusal("is invalid (\(error))") }
        if strategy == .local || strategy.totalFactor == 0 { throw refusal("has no replicas") }
        let options: [String: String] = strategy.options
        if case .networkTopology(let factors) = strategy {
            for name in factors.map(\.datacenter) where !datacenters.contains(name) {
                throw refusal(
                    "names the datacenter \(name), but this cluster has \(datacenters.joined(separator: ", "))")
            }
        } else if let name = keyspace.replication.keys.sorted().first(where: { options[$0] == nil }) {
            throw refusal("has the unknown option \(name)")
        }
        return options
    }
}
