import DataModel
import Testing

/// Who has which rights, by himself and through others.
@Suite struct AccessRulesTests {
    private let table = AccessResource.table(keyspace: "k", name: "t")

    /// Each role with those that it is a member of.
    private func rules(_ roles: [String: [String]]) -> AccessRules {
        var rules = AccessRules()
        for (name, groups) in roles {
            var role = Role(name: name)
            role.memberOf = groups
            rules.set(role)
        }
        return rules
    }

    @Test func whoeverIsAMemberHasTheRightsOfAllAbove() {
        var rules: AccessRules = rules(["ann": ["staff", "night"], "staff": ["all"], "night": ["all"], "all": []])
        rules.set(.select, of: "all", on: .allKeyspaces)
        rules.set(.modify, of: "staff", on: .keyspace("k"))
        rules.set(.alter, of: "ann", on: .table(keyspace: "k", name: "u"))
        let names: [String] = rules.memberships(of: "ann")
        #expect(names == ["all", "ann", "night", "staff"])
        #expect(rules.permissions(of: names, on: table) == [.select, .modify])
        #expect(rules.permissions(of: names, on: .table(keyspace: "other", name: "t")) == .select)
        #expect(rules.permissions(of: ["night"], on: table) == [])
        #expect(rules.memberships(of: "nobody") == [])
    }

    /// No statement makes one; two of them at once, or a file, might.
    @Test func aCircleOfRolesHasAnEnd() {
        let rules: AccessRules = rules(["a": ["b"], "b": ["c"], "c": ["a", "gone"]])
        #expect(rules.memberships(of: "b") == ["a", "b", "c"])
        #expect(!rules.isSuperuser("a"))
    }

    @Test func membersOfSuperusersAreSuperusers() {
        var rules: AccessRules = rules(["ann": ["ops"], "ops": ["root"], "eve": []])
        rules.set(Role(name: "root", isSuperuser: true))
        #expect(rules.isSuperuser("ann") && rules.isSuperuser("root") && !rules.isSuperuser("eve"))
    }

    @Test func nothingSpeaksOfARoleThatIsRemoved() {
        var rules: AccessRules = rules(["ann": ["staff"], "staff": []])
        rules.set(.select, of: "staff", on: table)
        rules.set(.alter, of: "ann", on: .role("staff"))
        rules.bind("CN=staff", to: "staff")
        rules.removeRole("staff")
        #expect(rules.roles.keys.sorted() == ["ann"] && rules.roles["ann"]?.memberOf == [])
        #expect(rules.grants.isEmpty && rules.identities.isEmpty)
        rules.removeRole("ann")
        #expect(rules.isEmpty)
    }

    @Test func whatIsGoneTakesAlongTheRightsToWhatLayInIt() {
        var rules: AccessRules = rules(["ann": []])
        let kept: [AccessResource] = [.allKeyspaces, .keyspace("kk"), .table(keyspace: "kk", name: "t")]
        let gone: [AccessResource] = [.keyspace("k"), .allTables(keyspace: "k"), table]
        for resource in kept + gone { rules.set(.select, of: "ann", on: resource) }
        rules.revokeAll(table)
        #expect(Set(rules.grants.keys) == Set(kept + gone.dropLast()))
        rules.revokeAll(.keyspace("k"))
        #expect(Set(rules.grants.keys) == Set(kept))
    }

    @Test func addressesAreComparedWithRangesAndWithGroupsOfThem() throws {
        var rules = AccessRules()
        rules.set([try #require(AddressRange("10.1.0.0/16")), try #require(AddressRange("::1"))], for: "office")
        var role = Role(name: "ann", canLogin: true)
        #expect(rules.allowsLogin(role, from: [9, 9, 9, 9]))
        role.networks = ["192.168.0.0/24", "office"]
        #expect(rules.allowsLogin(role, from: [10, 1, 9, 9]) && rules.allowsLogin(role, from: [192, 168, 0, 7]))
        #expect(!rules.allowsLogin(role, from: [10, 2, 0, 0]) && !rules.allowsLogin(role, from: [192, 168, 1, 7]))
        role.networks = ["a group that is gone"]
        #expect(!rules.allowsLogin(role, from: [10, 1, 9, 9]))
    }
}
