import Primitives
package import Shell

/// Finds the login in the command line, the environment, the credentials file and cqlshrc, in this order.
///
/// The files and their sections are those of cqlsh. Unlike in cqlsh, a password is never sent for a user to whom it
/// does not belong.
package struct LoginSources {
    /// The environment variables, which have no equivalent in cqlsh.
    package static let userVariable = "MARTLET_USERNAME"
    package static let passwordVariable = "MARTLET_PASSWORD"
    /// A sentence fragment that explains how to log in.
    package static let advice =
        "use -u NAME and -p PASSWORD, set \(userVariable) and \(passwordVariable), or create "
        + "~/.cassandra/credentials"

    /// The login from the command line.
    package var given: Login
    /// The file of `--credentials`.
    package var credentialsFile: String?
    private let home: String?
    private let variable: (String) -> String?
    private let files: any ShellFiles
    /// Warnings for the user, one sentence each.
    package private(set) var warnings: [String] = []

    /// - Parameter variable: the value of an environment variable.
    package init(
        _ given: Login = Login(), credentialsFile: String? = nil, files: any ShellFiles,
        variable: @escaping (String) -> String?
    ) {
        self.given = given
        self.credentialsFile = credentialsFile
        self.files = files
        self.variable = variable
        self.home = variable("HOME").flatMap { $0.isEmpty ? nil : $0 }
    }

    /// - Parameters:
    ///   - settings: cqlshrc, if there is one.
    ///   - path: the path of cqlshrc.
    /// - Throws: if the file named on the command line cannot be used.
    package mutating func login(
        settings: ShellConfiguration? = nil, at path: String = ""
    ) throws(ShellOptions.ConfigurationFault) -> Login {
        var login: Login = given
        if let credentialsFile { add(try credentials(expandingTilde(credentialsFile)), credentialsFile, to: &login) }
        login.add(
            user: variable(LoginSources.userVariable), password: variable(LoginSources.passwordVariable),
            from: "the environment")
        if credentialsFile == nil { addDefaultFile(settings, to: &login) }
        guard let settings else { return login }
        let before: Login = login
        for section in ["authentication", "auth_provider"] {
            login.add(user: settings[section, "username"], password: settings[section, "password"], from: path)
        }
        if login.password != before.password, files.isOpenToOthers(path) {
            warnings.append(
                "\(path) contains a password and is readable by others: run 'chmod 600 \(path)'.")
        }
        return login
    }

    /// Uses the default credentials file, or the one in cqlshrc, if it exists and other users cannot read it.
    private mutating func addDefaultFile(_ settings: ShellConfiguration?, to login: inout Login) {
        guard let path = settings?["authentication", "credentials"] ?? home.map({ $0 + "/.cassandra/credentials" })
        else { return }
        do throws(ShellOptions.ConfigurationFault) {
            add(try credentials(expandingTilde(path)), path, to: &login)
        } catch {
            // Only the default file is optional.
            if settings?["authentication", "credentials"] != nil || files.isOpenToOthers(expandingTilde(path)) {
                warnings.append("\(error.message); it is not used.")
            }
        }
    }

    private mutating func add(_ file: ShellConfiguration, _ path: String, to login: inout Login) {
        let sections: [String] = ["plain_text_auth", "plaintextauthprovider", "auth_provider"]
        if credentialsFile != nil, sections.allSatisfy({ file[$0, "username"] ?? file[$0, "password"] == nil }) {
            warnings.append("\(path) has no username or password in a [plain_text_auth] section.")
        }
        for section in sections {
            login.add(user: file[section, "username"], password: file[section, "password"], from: path)
        }
    }

    private func credentials(_ path: String) throws(ShellOptions.ConfigurationFault) -> ShellConfiguration {
        if files.isOpenToOthers(path) {
            throw ShellOptions.ConfigurationFault(
                message:
                    "The credentials file \(path) is readable by others or owned by another user: run 'chmod 600 "
                    + "\(path)'")
        }
        do {
            let bytes: [UInt8] = try files.read(path)
            // A comment in a legacy encoding does not make the file unusable.
            return ShellConfiguration(String(decoding: (try? TextDecoder.decode(bytes)) ?? bytes, as: UTF8.self))
        } catch {
            throw ShellOptions.ConfigurationFault(message: "The credentials in \(path) cannot be read: \(error)")
        }
    }

    private func expandingTilde(_ path: String) -> String {
        path.hasPrefix("~/") ? (home ?? "~") + path.dropFirst() : path
    }
}
