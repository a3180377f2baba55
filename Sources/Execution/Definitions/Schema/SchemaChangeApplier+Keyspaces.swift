internal import CQL
internal import Cluster
internal import DataModel
internal import Query

/// CREATE, ALTER and DROP KEYSPACE.
extension SchemaChangeApplier {
    private static let properties: Set<String> = ["replication", "durable_writes"]

    func createKeyspace(_ statement: CreateKeyspaceStatement) throws(CQLError) -> Outcome {
        let name: String = statement.keyspace
        let properties = try PropertyMap(statement.properties)
        if SystemKeyspaceNames.isLocal(name), !context.canChangeSystemKeyspaces {
            throw .invalid(message: "System keyspace '\(name)' is not user-modifiable")
        }
        try checkKeyspaceName(name)
        let replicationMap = try replication(in: properties)
        guard let replicationMap else { throw .invalid(message: "Missing mandatory option 'replication'") }
        if schema.keyspaces[name] != nil {
            if statement.ifNotExists { return noChange(name) }
            throw .alreadyExists(keyspace: name)
        }
        let strategy = try ReplicationOptions(replicationMap, previous: [:], keyspace: name, context: context)
        let keyspace = KeyspaceDefinition(
            name: name, replication: strategy.map, durableWrites: try properties.bool("durable_writes") ?? true)
        return Outcome(
            keyspace: keyspace, event: SchemaChange(.created, keyspace: name),
            warnings: strategy.warnings(keyspace: name, context: context))
    }

    func alterKeyspace(_ statement: AlterKeyspaceStatement) throws(CQLError) -> Outcome {
        let name: String = statement.keyspace
        let properties = try PropertyMap(statement.properties)
        if SystemKeyspaceNames.isLocal(name), !context.canChangeSystemKeyspaces {
            throw .unauthorized(message: "\(name) keyspace is not user-modifiable.")
        }
        if name == SystemKeyspaceNames.auth {
            // Warn instead of failing: altering it has long been recommended for Cassandra, so scripts do it.
            var outcome: Outcome = noChange(name)
            outcome.warnings = [
                "The replication of system_auth cannot be changed: roles are stored on every node"
            ]
            return outcome
        }
        try checkKeyspaceName(name)
        let replicationMap = try replication(in: properties)
        guard var keyspace = schema.keyspaces[name] else {
            if statement.ifExists { return noChange(name) }
            throw .invalid(message: "Keyspace '\(name)' doesn't exist")
        }
        keyspace.durableWrites = try properties.bool("durable_writes") ?? keyspace.durableWrites
        var outcome = Outcome(keyspace: keyspace, event: SchemaChange(.updated, keyspace: name))
        guard let replicationMap, !replicationMap.isEmpty else { return outcome }
        var previous: [String: String] = keyspace.replication
        previous["class"] = nil
        let strategy = try ReplicationOptions(replicationMap, previous: previous, keyspace: name, context: context)
        let before: [String: String] = keyspace.replication
        keyspace.replication = strategy.map
        outcome.keyspace = keyspace
        outcome.warnings = strategy.warnings(keyspace: name, context: context)
        let isSingleNode: Bool = context.dataCenters.values.reduce(0, +) <= 1
        let isStreamed: Bool = context.formats >= .replicationChanges
        if !isSingleNode, !isStreamed, let warning = SchemaChangeApplier.repairWarning(from: before, to: strategy.map) {
            outcome.warnings.append("\(warning) Run 'nodetool repair --full \(name)'.")
        }
        return outcome
    }

    /// Returns a warning if the change makes nodes replicas for data that they do not have, otherwise nil.
    private static func repairWarning(from before: [String: String], to after: [String: String]) -> String? {
        let increasesFactor: Bool =
            ReplicationFactor.total(of: before) < ReplicationFactor.total(of: after)
            || before["class"] == after["class"]
                && after.contains { name, value in
                    name != "class" && (Int(value) ?? 0) > (Int(before[name] ?? "") ?? 0)
                }
        if increasesFactor {
            return "When increasing replication factor you need to run a full (-full) repair to distribute the data."
        }
        guard before["class"] != after["class"] else { return nil }
        return "When changing the replication strategy you need to run a full (-full) repair to distribute the data."
    }

    func dropKeyspace(_ statement: DropKeyspaceStatement) throws(CQLError) -> Outcome {
        let name: String = statement.keyspace
        try checkIsChangeable(name, permission: "DROP", resource: "<keyspace \(name)>")
        guard schema.keyspaces[name] != nil else {
            if statement.ifExists { return noChange(name) }
            throw .invalid(message: "Keyspace '\(name)' doesn't exist")
        }
        return Outcome(keyspace: nil, event: SchemaChange(.dropped, keyspace: name))
    }

    /// Returns the statement's replication map, or nil if it has none.
    private func replication(in properties: PropertyMap) throws(CQLError) -> [String: String]? {
        try properties.checkNames(SchemaChangeApplier.properties)
        guard let map = try properties.map("replication") else { return nil }
        if !map.isEmpty, map["class"] == nil { throw .configError(message: "Missing replication strategy class") }
        return map
    }
}
