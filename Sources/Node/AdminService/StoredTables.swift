import AdminProtocol
import Cluster
import DataModel
import Primitives
import Query

/// Finds the tables that have SSTables.
enum StoredTables {
    /// Includes the tables of node-local keyspaces.
    static func all(in metadata: ClusterMetadata) -> [TableDefinition] {
        all(in: LiveSchema.withLocalKeyspaces(metadata.schema))
    }

    static func all(in schema: Schema) -> [TableDefinition] {
        schema.sortedKeyspaces.filter { !$0.isVirtual }.flatMap(\.sortedTables).filter {
            !SystemTables.isComputed($0.keyspace, $0.name)
        }
    }

    fileprivate static func table(
        _ keyspace: String, _ name: String, _ schema: Schema
    ) throws(AdminFailure) -> TableDefinition {
        guard let definition = schema.keyspace(keyspace) else {
            throw .invalid("The keyspace \(keyspace) does not exist.")
        }
        guard let table = definition.tables[name] else {
            throw .invalid("The table \(keyspace).\(name) does not exist.")
        }
        guard !definition.isVirtual, !SystemTables.isComputed(keyspace, name) else {
            throw .invalid("The table \(keyspace).\(name) is virtual: it has no SSTables.")
        }
        return table
    }
}

extension ServiceSource {
    /// The stored tables that a request names with `keyspace` and any number of `table`, with `keyspaces`, or
    /// with `tables` as `keyspace.table`; all when it names none. Each table is listed once.
    func chosenTables(_ request: HTTPRequest) throws(AdminFailure) -> [TableDefinition] {
        var seen: Set<UUID> = []
        return try namedTables(request).filter { seen.insert($0.id).inserted }
    }

    /// The chosen tables and their change logs.
    func chosenTablesWithLogs(_ request: HTTPRequest) throws(AdminFailure) -> [TableDefinition] {
        let schema: Schema = try current().metadata.schema
        let tables: [TableDefinition] = try namedTables(request)
        let logs: [TableDefinition] = tables.compactMap { schema.table($0.keyspace, $0.changeLogName) }
        var seen: Set<UUID> = []
        return (tables + logs).filter { seen.insert($0.id).inserted }
    }

    /// The chosen tables without change logs. Rejects a request that names one.
    func chosenVisibleTables(_ request: HTTPRequest) throws(AdminFailure) -> [TableDefinition] {
        let names: [String] = request.parameters("table") + request.parameters("tables")
        if let name = names.first(where: { $0.hasSuffix(TableDefinition.changeLogSuffix) }) {
            throw .invalid("\(name) is a change log. Name its base table instead.")
        }
        return try chosenTables(request).filter { !$0.isChangeLog }
    }

    private func namedTables(_ request: HTTPRequest) throws(AdminFailure) -> [TableDefinition] {
        let schema: Schema = LiveSchema.withLocalKeyspaces(try current().metadata.schema)
        var chosen: [TableDefinition] = []
        for name in request.parameters("tables") {
            let parts: [Substring] = name.split(separator: ".", maxSplits: 1)
            guard parts.count == 2 else { throw .invalid("\(name) is not KEYSPACE.TABLE.") }
            chosen.append(try StoredTables.table(String(parts[0]), String(parts[1]), schema))
        }
        for keyspace in request.parameters("keyspaces") {
            guard schema.keyspace(keyspace) != nil else { throw .invalid("The keyspace \(keyspace) does not exist.") }
            chosen += StoredTables.all(in: schema).filter { $0.keyspace == keyspace }
        }
        let names: [String] = request.parameters("table")
        if let keyspace = request.parameter("keyspace") {
            guard schema.keyspace(keyspace) != nil else { throw .invalid("The keyspace \(keyspace) does not exist.") }
            if names.isEmpty { chosen += StoredTables.all(in: schema).filter { $0.keyspace == keyspace } }
            for name in names { chosen.append(try StoredTables.table(keyspace, name, schema)) }
            return chosen
        }
        guard names.isEmpty else { throw .invalid("The parameter keyspace is required.") }
        let namesNoTable: Bool = request.parameters("tables").isEmpty && request.parameters("keyspaces").isEmpty
        return namesNoTable ? StoredTables.all(in: schema) : chosen
    }

    func chosenTable(_ request: HTTPRequest) throws(AdminFailure) -> TableDefinition {
        guard let keyspace = request.parameter("keyspace"), let name = request.parameter("table") else {
            throw .invalid("The parameters keyspace and table are required.")
        }
        return try StoredTables.table(keyspace, name, LiveSchema.withLocalKeyspaces(try current().metadata.schema))
    }
}
