import Primitives

/// The roles of a run as the administrators believe them to be. Generates the next administrator statement.
struct AccessDirectory: Sendable {
    static let users = ["user1", "user2", "user3"]
    static let groups = ["group1", "group2"]
    static let tables = ["guarded1", "guarded2"]
    static let rights: [AccessRight] = tables.flatMap {
        [AccessRight(isWrite: false, table: $0), AccessRight(isWrite: true, table: $0)]
    }

    private(set) var facts: [AccessFact: Int] = [:]
    private var passwordCount = 0

    /// The statements that create the tables and the roles.
    private(set) var schema: [String] = AccessDirectory.tables.map { "CREATE TABLE \($0) (k int PRIMARY KEY, v int)" }

    init() {
        for role in AccessDirectory.users + AccessDirectory.groups {
            let statement: AccessStatement = create(role)
            schema.append(statement.text)
            took(statement)
        }
    }

    static func text(ofPassword number: Int) -> String { "password\(number)" }

    /// Returns a user's password, as far as the administrators know.
    func password(of user: String) -> Int { facts[.password(user)] ?? -1 }

    /// Whether a user's login is likely to succeed.
    func admits(_ user: String) -> Bool { isSo(.exists(user)) && isSo(.mayLogIn(user)) }

    /// Records that a statement was executed.
    mutating func took(_ statement: AccessStatement) {
        facts.merge(statement.effects) { $1 }
    }

    mutating func next(_ generator: inout SeededGenerator) -> AccessStatement {
        let user: String = AccessDirectory.users[generator.below(AccessDirectory.users.count)]
        let group: String = AccessDirectory.groups[generator.below(AccessDirectory.groups.count)]
        let role: String = generator.oneIn(2) ? user : group
        let right: AccessRight = AccessDirectory.rights[generator.below(AccessDirectory.rights.count)]
        let draw: Int = generator.below(20)
        // Restore dropped and disabled roles quickly, or users would have nothing to do.
        if !isSo(.exists(role)) { return create(role) }
        if role == user, !isSo(.mayLogIn(user)) { return setLogin(of: user) }
        switch draw {
        case 0..<10: return toggle(right, of: role)
        case 10..<13 where isSo(.exists(user)) && isSo(.exists(group)): return toggle(user, in: group)
        case 13..<15 where role == user: return setLogin(of: user)
        case 15..<17 where role == user: return setPassword(of: user)
        case 17 where role == user: return setSuperuser(user)
        case 18: return drop(role)
        default: return toggle(right, of: role)
        }
    }

    // MARK: Statements

    private func isSo(_ fact: AccessFact) -> Bool { facts[fact] == 1 }

    private func toggle(_ right: AccessRight, of role: String) -> AccessStatement {
        let fact = AccessFact.right(role, right)
        let words: String = (right.isWrite ? "MODIFY" : "SELECT") + " ON sim.\(right.table)"
        return isSo(fact)
            ? AccessStatement("REVOKE \(words) FROM \(role)", [fact: 0], isRestricting: true)
            : AccessStatement("GRANT \(words) TO \(role)", [fact: 1], isRestricting: false)
    }

    private func toggle(_ user: String, in group: String) -> AccessStatement {
        let fact = AccessFact.member(user, of: group)
        return isSo(fact)
            ? AccessStatement("REVOKE \(group) FROM \(user)", [fact: 0], isRestricting: true)
            : AccessStatement("GRANT \(group) TO \(user)", [fact: 1], isRestricting: false)
    }

    private func setLogin(of user: String) -> AccessStatement {
        let mayLogIn: Bool = !isSo(.mayLogIn(user))
        return AccessStatement(
            "ALTER ROLE \(user) WITH LOGIN = \(mayLogIn)", [.mayLogIn(user): mayLogIn ? 1 : 0], isRestricting: true)
    }

    private func setSuperuser(_ user: String) -> AccessStatement {
        let isSuperuser: Bool = !isSo(.isSuperuser(user))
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
        var effects: [AccessFact: Int] = nothing(of: role)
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
        AccessStatement("DROP ROLE \(role)", nothing(of: role), isRestricting: true)
    }

    /// Returns the facts about a role that does not exist.
    private func nothing(of role: String) -> [AccessFact: Int] {
        var effects: [AccessFact: Int] = [
            .exists(role): 0, .mayLogIn(role): 0, .isSuperuser(role): 0, .password(role): -1,
        ]
        for right in AccessDirectory.rights { effects[.right(role, right)] = 0 }
        for user in AccessDirectory.users {
            for group in AccessDirectory.groups where user == role || group == role {
                effects[.member(user, of: group)] = 0
            }
        }
        return effects
    }
}
