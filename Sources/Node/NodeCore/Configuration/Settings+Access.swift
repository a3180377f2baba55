package import NodeRuntime

/// The settings for authentication and authorization.
extension Settings {
    static let access: [Setting] = [
        .authenticator, .authorizer, .networkAuthorizer, .cidrAuthorizer, .roleManager, .credentialsValidity,
        .initialPassword, .initialPasswordFile, .initialIdentity, .adminRoles, .resetSuperuser,
    ]

    /// The supported Java class names for each setting. They may be written with or without their package.
    private static let classes: [String: [String]] = [
        "authenticator": ["AllowAllAuthenticator", "PasswordAuthenticator", "MutualTlsAuthenticator"],
        "authorizer": ["CassandraAuthorizer", "AllowAllAuthorizer"],
        "network_authorizer": ["CassandraNetworkAuthorizer", "AllowAllNetworkAuthorizer"],
        "cidr_authorizer": ["CassandraCIDRAuthorizer", "AllowAllCIDRAuthorizer"],
        "role_manager": ["CassandraRoleManager"],
    ]

    /// Returns the canonical name of a setting: newer cassandra.yaml files nest the value under `class_name`.
    static func canonicalName(_ name: String) -> String {
        let ending = ".class_name"
        guard name.hasSuffix(ending), classes[String(name.dropLast(ending.count))] != nil else { return name }
        return String(name.dropLast(ending.count))
    }

    /// Normalizes a list of class names: comma-separated, without packages. Other settings are returned unchanged.
    ///
    /// - Throws: an error that lists the valid names.
    static func classNames(_ name: String, _ text: String) throws(ConfigurationError) -> String {
        guard let known = classes[name] else { return text }
        var found: [String] = []
        for entry in text.split(separator: ",") {
            let bare: Substring = entry.filter { $0 != " " }[...].split(separator: ".").last ?? ""
            if bare == "MutualTlsWithPasswordFallbackAuthenticator" {
                found += ["MutualTlsAuthenticator", "PasswordAuthenticator"]
                continue
            }
            guard let match = known.first(where: { $0.lowercased() == bare.lowercased() }) else {
                throw ConfigurationError(
                    "Unknown value \(bare) for setting \(name): valid values are \(known.joined(separator: ", ")).")
            }
            if !found.contains(match) { found.append(match) }
        }
        return found.joined(separator: ",")
    }
}

extension Setting {
    package static let authenticator: SettingKey<String> = .text(
        "authenticator", default: "AllowAllAuthenticator",
        meaning: "How clients authenticate: AllowAllAuthenticator, PasswordAuthenticator, MutualTlsAuthenticator, "
            + "or the last two.")
    package static let authorizer: SettingKey<String> = .text(
        "authorizer", default: "",
        meaning: "How permissions are checked: CassandraAuthorizer or AllowAllAuthorizer; empty for the former if "
            + "clients log in.")
    package static let networkAuthorizer: SettingKey<String> = .text(
        "network_authorizer", default: "CassandraNetworkAuthorizer",
        meaning: "Whether the datacenter restrictions of roles are enforced; AllowAllNetworkAuthorizer disables "
            + "them.")
    package static let cidrAuthorizer: SettingKey<String> = .text(
        "cidr_authorizer", default: "CassandraCIDRAuthorizer",
        meaning: "Whether the CIDR restrictions of roles are enforced; AllowAllCIDRAuthorizer disables them.")
    package static let roleManager: SettingKey<String> = .text(
        "role_manager", default: "CassandraRoleManager",
        meaning: "There is only one role manager: roles are stored in the cluster metadata.")
    package static let credentialsValidity: SettingKey<Duration> = .duration(
        "credentials_validity", default: "10m",
        meaning: "How long a verified password is cached; a password change takes effect immediately.")
    package static let initialPassword: SettingKey<String> = .text(
        "initial_password", default: "",
        meaning: "The password of the initial superuser, cassandra; empty to generate one into a file in the data "
            + "directory.")
    package static let initialPasswordFile: SettingKey<String> = .text(
        "initial_password_file", default: "", meaning: "The file that contains the password of the initial superuser.")
    package static let initialIdentity: SettingKey<String> = .text(
        "initial_identity", default: "", meaning: "The certificate identity of the initial superuser; empty for none.")
    package static let adminRoles: SettingKey<Bool> = .boolean(
        "admin_roles", default: "false",
        meaning: "Whether the admin port authenticates roles: SELECT ON ALL MBEANS permits reads, and EXECUTE "
            + "permits changes.")
    package static let resetSuperuser: SettingKey<String> = .text(
        "reset_superuser", default: "",
        meaning: "A role that is made a superuser with the initial password at startup, to recover lost access.")
}

extension NodeConfiguration {
    /// - Throws: if settings contradict each other.
    package func access() throws(ConfigurationError) -> AccessOptions {
        var options = AccessOptions()
        let names: [Substring] = self[.authenticator].split(separator: ",")
        for name in names {
            switch name {
            case "PasswordAuthenticator": options.methods.append(.password)
            case "MutualTlsAuthenticator": options.methods.append(.certificate)
            default:
                if names.count == 1 { continue }
                throw ConfigurationError(
                    "AllowAllAuthenticator cannot be combined with other authenticators.")
            }
        }
        let authorizer: String = self[.authorizer]
        options.enforcesPermissions =
            authorizer.isEmpty ? !options.methods.isEmpty : authorizer == "CassandraAuthorizer"
        if options.enforcesPermissions, options.methods.isEmpty {
            throw ConfigurationError(
                "CassandraAuthorizer requires clients to log in, so it cannot be used with AllowAllAuthenticator: set "
                    + "authenticator to PasswordAuthenticator.")
        }
        if options.methods.contains(.certificate), self[.clientEncryptionRequireClientAuth] == "false" {
            throw ConfigurationError(
                "MutualTlsAuthenticator requires client certificates: set "
                    + "client_encryption_options.require_client_auth to true or optional.")
        }
        options.limitsDatacenters = self[.networkAuthorizer] != "AllowAllNetworkAuthorizer"
        options.limitsNetworks = self[.cidrAuthorizer] != "AllowAllCIDRAuthorizer"
        options.validity = self[.credentialsValidity]
        return options
    }
}
