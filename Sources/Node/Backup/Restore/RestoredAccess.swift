import DataModel

/// Merges the roles and permissions of a backup into those of the cluster. Nothing that only the cluster has is removed.
struct RestoredAccess {
    private(set) var rules: AccessRules
    private(set) var warnings: [String] = []
    private let overwrites: Bool

    /// - Parameter epoch: the metadata epoch in which the new roles are created.
    /// - Throws: if a role, identity or CIDR group differs and may not be overwritten.
    init(_ saved: AccessRules, into live: AccessRules, overwrites: Bool, epoch: UInt64) throws {
        self.rules = live
        self.overwrites = overwrites
        for (name, role) in saved.roles.sorted(by: { $0.key < $1.key }) {
            var role: Role = role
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
        for (resource, grants) in saved.grants {
            for (role, permissions) in grants {
                rules.set(permissions.union(live.grants[resource]?[role] ?? []), of: role, on: resource)
            }
        }
    }

    private func check<Value: Equatable>(_ what: String, _ live: Value?, _ saved: Value) throws {
        guard let live, live != saved, !overwrites else { return }
        throw BackupError.invalid("The \(what) differs from the one in the backup. Use overwrite = true to replace it.")
    }
}
