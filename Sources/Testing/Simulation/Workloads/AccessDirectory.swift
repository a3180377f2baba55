import Primitives

/// The roles of a run as the administrators believe them to be. Generates the next administrator statement.
struct AccessDirectory: Sendable {
    static let users = ["user1", "user2", "user3"]
    static let groups = ["group1", "group2"]
    static let tables = ["guarded1", "guarded2"]
    static let permissions: [AccessPermission] = tables.flatMap {
        [AccessPermission(isWrite: false, table: $0), AccessPermission(isWrite: true, table: $0)]
    }

    private(set) var facts: [AccessFact: Int] = [:]
    private var passwordCount = 0

    /// The statements that create the tables and the roles.
    private(set) var schema: [String] = AccessDirectory.tables.map { "CREATE TABLE \($0) (k int PRIMARY KEY, v int)" }

    init() {
        for role in AccessDirectory.users + AccessDirectory.groups {
            let statement: AccessStatement = create(role)
            schema.append(statement.text)
            apply(statement)
        }
    }

    static func text(ofPassword number: Int) -> String { "password\(number)" }

    /// Returns a user's password, as far as the administrators know.
    func password(of user: String) -> Int { facts[.password(user)] ?? -1 }

    /// Whether a user's login is likely to succeed.
    func admits(_ user: String) -> Bool { holds(.exists(user)) && holds(.mayLogIn(user)) }

    /// Records that a statement was executed.
    mutating func apply(_ statement: AccessStatement) {
        facts.merge(statement.effects) { $1 }
    }

    mutating func next(_ generator: inout SeededGenerator) -> AccessStatement {
        let user: String = generator.pick(AccessDirectory.users)
        let group: String = generator.pick(AccessDirectory.groups)
        let role: String = generator.oneIn(2) ? user : group
        let permission: AccessPermission = generator.pick(AccessDirectory.permissions)
        let draw: Int = generator.below(20)
        // Restore dropped and disabled roles quickly, or users would have nothing to do.
        if !holds(.exists(role)) { return create(role) }
        if role == user, !holds(.mayLogIn(user)) { return setLogin(of: user) }
        switch draw {
        case 0..<10: return toggle(permission, of: role)
        case 10..<13 where holds(.exists(user)) && holds(.exists(group)): return toggle(user, in: group)
        case 13..<15 where role == user: return setLogin(of: user)
        case 15..<17 where role == user: return setPassword(of: user)
        case 17 where role == user: return setSuperuser(user)
        case 18: return drop(role)
        default: return toggle(permission, of: role)
        }
    }

    private func holds(_ fact: AccessFact) -> Bool { facts[fact] == 1 }

    private func toggle(_ permission: AccessPermission, of role: String) -> AccessStatement {
        let fact = AccessFact.permission(role, permission)
        let privilege: String = (permission.isWrite ? "MODIFY" : "SELECT") + " ON sim.\(permission.table)"
        return holds(fact)
            ? AccessStatement("REVOKE \(privilege) FROM \(role)", [fact: 0], isRestricting: true)
            : AccessStatement("GRANT \(privilege) TO \(role)", [fact: 1], isRestricting: false)
    }

    private func toggle(_ user: String, in group: String) -> AccessStatement {
        let fact = AccessFact.member(user, of: group)
        return holds(fact)
            ? AccessStatement("REVOKE \(group) FROM \(user)", [fact: 0], isRestricting: true)
            : AccessStatement("GRANT \(group) TO \(user)", [fact: 1], isRestricting: false)
    }

    private func setLogin(of user: String) -> AccessStatement {
        let mayLogIn: Bool = !holds(.mayLogIn(user))
        return AccessStatement(
            "ALTER ROLE \(user) WITH LOGIN = \(mayLogIn)", [.mayLogIn(user): mayLogIn ? 1 : 0], isRestricting: true)
    }

    private func setSuperuser(_ user: String) -> AccessStatement {
        let isSuperuser: Bool = !holds(.isSuperuser(user))
        return AccessStatement(
            "ALTER ROLE \(user) WITH SUPERUSER = \(isSuperuser)", [.isSuperuser(user): isSuperuser ? 1 : 0],
            isRestricting: true)
    }

    private mutating func setPassword(of user: String) -> AccessStatement {
        passwordCount += 1
        let text: String = AccessDirectory.text(ofPassword: passwordCount)
        return AccessStatement(
            "ALTER ROLE \(user) WITH PASSWORD = '\(text)'", [.password(user): passwordCount], isRestricting: true)
    }

    /// A recreated role has none of the permissions of the earlier role with its name.
    private mutating func create(_ role: String) -> AccessStatement {
        var effects: [AccessFact: Int] = factsOfMissingRole(of: role)
        effects[.exists(role)] = 1
        guard AccessDirectory.users.contains(role) else {
            return AccessStatement("CREATE ROLE \(role)", effects, isRestricting: false)
        }
        passwordCount += 1
        effects[.mayLogIn(role)] = 1
        effects[.password(role)] = passwordCount
        let text: String = AccessDirectory.text(ofPassword: passwordCount)
        return AccessStatement(
            "CREATE ROLE \(role) WITH LOGIN = true AND PASSWORD = '\(text)'", effects, isRestricting: false)
    }

    private func drop(_ role: String) -> AccessStatement {
        AccessStatement("DROP ROLE \(role)", factsOfMissingRole(of: role), isRestricting: true)
    }

    private func factsOfMissingRole(of role: String) -> [AccessFact: Int] {
        var effects: [AccessFact: Int] = [
            .exists(role): 0, .mayLogIn(role): 0, .isSuperuser(role): 0, .password(role): -1,
        ]
        for permission in AccessDirectory.permissions { effects[.permission(role, permission)] = 0 }
        for user in AccessDirectory.users {
            for group in AccessDirectory.groups where user == role || group == role {
                effects[.member(user, of: group)] = 0
            }
        }
        return effects
    }
}
