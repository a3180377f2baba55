import CQL
import DataModel
import Query

/// Executes the LIST statements for roles, users and permissions.
struct RoleLists {
    let principal: Principal
    let schema: Schema
    /// The keyspace of the session.
    let keyspace: String?

    private var rules: AccessRules { principal.rules }

    /// Returns the result of a LIST statement, or nil for any other statement.
    func result(to statement: Statement) throws(CQLError) -> QueryResult? {
        switch statement {
        case .listRoles(let list):
            return roles(try visibleRoles(list.member, isRecursive: list.isRecursive))
        case .listUsers: return users(try visibleRoles(nil, isRecursive: true).filter(\.canLogin))
        case .listSuperusers:
            return users(try visibleRoles(nil, isRecursive: true).filter { rules.isSuperuser($0.name) })
        case .listPermissions(let list): return try permissions(list)
        case .serviceLevel(let list) where list.isList: return try serviceLevels(list)
        default: return nil
        }
    }

    static func columns(_ names: [(String, CQLType)]) -> [ColumnSpecification] {
        names.map { ColumnSpecification(keyspace: SystemKeyspaceNames.auth, table: "roles", name: $0.0, type: $0.1) }
    }

    /// Returns the roles to list. A client without DESCRIBE on all roles sees only the roles granted to it.
    private func visibleRoles(_ member: String?, isRecursive: Bool) throws(CQLError) -> [Role] {
        if let member, rules.roles[member] == nil { throw .invalid(message: "<role \(member)> doesn't exist") }
        let canListAll: Bool =
            principal.isSuperuser
            || principal.enforcesPermissions && principal.permissions(on: .allRoles).contains(.describe)
        if member == nil, canListAll {
            return RoleChangeApplier.sorted(Array(rules.roles.keys)).compactMap { rules.roles[$0] }
        }
        let name: String = member ?? principal.role
        guard canListAll || principal.roles.contains(name) else {
            throw .unauthorized(message: "You are not authorized to view roles granted to \(name) ")
        }
        let names: [String] =
            isRecursive
            ? rules.memberships(of: name) : RoleChangeApplier.sorted([name] + (rules.roles[name]?.memberOf ?? []))
        return names.compactMap { rules.roles[$0] }
    }

    private static func datacenters(of role: Role) -> [UInt8] {
        if !role.canLogin { return Array("n/a".utf8) }
        return Array((role.datacenters.isEmpty ? "ALL" : role.datacenters.joined(separator: ", ")).utf8)
    }

    private func roles(_ roles: [Role]) -> QueryResult {
        let columns: [ColumnSpecification] = RoleLists.columns([
            ("role", .text), ("super", .boolean), ("login", .boolean),
            ("options", .map(.text, .text, isMultiCell: false)),
            ("datacenters", .text),
        ])
        let rows: [[[UInt8]?]] = roles.map { role in
            [
                Array(role.name.utf8), [rules.isSuperuser(role.name) ? 1 : 0], [role.canLogin ? 1 : 0],
                CollectionValue.map([], keyType: .text), RoleLists.datacenters(of: role),
            ]
        }
        return QueryResult(.rows(QueryRows(columns: columns, rows: rows)))
    }

    private func users(_ roles: [Role]) -> QueryResult {
        let columns = RoleLists.columns([("name", .text), ("super", .boolean), ("datacenters", .text)])
        let rows: [[[UInt8]?]] = roles.map { role in
            [Array(role.name.utf8), [rules.isSuperuser(role.name) ? 1 : 0], RoleLists.datacenters(of: role)]
        }
        return QueryResult(.rows(QueryRows(columns: columns, rows: rows)))
    }

    /// The creator of a role has DESCRIBE on it, and so may list its permissions (CASSANDRA-16902).
    private func mayListPermissions(of role: String) -> Bool {
        principal.roles.contains(role)
            || principal.enforcesPermissions && principal.permissions(on: .role(role)).contains(.describe)
    }

    private func permissions(_ list: ListPermissionsStatement) throws(CQLError) -> QueryResult {
        let resource: AccessResource? = try list.resource.map { (resource) throws(CQLError) in
            try resource.accessResource(keyspace: keyspace, in: schema)
        }
        if let resource, !resource.exists(in: schema, rules) { throw .invalid(message: "\(resource) doesn't exist") }
        if let role = list.role, rules.roles[role] == nil { throw .invalid(message: "<role \(role)> doesn't exist") }
        guard principal.isSuperuser || list.role.map(mayListPermissions) ?? false else {
            throw .unauthorized(message: "You are not authorized to view \(list.role ?? "everyone")'s permissions")
        }
        let names: Set<String>? = list.role.map { Set(rules.memberships(of: $0)) }
        let resources: [AccessResource]? = resource.map { list.isRecursive ? $0.chain : [$0] }
        var grants: [(role: String, resource: AccessResource, permission: Permission)] = []
        for (resource, granted) in rules.grants where resources?.contains(resource) ?? true {
            for (role, permissions) in granted where names?.contains(role) ?? true {
                for permission in permissions.intersection(list.permissions.set).permissions {
                    grants.append((role, resource, permission))
                }
            }
        }
        if grants.isEmpty { return .void }
        let order: [Permission: Int] = Dictionary(
            uniqueKeysWithValues: Permission.allCases.enumerated().map { ($0.element, $0.offset) })
        let keyed = grants.map {
            (key: [$0.role, $0.resource.path], permissionIndex: order[$0.permission] ?? 0, entry: $0)
        }
        let sorted = keyed.sorted { left, right in
            if left.key[0] != right.key[0] { return left.key[0].utf8.lexicographicallyPrecedes(right.key[0].utf8) }
            if left.key[1] != right.key[1] { return left.key[1].utf8.lexicographicallyPrecedes(right.key[1].utf8) }
            return left.permissionIndex < right.permissionIndex
        }
        let columns = RoleLists.columns([
            ("role", .text), ("username", .text), ("resource", .text), ("permission", .text),
        ])
        let rows: [[[UInt8]?]] = sorted.map { item in
            [item.entry.role, item.entry.role, item.entry.resource.description, item.entry.permission.rawValue].map {
                Array($0.utf8)
            }
        }
        return QueryResult(.rows(QueryRows(columns: columns, rows: rows)))
    }
}
