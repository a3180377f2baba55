import AdminProtocol

/// Provides credentials that the command line lacks, from the environment or from a terminal prompt.
package struct NodetoolCredentials: Sendable {
    private let user: String?
    private let password: String?
    private let prompt: @Sendable (_ question: String, _ isSecret: Bool) -> String?

    /// - Parameters:
    ///   - user: the user name from the environment; `password` belongs to it.
    ///   - ask: prompts the user. Returns nil if there is no terminal.
    package init(
        user: String? = nil, password: String? = nil,
        ask: @escaping @Sendable (_ question: String, _ isSecret: Bool) -> String? = { _, _ in nil }
    ) {
        self.user = user.flatMap { $0.isEmpty ? nil : $0 }
        self.password = password.flatMap { $0.isEmpty ? nil : $0 }
        self.prompt = ask
    }

    /// - Parameter name: the user whose password is needed; nil if that is unknown too.
    /// - Returns: nil if no credentials are available.
    func credentials(of name: String? = nil) -> AdminClient.Credentials? {
        let isEnvironmentUser: Bool = name == nil || user == nil || name == user
        guard let name = name ?? user ?? prompt("Username: ", false), !name.isEmpty,
            let secret = (isEnvironmentUser ? password : nil) ?? prompt("Password: ", true)
        else { return nil }
        return AdminClient.Credentials(user: name, password: secret)
    }
}
