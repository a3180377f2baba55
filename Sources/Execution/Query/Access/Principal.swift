package import CQL
package import DataModel

/// An authenticated role and its permissions under one version of the access rules.
package struct Principal: Sendable {
    package let role: String
    package let rules: AccessRules
    /// The role and every role that it is a member of.
    package let roles: [String]
    package let isSuperuser: Bool
    /// Whether this node enforces permissions (`authorizer`).
    package let enforcesPermissions: Bool

    package init(_ role: String, _ rules: AccessRules, enforcesPermissions: Bool) {
        self.role = role
        self.rules = rules
        self.roles = rules.memberships(of: role)
        self.isSuperuser = rules.isSuperuser(role)
        self.enforcesPermissions = enforcesPermissions
    }

    /// Returns the same role under newer rules.
    ///
    /// - Throws: if the role has been dropped, even if a new role has the same name.
    package func renewed(under newer: AccessRules) throws(CQLError) -> Principal {
        guard let current = newer.roles[role], current.creationEpoch == rules.roles[role]?.creationEpoch else {
            throw Principal.anonymous
        }
        return Principal(role, newer, enforcesPermissions: enforcesPermissions)
    }

    /// Whether the role passes every permission check.
    package var isUnrestricted: Bool { isSuperuser || !enforcesPermissions }

    package func permissions(on resource: AccessResource) -> PermissionSet {
        if isUnrestricted { return .all }
        var permissions: PermissionSet = rules.permissions(of: roles, on: resource)
        if case .table(let keyspace, let name) = resource, SystemKeyspaceNames.isReadable(keyspace, name) {
            permissions.insert(.select)
        }
        return permissions
    }

    /// Whether diagnostics may show the role the partition keys of a table or view.
    package func mayReadKeys(_ keyspace: String, _ name: String, in schema: Schema) -> Bool {
        let base: TableDefinition? = schema.table(keyspace, name)?.view.flatMap { view in
            schema.keyspace(keyspace)?.tables.values.first { $0.id == view.baseID }
        }
        if let table = base ?? schema.table(keyspace, name), let keys = CopiedKeys(in: table),
            (try? keys.access(of: self, keyspace: keyspace, partitions: [], in: schema)) == nil
        {
            return false
        }
        return permissions(on: .table(keyspace: keyspace, name: base?.name ?? name)).contains(.select)
    }

    /// Throws `unauthorized` unless the role has the permission.
    package func require(_ permission: Permission, on resource: AccessResource) throws(CQLError) {
        guard !permissions(on: resource).contains(permission.set) else { return }
        throw .unauthorized(
            message: "User \(role) has no \(permission.rawValue) permission on \(resource) or any of its parents")
    }

    /// Checks a permission for role management. Without an authorizer only superusers pass, because other roles could
    /// grant themselves permissions that take effect once one is enabled.
    package func requireForRoles(_ permission: Permission, on resource: AccessResource) throws(CQLError) {
        if isSuperuser || enforcesPermissions && permissions(on: resource).contains(permission.set) { return }
        throw .unauthorized(
            message: "User \(role) does not have sufficient privileges to perform the requested operation")
    }

    /// The error for a client that must authenticate and has not.
    package static let anonymous = CQLError.unauthorized(
        message: "You have to be logged in and not anonymous to perform this request")
}

/// A `Principal` on one shard, with a cache of its recent permission checks.
///
/// `Sendable` only because it is confined to the shard's event loop.
package final class Login: @unchecked Sendable {
    package let principal: Principal
    package let serviceLevel: ServiceLevel
    private let isUnrestricted: Bool
    private var lastTable: CompiledTable?
    private var lastPermissions: PermissionSet = []
    /// The identities of hot-path statements that are known to be permitted. `retainedStatements` keeps the statements
    /// alive, so that no other object can reuse a cached identity.
    private var permitted = InlineArray<8, ObjectIdentifier?>(repeating: nil)
    private var retainedStatements: [PreparedStatement?] = Array(repeating: nil, count: 8)

    package init(_ principal: Principal) {
        self.principal = principal
        self.serviceLevel = principal.rules.serviceLevel(of: principal.role)
        self.isUnrestricted = principal.isUnrestricted
    }

    /// Whether the role's reads must be paced on their replicas, which the hot path cannot do.
    package var hasLowPriority: Bool { serviceLevel.effectiveShares < ServiceLevel.fullShares }

    /// Returns whether the role has the permissions for a hot-path statement. Hot: runs once per request.
    @inline(__always)
    package func permits(_ statement: PreparedStatement) -> Bool {
        let identity = ObjectIdentifier(statement)
        // Objects are at least 16 bytes apart, and statements are large.
        let slot = Int(truncatingIfNeeded: UInt(bitPattern: identity) >> 7 & 7)
        return permitted[slot] == identity || checkAndCache(at: statement, slot)
    }

    @inline(never)
    private func checkAndCache(at statement: PreparedStatement, _ slot: Int) -> Bool {
        if let table = statement.table, !permits(statement.fastPermissions, on: table) { return false }
        // The permission to read copied keys changes with the schema of another table, so it cannot be cached.
        if !isUnrestricted, case .select(let plan) = statement.plan, plan.table.copiedKeys != nil { return false }
        permitted[slot] = ObjectIdentifier(statement)
        retainedStatements[slot] = statement
        return true
    }

    package func permits(_ needed: PermissionSet, on table: CompiledTable) -> Bool {
        if isUnrestricted { return true }
        if table === lastTable { return lastPermissions.isSuperset(of: needed) }
        return checkAndCache(for: needed, table)
    }

    @inline(never)
    private func checkAndCache(for needed: PermissionSet, _ table: CompiledTable) -> Bool {
        lastPermissions = principal.permissions(on: table.accessResource)
        lastTable = table
        return lastPermissions.isSuperset(of: needed)
    }

    /// Throws unless the role has all permissions that the statement requires.
    package func check(_ statement: PreparedStatement, keyspace: String?, _ schema: Schema) throws(CQLError) {
        if isUnrestricted { return }
        switch statement.plan {
        case .select(let plan): try require([.select], on: plan.table)
        case .changes(let plan): try require([.select], on: plan.table)
        case .explain(let explained): try require([.select], on: explained.plan.table)
        case .modification(let plan): try check(plan)
        case .batch(let batch): for plan in batch.plans { try check(plan) }
        case .transaction(let plan):
            for select in plan.selects { try require([.select], on: select.table) }
            for write in plan.writes {
                try check(write.plan)
                if !write.storedValues.isEmpty { try require([.select], on: write.plan.table) }
            }
        case .truncate(let table): try require([.modify], on: table)
        case .schema(let change), .unavailable(let change, _):
            for requirement in RequiredPermission.of(change, keyspace, schema) {
                try principal.require(requirement.permission, on: requirement.resource)
            }
        case .cancel: break  // depends on who owns the statement
        case .backup: break  // `BackupAuthorizer` also applies where there is no authorizer
        case .access, .use, .describe, .nothing: break
        }
        for function in statement.functions.called { try principal.require(.execute, on: function.resource) }
    }

    /// Checks a write. A conditional write reveals stored values, so it also requires SELECT.
    private func check(_ plan: ModificationPlan) throws(CQLError) {
        // As in Cassandra, a write to a table with views counts as a read too.
        try require(
            plan.condition.isPresent || plan.table.views.isBase ? [.modify, .select] : [.modify], on: plan.table)
    }

    private func require(_ permissions: [Permission], on table: CompiledTable) throws(CQLError) {
        for permission in permissions where !permits(permission.set, on: table) {
            try principal.require(permission, on: table.accessResource)
        }
    }
}

extension CompiledTable {
    /// A materialized view has the permissions of its base table.
    package var accessResource: AccessResource { .table(keyspace: keyspace, name: views.baseName ?? name) }
}

extension SystemKeyspaceNames {
    /// Returns whether every role may read a table. That is true of the tables that drivers read when they connect, and
    /// of the virtual tables that check permissions themselves.
    static func isReadable(_ keyspace: String, _ table: String) -> Bool {
        switch keyspace {
        case schema, virtualSchema: true
        case system: ["local", "peers", "peers_v2"].contains(table)
        case views: [RunningStatementsTable.definition.name, AvailabilityTable.definition.name].contains(table)
        default: false
        }
    }
}
