package import CQL
package import DataModel

/// A permission on a resource that a statement requires.
package struct RequiredPermission: Equatable {
    package let permission: Permission
    package let resource: AccessResource

    /// Returns the permissions that a schema change requires. An unqualified name in a session without a keyspace
    /// requires none, because the statement cannot change anything.
    ///
    /// - Parameters:
    ///   - session: the keyspace of the session.
    ///   - schema: resolves indexes and functions.
    package static func of(_ change: Statement, _ session: String?, _ schema: Schema) -> [RequiredPermission] {
        func tables(_ permission: Permission, in keyspace: String?) -> [RequiredPermission] {
            (keyspace ?? session).map {
                [RequiredPermission(permission: permission, resource: .allTables(keyspace: $0))]
            } ?? []
        }
        func table(_ permission: Permission, _ name: QualifiedName) -> [RequiredPermission] {
            (name.keyspace ?? session).map {
                [RequiredPermission(permission: permission, resource: .table(keyspace: $0, name: name.name))]
            } ?? []
        }
        switch change {
        case .createKeyspace: return [RequiredPermission(permission: .create, resource: .allKeyspaces)]
        case .alterKeyspace(let alter):
            return [RequiredPermission(permission: .alter, resource: .keyspace(alter.keyspace))]
        case .dropKeyspace(let drop): return [RequiredPermission(permission: .drop, resource: .keyspace(drop.keyspace))]
        case .createTable(let create): return tables(.create, in: create.table.keyspace)
        case .copyTable(let copy): return table(.select, copy.source) + tables(.create, in: copy.table.keyspace)
        case .alterTable(let alter): return table(.alter, alter.table)
        case .dropTable(let drop): return table(.drop, drop.name)
        case .createType(let create): return tables(.create, in: create.type.keyspace)
        case .alterType(let alter): return tables(.alter, in: alter.type.keyspace)
        case .dropType(let drop): return tables(.drop, in: drop.name.keyspace)
        case .createIndex(let create): return table(.alter, create.table)
        case .dropIndex(let drop):
            let keyspace: KeyspaceDefinition? = (drop.name.keyspace ?? session).flatMap { schema.keyspaces[$0] }
            let owner: TableDefinition? = keyspace?.visibleTables.first { $0.index(named: drop.name.name) != nil }
            return owner.map { table(.alter, QualifiedName(keyspace: $0.keyspace, name: $0.name)) } ?? []
        case .createView(let create):
            let called: [UserFunction] = ViewFilter.functions(calledBy: create, session: session, in: schema)
            return table(.alter, create.baseName)
                + called.map { RequiredPermission(permission: .execute, resource: $0.resource) }
        case .alterView(let alter):
            return schema.baseName(ofView: alter.view, session: session).map { table(.alter, $0) } ?? []
        case .dropView(let drop):
            return schema.baseName(ofView: drop.name, session: session).map { table(.alter, $0) } ?? []
        case .createFunction(let create):
            return creating(create.function, create.arguments.map(\.type), orReplace: create.orReplace, session, schema)
        case .createAggregate(let create):
            let used: [(String?, [TypeName])] = [
                (create.stateFunction, [create.stateType] + create.argumentTypes),
                (create.finalFunction, [create.stateType]),
            ]
            return creating(
                create.aggregate, create.argumentTypes, orReplace: create.orReplace, using: used, session, schema)
        case .dropFunction(let drop): return dropping(drop, isAggregate: false, session, schema)
        case .dropAggregate(let drop): return dropping(drop, isAggregate: true, session, schema)
        // Triggers never exist, so these statements change nothing.
        case .createTrigger, .dropTrigger: return []
        // Not schema changes. Their permissions follow from their plans or depend on the roles.
        case .select, .insert, .insertJSON, .update, .delete, .batch, .truncate, .use, .describe, .explain: return []
        case .transaction, .backup: return []
        case .createRole, .alterRole, .dropRole, .createUser, .alterUser, .dropUser, .grantRole, .revokeRole,
            .listRoles,
            .listUsers, .listSuperusers, .serviceLevel, .addIdentity, .dropIdentity, .grantPermissions,
            .revokePermissions,
            .listPermissions:
            return []
        }
    }
}
