import CQL
import Cluster
import DataModel
import Environment
import Primitives
import Testing

@testable import Definitions
@testable import Query

/// What statements make of the roles of a cluster, and who may give them.
@Suite struct RoleTransitionTests {
    /// The metadata of a cluster, which statements change one after the other.
    private struct Roles {
        var metadata: ClusterMetadata
        var enforcesPermissions = true

        /// Root, a superuser, gives the statements.
        init(_ statements: String...) throws {
            let address = SocketAddress.loopback(port: 7000)
            let founder = Member(
                id: NodeID(UUID(high: 1, low: 2)), internode: address, native: address, datacenter: "dc1",
                rack: "rack1",
                tokens: [Token(0)], state: .normal, releaseVersion: "1")
            metadata = ClusterMetadata(
                founder: founder, clusterID: UUID(high: 1, low: 1), clusterName: "one", formats: .roles)
            metadata.access.set(Role(name: "root", isSuperuser: true, canLogin: true))
            for statement in statements { #expect(try refusal(statement) == nil, "\(statement)") }
        }

        /// Carries a statement out; returns the sentence with which it is refused.
        mutating func refusal(_ text: String, by role: String = "root") throws -> String? {
            let principal = Principal(role, metadata.access, enforcesPermissions: enforcesPermissions)
            let context = RoleTransition.Context(principal: principal, keyspace: nil, passwordHash: "hash")
            do {
                let transition = try RoleTransition.applying(
                    try CQLParser.parse(text).statement, to: metadata, context)
                metadata.access = try #require(transition).rules
                return nil
            } catch let error as CQLError { return error.message }
        }

        var access: AccessRules { metadata.access }
    }

    private static let insufficient = "User ann does not have sufficient privileges to perform the requested operation"

    /// Sessions of the one are none of the other.
    @Test func aRoleThatIsMadeAgainIsAnotherOne() throws {
        var roles = try Roles("CREATE ROLE ann")
        let first: Role? = roles.access.roles["ann"]
        roles.metadata.epoch += 1
        #expect(try roles.refusal("ALTER ROLE ann WITH LOGIN = true") == nil)
        #expect(roles.access.roles["ann"]?.creationEpoch == first?.creationEpoch)
        #expect(try roles.refusal("DROP ROLE ann") == nil)
        #expect(try roles.refusal("CREATE ROLE ann") == nil)
        #expect(roles.access.roles["ann"]?.creationEpoch != first?.creationEpoch)
    }

    @Test func noRoleIsAMemberOfItself() throws {
        var roles = try Roles("CREATE ROLE a", "CREATE ROLE b", "CREATE ROLE c", "GRANT a TO b", "GRANT b TO c")
        let rules: AccessRules = roles.access
        #expect(try roles.refusal("GRANT a TO a") == "a is a member of a")
        #expect(try roles.refusal("GRANT b TO a") == "b is a member of a")
        #expect(try roles.refusal("GRANT c TO a") == "c is a member of a")
        // He has it already, through another one.
        #expect(try roles.refusal("GRANT a TO c") == "c is a member of a")
        #expect(roles.access == rules)
    }

    @Test func whoeverWasAMemberOfADroppedRoleLosesWhatItGave() throws {
        var roles = try Roles(
            "CREATE ROLE ann", "CREATE ROLE staff", "GRANT staff TO ann", "GRANT SELECT ON ALL KEYSPACES TO staff",
            "GRANT ALTER ON ROLE staff TO ann", "ADD IDENTITY 'x' TO ROLE 'staff'", "DROP ROLE staff")
        #expect(roles.access.roles["ann"]?.memberOf == [])
        #expect(roles.access.identities.isEmpty)
        #expect(Set(roles.access.grants.keys) == [.role("ann")], "but for what its creator has")
        // A role of the same name is another one.
        #expect(try roles.refusal("CREATE ROLE staff") == nil)
        #expect(roles.access.permissions(of: roles.access.memberships(of: "ann"), on: .allKeyspaces) == [])
    }

    @Test func whoeverCreatesARoleHasAllRightsToIt() throws {
        var roles = try Roles("CREATE ROLE ann", "GRANT CREATE ON ALL ROLES TO ann")
        #expect(try roles.refusal("CREATE ROLE new", by: "ann") == nil)
        #expect(roles.access.grants[.role("new")] == ["ann": [.alter, .drop, .authorize, .describe]])
        #expect(try roles.refusal("ALTER ROLE new WITH LOGIN = true", by: "ann") == nil)
        #expect(try roles.refusal("GRANT new TO ann", by: "ann") == nil)
        #expect(try roles.refusal("DROP ROLE new", by: "ann") == nil)
        #expect(roles.access.grants[.role("new")] == nil)
        roles.enforcesPermissions = false
        #expect(try roles.refusal("CREATE ROLE other") == nil)
        #expect(roles.access.grants[.role("other")] == nil)
    }

    /// Whoever may do everything with roles may still not become one of those who may do everything.
    @Test func nobodyMakesHimselfASuperuser() throws {
        var roles = try Roles(
            "CREATE ROLE ann", "CREATE ROLE ops", "GRANT root TO ops", "CREATE ROLE bob",
            "GRANT ALL ON ALL ROLES TO ann")
        let rules: AccessRules = roles.access
        let refused: [(text: String, message: String)] = [
            ("CREATE ROLE x WITH SUPERUSER = true", "Only superusers can create a role with superuser status"),
            ("ALTER ROLE bob WITH SUPERUSER = true", "Only superusers are allowed to alter superuser status"),
            (
                "ALTER ROLE ann WITH SUPERUSER = true",
                "You aren't allowed to alter your own superuser status or that of a role granted to you"
            ),
            ("ALTER ROLE root WITH PASSWORD = 'x'", "Only superusers can alter a role with superuser status"),
            ("ALTER ROLE ops WITH PASSWORD = 'x'", "Only superusers can alter a role with superuser status"),
            ("GRANT root TO ann", "Only superusers can grant a role with superuser status"),
            ("GRANT ops TO bob", "Only superusers can grant a role with superuser status"),
            ("DROP ROLE ops", "Only superusers can drop a role with superuser status"),
            ("ADD IDENTITY 'x' TO ROLE 'ops'", "Only superusers can bind identities to a role with superuser status"),
        ]
        for (text, message) in refused { #expect(try roles.refusal(text, by: "ann") == message, "\(text)") }
        #expect(roles.access == rules)
    }

    @Test func ofHimselfEverybodyChangesThePasswordAlone() throws {
        var roles = try Roles("CREATE ROLE ann WITH LOGIN = true")
        #expect(try roles.refusal("ALTER ROLE ann WITH PASSWORD = 'x'", by: "ann") == nil)
        #expect(roles.access.roles["ann"]?.passwordHash == "hash")
        for (option, name) in [
            ("LOGIN = false", "LOGIN"), ("ACCESS TO ALL DATACENTERS", "ACCESS TO DATACENTERS"),
            ("ACCESS FROM ALL CIDRS", "ACCESS FROM CIDRS"),
        ] {
            let message: String? = try roles.refusal("ALTER ROLE ann WITH PASSWORD = 'y' AND \(option)", by: "ann")
            #expect(message == "You aren't allowed to alter \(name)")
        }
        #expect(try roles.refusal("DROP ROLE root", by: "ann") == Self.insufficient)
        #expect(try roles.refusal("DROP ROLE root") == "Cannot DROP primary role for current login")
    }

    @Test func whereARoleMayLogInIsSomewhere() throws {
        var roles = try Roles("CREATE ROLE ann WITH ACCESS TO DATACENTERS {'dc1'} AND ACCESS FROM CIDRS {'10.0.0.0/8'}")
        #expect(roles.access.roles["ann"]?.datacenters == ["dc1"])
        #expect(roles.access.roles["ann"]?.networks == ["10.0.0.0/8"])
        let unknown: String? = try roles.refusal("ALTER ROLE ann WITH ACCESS TO DATACENTERS {'dc1', 'dc9'}")
        #expect(unknown?.hasPrefix("Invalid value(s) for DATACENTERS '[dc9]'") == true)
        let group: String? = try roles.refusal("ALTER ROLE ann WITH ACCESS FROM CIDRS {'10.0.0.0/8', 'office'}")
        #expect(group?.hasPrefix("Invalid CIDR group(s): [office]") == true)
        #expect(try roles.refusal("ALTER ROLE ann WITH ACCESS TO ALL DATACENTERS AND ACCESS FROM ALL CIDRS") == nil)
        #expect(roles.access.roles["ann"]?.datacenters == [])
        #expect(roles.access.roles["ann"]?.networks == [])
    }

    @Test func namesHaveALength() throws {
        let longest = String(repeating: "x", count: Role.maximumNameByteCount)
        var roles = try Roles("CREATE ROLE \(longest)")
        #expect(
            try roles.refusal("CREATE ROLE \(longest)x") == "A role name is limited to 512 bytes, but this one has 513")
        #expect(try roles.refusal("CREATE ROLE ''") == "Role name can't be an empty string")
        let identity = String(repeating: "x", count: 900)
        #expect(try roles.refusal("ADD IDENTITY '\(identity)' TO ROLE 'root'") == nil)
        #expect(
            try roles.refusal("ADD IDENTITY '\(identity)x' TO ROLE 'root'")
                == "An identity must have 1 to 900 bytes, but this one has 901")
    }

    @Test func rightsAreGivenByThoseWhoHaveThem() throws {
        var roles = try Roles(
            "CREATE ROLE ann", "CREATE ROLE bob", "GRANT SELECT, AUTHORIZE ON ALL KEYSPACES TO ann",
            "GRANT MODIFY ON ALL MBEANS TO ann")
        #expect(try roles.refusal("GRANT SELECT ON ALL KEYSPACES TO bob", by: "ann") == nil)
        for (text, missing) in [
            ("GRANT MODIFY ON ALL KEYSPACES TO bob", "MODIFY permission on <all keyspaces>"),
            ("GRANT MODIFY ON ALL MBEANS TO bob", "AUTHORIZE permission on <all mbeans>"),
        ] {
            #expect(try roles.refusal(text, by: "ann") == "User ann has no \(missing) or any of its parents")
        }
        #expect(roles.access.grants[.allKeyspaces]?["bob"] == .select)
    }

    @Test(arguments: [
        "CREATE ROLE IF NOT EXISTS 'e\u{301}'", "ALTER ROLE 'e\u{301}' WITH LOGIN = true", "DROP ROLE 'e\u{301}'",
        "GRANT root TO 'e\u{301}'", "GRANT SELECT ON ALL KEYSPACES TO 'e\u{301}'",
    ])
    func anEquivalentSpellingDoesNotNameARole(statement: String) throws {
        var roles = try Roles("CREATE ROLE '\u{E9}'")
        #expect(
            try roles.refusal(statement) == "e\u{301} differs from an existing name only in its Unicode normalization")
    }
}
