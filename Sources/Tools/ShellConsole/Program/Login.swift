package import Driver

/// A possibly incomplete user name and password, merged from several sources in order of precedence.
package struct Login: Equatable, Sendable {
    package private(set) var user: String?
    package private(set) var password: String?
    /// The source of the password, for error messages; nil for the command line.
    package private(set) var origin: String?

    package init(user: String? = nil, password: String? = nil) {
        add(user: user, password: password)
    }

    /// Fills in the missing parts. A source that names a different user is ignored.
    package mutating func add(user name: String?, password secret: String?, from origin: String? = nil) {
        let (name, secret) = (name.flatMap { $0.isEmpty ? nil : $0 }, secret.flatMap { $0.isEmpty ? nil : $0 })
        if let name, let user, name != user { return }
        user = user ?? name
        if password == nil, let secret {
            password = secret
            self.origin = origin
        }
    }

    /// Nil unless both the user and the password are known.
    package var credentials: Credentials? {
        guard let user, let password else { return nil }
        return Credentials(user: user, password: password)
    }
}

/// Omits the password, as `Credentials` does.
extension Login: CustomStringConvertible, CustomReflectable {
    package var description: String { "the login of \(user ?? "nobody")" }
    package var customMirror: Mirror { Mirror(self, children: ["user": user as Any]) }
}
