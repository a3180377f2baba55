package import CQL
package import DataModel

extension Resource {
    /// - Parameters:
    ///   - session: the keyspace of the session, for an unqualified table name.
    ///   - schema: resolves the argument types of a function.
    package func accessResource(keyspace session: String?, in schema: Schema = Schema()) throws(CQLError)
        -> AccessResource
    {
        switch self {
        case .allKeyspaces: return .allKeyspaces
        case .keyspace(let name): return .keyspace(name)
        case .allTables(let keyspace): return .allTables(keyspace: keyspace)
        case .table(let name):
            if let keyspace = name.keyspace ?? session { return .table(keyspace: keyspace, name: name.name) }
            throw .invalid(
                message: "No keyspace has been specified. USE a keyspace, or explicitly specify keyspace.tablename")
        case .allRoles: return .allRoles
        case .role(let name): return .role(name)
        case .allFunctions: return .allFunctions
        case .functions(let keyspace): return .functions(keyspace: keyspace)
        case .function(let name, let types):
            guard let keyspace = name.keyspace else {
                throw .invalid(message: "In this context function name must be explictly qualified by a keyspace")
            }
            return try schema.keyspaces[keyspace]?.signature(name.name, types).resource(in: keyspace)
                ?? .function(keyspace: keyspace, name: name.name, types: types.map(\.writtenText))
        case .allManagementBeans: return .allBeans
        case .managementBean(let name), .managementBeans(let name): return .bean(name)
        }
    }
}
