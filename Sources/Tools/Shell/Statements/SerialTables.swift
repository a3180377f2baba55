import DataModel
package import Driver

/// The tables with a `transactional_mode`. They ignore client timestamps, so writes apply in execution order.
package struct SerialTables: Sendable {
    /// The keyspaces that have such a table, by table name; nil if the schema could not be read.
    private let keyspaces: [String: Set<String>]?

    package static let unknown: SerialTables = SerialTables(keyspaces: nil)

    package static func read(_ client: CQLSession) async throws -> SerialTables {
        var keyspaces: [String: Set<String>] = [:]
        let result: QueryResult = try await client.query(
            "SELECT keyspace_name, table_name, extensions FROM system_schema.tables")
        for row in result.rows {
            guard try row[2, as: [String: [UInt8]].self]?[TransactionalMode.extensionName] != nil,
                let keyspace = try row[0, as: String.self], let table = try row[1, as: String.self]
            else { continue }
            keyspaces[table, default: []].insert(keyspace)
        }
        return SerialTables(keyspaces: keyspaces)
    }

    /// - Parameter keyspace: nil for any.
    package func mayContain(_ table: String, in keyspace: String?) -> Bool {
        guard let keyspaces else { return true }
        return keyspaces[table].map { (names: Set<String>) in keyspace.map(names.contains) ?? true } ?? false
    }
}
