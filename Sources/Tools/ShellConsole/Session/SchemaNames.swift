import DataModel
import Driver

/// Schema names, fetched lazily for completion, suggestions and header colors.
actor SchemaNames {
    private let client: CQLSession?
    private var keyspaces: [String]?
    private var tables: [String: [String]] = [:]
    /// For each table, the kind of each column.
    private var columns: [String: [String: String]] = [:]

    init(_ client: CQLSession?) {
        self.client = client
    }

    func candidates(for subject: CompletionSubject) async -> [String] {
        switch subject {
        case .keywords(let words): return words
        case .keyspaces: return quoted(await keyspaceNames())
        case .files: return []
        case .roles: return quoted(await names("LIST ROLES", []))
        case .tables(let keyspace?): return quoted(await tableNames(keyspace))
        case .tables(nil):
            let keyspaces: [String] = quoted(await keyspaceNames()).map { $0 + "." }
            guard let current = client?.keyspace else { return keyspaces }
            return quoted(await tableNames(current)) + keyspaces
        case .indexes(let keyspace): return await objectNames("index_name FROM system_schema.indexes", in: keyspace)
        case .types(let keyspace): return await objectNames("type_name FROM system_schema.types", in: keyspace)
        case .columns(let keyspace, let table):
            guard let keyspace = keyspace ?? client?.keyspace else { return [] }
            return quoted(Array(await columnKinds(keyspace: keyspace, table: table).keys))
        }
    }

    private func quoted(_ names: [String]) -> [String] {
        names.sorted().map { CQLIdentifier.quotedIfNeeded($0) }
    }

    private func objectNames(_ selection: String, in keyspace: String?) async -> [String] {
        guard let keyspace = keyspace ?? client?.keyspace else { return [] }
        return quoted(await names("SELECT \(selection) WHERE keyspace_name = ?", [keyspace]))
    }

    func keyspaceNames() async -> [String] {
        if let known = keyspaces { return known }
        let stored: [String] = await names("SELECT keyspace_name FROM system_schema.keyspaces", [])
        let virtual: [String] = await names("SELECT keyspace_name FROM system_virtual_schema.keyspaces", [])
        let all: [String] = stored + virtual
        keyspaces = all
        return all
    }

    func tableNames(_ keyspace: String) async -> [String] {
        if let known = tables[keyspace] { return known }
        var all: [String] = []
        for source in ["system_schema.tables", "system_virtual_schema.tables"] {
            all += await names("SELECT table_name FROM \(source) WHERE keyspace_name = ?", [keyspace])
        }
        all += await names("SELECT view_name FROM system_schema.views WHERE keyspace_name = ?", [keyspace])
        tables[keyspace] = all
        return all
    }

    /// The kind of each column of a table, by its name.
    func columnKinds(keyspace: String, table: String) async -> [String: String] {
        let key: String = "\(keyspace).\(table)"
        if let known = columns[key] { return known }
        guard let client else { return [:] }
        // Colors and completions are optional, so errors are ignored.
        let declared: [TableColumn]? = try? await TableColumn.declared(isVirtual: keyspace.hasPrefix("system_v")) {
            try await client.query($0, values: [keyspace, table])
        }
        var kinds: [String: String] = [:]
        for column in declared ?? [] { kinds[column.name] = column.kind }
        columns[key] = kinds
        return kinds
    }

    private func names(_ text: String, _ values: [String]) async -> [String] {
        guard let result = try? await client?.query(text, values: values) else { return [] }
        return result.rows.compactMap { try? $0[0, as: String.self] }
    }
}
