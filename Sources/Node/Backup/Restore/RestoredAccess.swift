import Cluster
import DataModel

/// Merges the roles and permissions of a backup into those of the cluster. Nothing that only the cluster has is removed.
struct RestoredAccess {
    private(set) var rules: AccessRules
    private(set) var warnings: [String] = []
    private let overwrites: Bool

    /// - Throws: if a role, identity or CIDR group differs and may not be overwritten.
    init(_ saved: AccessRules, into metadata: ClusterMetadata, _ request: BackupRequest) throws {
        let (live, epoch): (AccessRules, UInt64) = (metadata.access, metadata.epoch &+ 1)
        let datacenters: [String] = Topology(metadata, local: .none).datacenters
        (rules, overwrites) = (live, request.overwrites)
        for (name, role) in saved.roles.sorted(by: { $0.key < $1.key }) {
            var role: Role = role
            try RestoredAccess.renameDatacenters(of: &role, request)
            if !role.datacenters.isEmpty, !role.datacenters.contains(where: datacenters.contains) {
                let problem: String =
                    "The role \(name) may log in only to \(role.datacenters.joined(separator: ", ")), which this cluster lacks."
                if overwrites, live.isSuperuser(name), live.roles[name]?.datacenters != role.datacenters {
                    throw BackupError.invalid("\(problem) Use the option datacenters.")
                }
                warnings.append("\(problem) Use ALTER ROLE, or the option datacenters.")
            }
            let existing: Role? = live.roles[name]
            role.creationEpoch = existing?.creationEpoch ?? epoch
            // A new cluster has one superuser, whose salted password hash never equals that of the backup.
            if let existing, existing != role, existing.isSuperuser, live.roles.count == 1, !overwrites {
                let isUsed: Bool =
                    saved.identities.values.contains(name) || saved.roles.values.contains { $0.memberOf.contains(name) }
                // The role's members and identities would become superusers.
                if isUsed, !saved.isSuperuser(name) { try check("role \(name)", existing, role) }
                warnings.append("The superuser \(name) keeps its current password and options.")
                continue
            }
            try check("role \(name)", existing, role)
            if existing?.canLogin == true, live.isSuperuser(name), !role.canLogin || !saved.isSuperuser(name) {
                let others: [String] = saved.roles.filter { $1.canLogin && saved.isSuperuser($0) }.keys.sorted()
                warnings.append(
                    "After the restore, \(name) cannot log in as a superuser. "
                        + "These restored roles can: \(others.prefix(20).joined(separator: ", "))."
                )
            }
            rules.set(role)
        }
        for (identity, role) in saved.identities.sorted(by: { $0.key < $1.key }) {
            try check("identity \(identity)", live.identities[identity], role)
            rules.bind(identity, to: role)
        }
        for (name, ranges) in saved.networks.sorted(by: { $0.key < $1.key }) {
            try check("CIDR group \(name)", live.networks[name], ranges)
            rules.set(ranges, for: name)
        }
        for (name, level) in saved.serviceLevels.sorted(by: { $0.key < $1.key }) {
            try check("service level \(name)", live.serviceLevels[name], level)
            rules.serviceLevels[name] = level
        }
        for (resource, grants) in saved.grants where request.scope == .cluster {
            for (role, permissions) in grants {
                rules.set(permissions.union(live.grants[resource]?[role] ?? []), of: role, on: resource)
            }
        }
    }

    /// Brings back the grants on the keyspace, tables and functions that a narrower restore creates under their own names.
    ///
    /// - Parameter isSame: whether a role is the one that had its name in the backup, or nil if that is unknown.
    mutating func grant(
        _ saved: AccessRules, onNewIn restored: Schema, after live: Schema, isAllowed: Bool, isSame: (Role) -> Bool?
    ) {
        func exists(_ resource: AccessResource, in schema: Schema) -> Bool {
            switch resource {
            case .table(let keyspace, let name): schema.table(keyspace, name) != nil
            case .function(let keyspace, let name, _):
                schema.keyspace(keyspace)?.functions.values.contains { $0.signature.name == name } == true
            default: resource.keyspace.flatMap(schema.keyspace) != nil
            }
        }
        var (omitted, assumed): (Set<String>, Set<String>) = ([], [])
        for (resource, grants) in saved.grants where exists(resource, in: restored) && !exists(resource, in: live) {
            for (name, permissions) in grants {
                guard let role = rules.roles[name] else { continue }
                if isAllowed, isSame(role) != false {
                    if isSame(role) == nil, !role.isSuperuser { assumed.insert(name) }
                    rules.set(permissions, of: name, on: resource)
                } else {
                    omitted.insert(name)
                }
            }
        }
        if !assumed.isEmpty {
            warnings.append(
                "These roles got the grants that their names had in the other cluster: \(assumed.sorted().joined(separator: ", "))."
            )
        }
        if omitted.isEmpty { return }
        warnings.append(
            "The grants of \(omitted.sorted().prefix(20).joined(separator: ", ")) were not restored: "
                + (isAllowed
                    ? "these roles were created after the backup."
                    : "that needs all permissions on the keyspace and its functions."))
    }

    private func check<Value: Equatable>(_ what: String, _ live: Value?, _ saved: Value) throws {
        guard let live, live != saved, !overwrites else { return }
        throw BackupError.invalid("The \(what) differs from the one in the backup. Use overwrite = true to replace it.")
    }

    private static func renameDatacenters(of role: inout Role, _ request: BackupRequest) throws {
        if let reused = role.datacenters.first(where: {
            request.datacenters[$0] == "" && request.datacenters.values.contains($0)
        }),
            !role.datacenters.contains(where: { request.datacenters[$0] == reused })
        {
            throw BackupError.invalid(
                "The role \(role.name) has access to \(reused), which is left out, and would gain it to the new datacenter of that name."
            )
        }
        // No datacenter would mean all of them, so one that is left out keeps its name.
        if !request.datacenters.isEmpty {
            role.datacenters = Set(
                role.datacenters.map { old in request.datacenters[old].flatMap { $0.isEmpty ? nil : $0 } ?? old }
            ).sorted()
        }
    }
}
