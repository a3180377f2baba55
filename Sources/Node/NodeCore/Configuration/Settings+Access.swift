/// The settings for authentication and authorization.
extension Settings {
    static let access: [Setting] = [
        Setting(
            name: "authenticator", kind: .text, standard: "AllowAllAuthenticator",
            meaning: "How clients authenticate: AllowAllAuthenticator, PasswordAuthenticator, MutualTlsAuthenticator, "
                + "or the last two."
        ),
        Setting(
            name: "authorizer", kind: .text, standard: "",
            meaning: "How permissions are checked: CassandraAuthorizer or AllowAllAuthorizer; empty for the former if "
                + "clients log in."
        ),
        Setting(
            name: "network_authorizer", kind: .text, standard: "CassandraNetworkAuthorizer",
            meaning: "Whether the datacenter restrictions of roles are enforced; AllowAllNetworkAuthorizer disables "
                + "them."
        ),
        Setting(
            name: "cidr_authorizer", kind: .text, standard: "CassandraCIDRAuthorizer",
            meaning: "Whether the CIDR restrictions of roles are enforced; AllowAllCIDRAuthorizer disables them."
        ),
        Setting(
            name: "role_manager", kind: .text, standard: "CassandraRoleManager",
            meaning: "There is only one role manager: roles are stored in the cluster metadata."),
        Setting(
            name: "credentials_validity", kind: .duration, standard: "10m",
            meaning: "How long a verified password is cached; a password change takes effect immediately."
        ),
        Setting(
            name: "initial_password", kind: .text, standard: "",
            meaning: "The password of the initial superuser, cassandra; empty to generate one into a file in the data "
                + "directory."
        ),
        Setting(
            name: "initial_password_file", kind: .text, standard: "",
            meaning: "The file that contains the password of the initial superuser."),
        Setting(
            name: "initial_identity", kind: .text, standard: "",
            meaning: "The certificate identity of the initial superuser; empty for none."),
        Setting(
            name: "admin_roles", kind: .boolean, standard: "false",
            meaning: "Whether the admin port authenticates roles: SELECT ON ALL MBEANS permits reads, and EXECUTE "
                + "permits changes."
        ),
        Setting(
            name: "reset_superuser", kind: .text, standard: "",
            meaning: "A role that is made a superuser with the initial password at startup, to recover lost access."
        ),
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
    static func current(_ name: String) -> String {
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

/// How clients are authenticated and authorized.
package struct AccessOptions: Sendable, Equatable {
    package enum Method: String, Sendable {
        case certificate = "MutualTls"
        case password = "Password"
    }

    /// The authentication methods in order of preference; empty if authentication is disabled.
    package var methods: [Method] = []
    /// Whether permissions are enforced.
    package var isChecked = false
    package var limitsDatacenters = true
    package var limitsNetworks = true
    package var validity: Duration = .seconds(600)

    package init() {}
}

extension NodeConfiguration {
    /// - Throws: if settings contradict each other.
    package func access() throws(ConfigurationError) -> AccessOptions {
        var options = AccessOptions()
        let names: [Substring] = text("authenticator").split(separator: ",")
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
        let authorizer: String = text("authorizer")
        options.isChecked = authorizer.isEmpty ? !options.methods.isEmpty : authorizer == "CassandraAuthorizer"
        if options.isChecked, options.methods.isEmpty {
            throw ConfigurationError(
                "CassandraAuthorizer requires clients to log in, so it cannot be used with AllowAllAuthenticator: set "
                    + "authenticator to PasswordAuthenticator.")
        }
        if options.methods.contains(.certificate), text("client_encryption_options.require_client_auth") == "false" {
            throw ConfigurationError(
                "MutualTlsAuthenticator requires client certificates: set "
                    + "client_encryption_options.require_client_auth to true or optional.")
        }
        options.limitsDatacenters = text("network_authorizer") != "AllowAllNetworkAuthorizer"
        options.limitsNetworks = text("cidr_authorizer") != "AllowAllCIDRAuthorizer"
        options.validity = duration("credentials_validity")
        return options
    }
}
