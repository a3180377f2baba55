/// Something about roles that statements change. The value of a password is its number; all others are 0 or 1.
package enum AccessFact: Hashable, Sendable {
    case exists(String)
    case mayLogIn(String)
    case password(String)
    case isSuperuser(String)
    case member(String, of: String)
    case right(String, AccessRight)
}

/// To read a table or to write to it.
package struct AccessRight: Hashable, Sendable {
    package let isWrite: Bool
    package let table: String

    package init(isWrite: Bool, table: String) {
        self.isWrite = isWrite
        self.table = table
    }
}

/// What an administrator has said, and what is so once it is done.
package struct AccessStatement: Sendable, CustomStringConvertible {
    package let text: String
    package let effects: [AccessFact: Int]
    /// Whether somebody may do less afterwards, so that the answer names the nodes that do not know yet.
    package let isRestricting: Bool

    package init(_ text: String, _ effects: [AccessFact: Int], isRestricting: Bool) {
        self.text = text
        self.effects = effects
        self.isRestricting = isRestricting
    }

    package var description: String { text }
}

/// A statement was confirmed, on all nodes but some: their numbers, ascending.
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

/// What somebody tries who is no administrator.
package enum AccessAttempt: Sendable, CustomStringConvertible {
    case logIn(String, password: Int)
    case use(String, AccessRight)

    package var description: String {
        switch self {
        case .logIn(let user, let password): "\(user) logs in with password \(password)"
        case .use(let user, let right): "\(user) \(right.isWrite ? "writes to" : "reads") \(right.table)"
        }
    }
}

package enum AccessAnswer: Sendable {
    case permitted
    /// For want of a right, or of the right password.
    case refused
    /// The node has ended the login of the connection.
    case loggedOut
}
