/// A login, a set of permissions that is granted to other roles, or both.
package struct Role: Hashable, Sendable {
    package var name: String
    /// A superuser has all permissions, and so do its members.
    package var isSuperuser: Bool
    package var canLogin: Bool
    /// The bcrypt hash, or nil if the role has no password.
    package var passwordHash: String?
    /// The roles whose permissions this role inherits, sorted.
    package var memberOf: [String] = []
    /// The datacenters the role may log in to, sorted. Empty means all.
    package var datacenters: [String] = []
    /// The CIDR blocks and CIDR group names the role may log in from, sorted. Empty means any address.
    package var networks: [String] = []
    /// The metadata epoch in which the role was created. Distinguishes roles that had the same name.
    package var creationEpoch: UInt64 = 0
    /// The name of its service level (format 15).
    package var serviceLevel: String?

    package static let maximumNameByteCount = 512

    package init(name: String, isSuperuser: Bool = false, canLogin: Bool = false, passwordHash: String? = nil) {
        self.name = name
        self.isSuperuser = isSuperuser
        self.canLogin = canLogin
        self.passwordHash = passwordHash
    }
}
