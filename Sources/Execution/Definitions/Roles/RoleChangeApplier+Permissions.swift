import CQL
import Cluster
import DataModel
import Query

/// GRANT and REVOKE of permissions.
extension RoleChangeApplier {
    mutating func grant(_ statement: PermissionStatement) throws(CQLError) {
        let (resource, permissions) = try resolveAndAuthorize(statement, isRevoking: false)
        let granted: PermissionSet = rules.grants[resource]?[statement.role] ?? []
        let alreadyGranted: PermissionSet = granted.intersection(permissions)
        if !alreadyGranted.isEmpty {
            outcome.warnings.append(
                "Role '\(statement.role)' was already granted \(RoleChangeApplier.list(alreadyGranted)) on \(resource)")
        }
        outcome.rules.set(granted.union(permissions), of: statement.role, on: resource)
    }

    mutating func revoke(_ statement: PermissionStatement) throws(CQLError) {
        let (resource, permissions) = try resolveAndAuthorize(statement, isRevoking: true)
        let granted: PermissionSet = rules.grants[resource]?[statement.role] ?? []
        let missing: PermissionSet = permissions.subtracting(granted)
        if !missing.isEmpty {
            outcome.warnings.append(
                "Role '\(statement.role)' was not granted \(RoleChangeApplier.list(missing)) on \(resource)")
        }
        outcome.isRestricting = true
        outcome.rules.set(granted.subtracting(permissions), of: statement.role, on: resource)
    }

    private static func list(_ permissions: PermissionSet) -> String {
        permissions.permissions.map(\.rawValue).joined(separator: ", ")
    }

    /// Returns the statement's resource and applicable permissions, after checking that the grantor holds them too.
    private func resolveAndAuthorize(_ statement: PermissionStatement, isRevoking: Bool) throws(CQLError) -> (
        AccessResource, PermissionSet
    ) {
        let resource = try statement.resource.accessResource(keyspace: context.keyspace, in: metadata.schema)
        // GRANT ALL means what it does in Cassandra, but REVOKE ALL leaves nothing behind.
        var explicitOnly: PermissionSet = resource.chain.last == .allKeyspaces ? [.backup, .restore] : []
        if statement.permissions == .all {
            explicitOnly.formIntersection(isRevoking ? rules.grants[resource]?[statement.role] ?? [] : [])
        }
        let permissions: PermissionSet = statement.permissions.set.intersection(
            resource.permissions.union(explicitOnly))
        guard permissions.isDisjoint(with: explicitOnly) || metadata.formats >= .backups else {
            throw .invalid(
                message: "The BACKUP and RESTORE permissions require the cluster to be upgraded to formats "
                    + "\(FormatVersion.backups): see nodetool upgrade")
        }
        guard !permissions.isEmpty else {
            throw .syntaxError(
                message: "Resource type \(resource.className) does not support any of the requested permissions")
        }
        for permission in [.authorize] + permissions.permissions {
            if principal.enforcesPermissions {
                try principal.require(permission, on: resource)
            } else {
                try principal.requireForRoles(permission, on: resource)
            }
        }
        guard rules.roles[statement.role] != nil else {
            throw .invalid(message: "Role \(statement.role) doesn't exist")
        }
        guard resource.exists(in: LiveSchema.withLocalKeyspaces(metadata.schema), rules) else {
            throw .invalid(message: "Resource \(resource) doesn't exist")
        }
        return (resource, permissions)
    }
}

extension PermissionSelection {
    var set: PermissionSet {
        switch self {
        case .all: .all
        case .some(let permissions): permissions.reduce(into: []) { $0.insert($1.set) }
        }
    }
}

extension AccessResource {
    func exists(in schema: Schema, _ rules: AccessRules) -> Bool {
        switch self {
        case .allKeyspaces, .allFunctions, .allRoles, .allBeans: true
        case .keyspace(let name), .allTables(let name), .functions(let name): schema.keyspace(name) != nil
        case .table(let keyspace, let name): schema.table(keyspace, name)?.isChangeLog == false
        case .role(let name): rules.roles[name] != nil
        case .function: definition(in: schema) != nil
        case .bean: false
        }
    }
}
