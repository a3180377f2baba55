import CQL
package import DataModel

/// The permissions for creating and dropping functions and aggregates.
///
/// A signature that cannot be resolved needs none here, because the statement then fails with that error.
extension RequiredPermission {
    /// - Parameter calledFunctions: the state function and final function of an aggregate.
    static func creating(
        _ name: QualifiedName, _ types: [TypeName], orReplace: Bool,
        using calledFunctions: [(String?, [TypeName])] = [],
        _ sessionKeyspace: String?, _ schema: Schema
    ) -> [RequiredPermission] {
        guard let keyspace = name.keyspace ?? sessionKeyspace else { return [] }
        func requirement(_ permission: Permission, _ name: String?, _ types: [TypeName]) -> RequiredPermission? {
            guard let name, let definition = schema.keyspaces[keyspace],
                let signature = try? definition.signature(name, types), definition[function: signature] != nil
            else { return nil }
            return RequiredPermission(permission: permission, resource: signature.resource(in: keyspace))
        }
        let alter: RequiredPermission? = orReplace ? requirement(.alter, name.name, types) : nil
        return [alter ?? RequiredPermission(permission: .create, resource: .functions(keyspace: keyspace))]
            + calledFunctions.compactMap { requirement(.execute, $0.0, $0.1) }
    }

    static func dropping(
        _ drop: DropFunctionStatement, isAggregate: Bool, _ sessionKeyspace: String?, _ schema: Schema
    ) -> [RequiredPermission] {
        guard let keyspace = drop.function.keyspace ?? sessionKeyspace,
            let function = try? schema.keyspaces[keyspace]?.target(of: drop, isAggregate: isAggregate)
        else { return [] }
        return [RequiredPermission(permission: .drop, resource: function.signature.resource(in: keyspace))]
    }
}

extension AccessResource {
    /// Returns the function or aggregate that this resource names.
    package func definition(in schema: Schema) -> FunctionDefinition? {
        guard case .function(let keyspace, let name, let types) = self else { return nil }
        return schema.keyspaces[keyspace]?.functions.values
            .first { $0.signature.name == name && $0.signature.typeNames == types }
    }

    /// The path in `system_auth`, where argument types are class names.
    func displayPath(in schema: Schema) -> String {
        guard let keyspace, let signature = definition(in: schema)?.signature else { return path }
        let types: [String] = signature.argumentTypes.map(\.marshalClassName)
        return AccessResource.function(keyspace: keyspace, name: signature.name, types: types).path
    }
}
