/// The roles and permissions of the cluster. Part of the cluster metadata.
package struct AccessRules: Hashable, Sendable {
    package private(set) var roles: [String: Role] = [:]
    /// The permissions granted on each resource, by role name. No entry is empty.
    package private(set) var grants: [AccessResource: [String: PermissionSet]] = [:]
    /// Maps client certificate identities to role names.
    package private(set) var identities: [String: String] = [:]
    /// Named CIDR groups, for `ACCESS FROM CIDRS`.
    package private(set) var networks: [String: [AddressRange]] = [:]

    package var serviceLevels: [String: ServiceLevel] = [:]

    package init() {}

    package var isEmpty: Bool {
        roles.isEmpty && grants.isEmpty && identities.isEmpty && networks.isEmpty && serviceLevels.isEmpty
    }

    /// Adds a role, or replaces the role with the same name.
    package mutating func set(_ role: Role) { roles[role.name] = role }

    /// Removes only the role. Its memberships, grants and identities are changed separately.
    package mutating func drop(role name: String) { roles[name] = nil }

    /// Removes a role and all references to it.
    package mutating func removeRole(_ name: String) {
        roles[name] = nil
        for (other, role) in roles where role.memberOf.contains(name) {
            roles[other]?.memberOf = role.memberOf.filter { $0 != name }
        }
        for (resource, granted) in grants where granted[name] != nil { set([], of: name, on: resource) }
        grants[.role(name)] = nil
        for (identity, role) in identities where role == name { identities[identity] = nil }
    }

    /// Replaces a role's permissions on a resource.
    package mutating func set(_ permissions: PermissionSet, of role: String, on resource: AccessResource) {
        var granted: [String: PermissionSet] = grants[resource] ?? [:]
        granted[role] = permissions.isEmpty ? nil : permissions
        grants[resource] = granted.isEmpty ? nil : granted
    }

    /// Replaces all grants on a resource.
    package mutating func set(_ granted: [String: PermissionSet]?, on resource: AccessResource) {
        grants[resource] = granted
    }

    /// Maps an identity to a role. Nil removes the mapping.
    package mutating func bind(_ identity: String, to role: String?) { identities[identity] = role }

    package mutating func set(_ ranges: [AddressRange]?, for network: String) { networks[network] = ranges }

    /// Revokes all permissions on a dropped resource and its descendants.
    package mutating func revokeAll(_ resource: AccessResource) {
        for grantedResource in grants.keys where grantedResource.chain.contains(resource) {
            grants[grantedResource] = nil
        }
    }

    /// Returns the role and all roles it is a direct or indirect member of, sorted.
    package func memberships(of name: String) -> [String] {
        var found: Set<String> = []
        var pending: [String] = [name]
        while let next = pending.popLast() {
            guard let role = roles[next], found.insert(next).inserted else { continue }
            pending += role.memberOf
        }
        return found.sorted(by: precedes)
    }

    package func isSuperuser(_ name: String) -> Bool {
        memberships(of: name).contains { roles[$0]?.isSuperuser ?? false }
    }

    /// Returns the union of the roles' permissions on a resource, including those inherited from its ancestors.
    package func permissions(of names: [String], on resource: AccessResource) -> PermissionSet {
        var permissions: PermissionSet = []
        for scope in resource.chain {
            guard let granted = grants[scope] else { continue }
            for name in names { permissions.formUnion(granted[name] ?? []) }
        }
        return permissions
    }

    /// Whether the role may connect from `address`.
    package func allowsLogin(_ role: Role, from address: [UInt8]) -> Bool {
        role.networks.isEmpty
            || role.networks.contains { name in
                let ranges: [AddressRange] = networks[name] ?? AddressRange(name).map { [$0] } ?? []
                return ranges.contains { $0.contains(address) }
            }
    }
}
