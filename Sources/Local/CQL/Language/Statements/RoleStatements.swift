/// CREATE ROLE, ALTER ROLE, and the older CREATE USER and ALTER USER.
package struct RoleDefinitionStatement: Hashable, Sendable {
    package let role: String
    /// IF NOT EXISTS when creating, IF EXISTS when altering.
    package let isConditional: Bool
    /// In the order written. The LOGIN implied by CREATE USER is not included; the caller must add it.
    package let options: [RoleOption]
}

/// One option of a role.
package enum RoleOption: Hashable, Sendable {
    case password(String)
    case hashedPassword(String)
    case generatedPassword
    case superuser(Bool)
    case login(Bool)
    case options([Property.Entry])
    case accessToAllDatacenters
    case accessToDatacenters([String])
    case accessFromAllCIDRs
    case accessFromCIDRs([String])

    /// The name in error messages.
    package var propertyName: String {
        switch self {
        case .password: "PASSWORD"
        case .hashedPassword: "HASHED_PASSWORD"
        case .generatedPassword: "GENERATED_PASSWORD"
        case .superuser: "SUPERUSER"
        case .login: "LOGIN"
        case .options: "OPTIONS"
        case .accessToAllDatacenters, .accessToDatacenters: "ACCESS TO DATACENTERS"
        case .accessFromAllCIDRs, .accessFromCIDRs: "ACCESS FROM CIDRS"
        }
    }
}

/// DROP ROLE or DROP USER.
package struct DropRoleStatement: Hashable, Sendable {
    package let role: String
    package let ifExists: Bool
}

/// GRANT role TO role, or REVOKE role FROM role.
package struct RoleMembershipStatement: Hashable, Sendable {
    package let role: String
    /// The role that gains or loses membership in `role`.
    package let member: String
}

/// LIST ROLES.
package struct ListRolesStatement: Hashable, Sendable {
    package let member: String?
    package let isRecursive: Bool
}

/// ADD IDENTITY: binds the identity of a client certificate to a role.
package struct AddIdentityStatement: Hashable, Sendable {
    package let identity: String
    package let role: String
    package let ifNotExists: Bool
}

/// DROP IDENTITY.
package struct DropIdentityStatement: Hashable, Sendable {
    package let identity: String
    package let ifExists: Bool
}
