/// A fact about roles that statements can change. A password's value is its number; all other values are 0 or 1.
package enum AccessFact: Hashable, Sendable {
    case exists(String)
    case mayLogIn(String)
    case password(String)
    case isSuperuser(String)
    case member(String, of: String)
    case permission(String, AccessPermission)
}

/// A permission to read or write a table.
package struct AccessPermission: Hashable, Sendable {
    package let isWrite: Bool
    package let table: String

    package init(isWrite: Bool, table: String) {
        self.isWrite = isWrite
        self.table = table
    }
}

/// An administrator's statement, and the facts that hold once it has taken effect.
package struct AccessStatement: Sendable, CustomStringConvertible {
    package let text: String
    package let effects: [AccessFact: Int]
    /// Whether the statement revokes access. If so, the response names the nodes that have not applied it yet.
    package let isRestricting: Bool

    package init(_ text: String, _ effects: [AccessFact: Int], isRestricting: Bool) {
        self.text = text
        self.effects = effects
        self.isRestricting = isRestricting
    }

    package var description: String { text }
}

/// The confirmation of a statement. `missing` lists the nodes that it does not cover, ascending.
package struct AccessConfirmation: Sendable, CustomStringConvertible {
    package let missing: [Int]

    package init(missing: [Int] = []) {
        self.missing = missing
    }

    package var description: String {
        missing.isEmpty
            ? "confirmed" : "confirmed, but for the nodes \(missing.map(String.init).joined(separator: ", "))"
    }
}

/// An action attempted by a user who is not an administrator.
package enum AccessAttempt: Sendable, CustomStringConvertible {
    case logIn(String, password: Int)
    case use(String, AccessPermission)

    package var description: String {
        switch self {
        case .logIn(let user, let password): "\(user) logs in with password \(password)"
        case .use(let user, let permission): "\(user) \(permission.isWrite ? "writes to" : "reads") \(permission.table)"
        }
    }
}

package enum AccessOutcome: Sendable {
    case permitted
    /// Rejected for a missing permission or a wrong password.
    case refused
    /// The node has terminated the connection's login.
    case loggedOut
}
