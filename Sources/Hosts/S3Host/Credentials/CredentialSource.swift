/// Where a node gets its credentials, as the AWS SDKs define the sources.
enum CredentialSource: Hashable, Sendable, CustomStringConvertible {
    case fixed(S3Credentials)
    case process(command: String)
    case webIdentity(tokenFile: String, role: String, session: String, url: String)
    case container(url: String, tokenFile: String?, token: String?)
    case instanceProfile(url: String)

    var description: String {
        switch self {
        case .fixed: "the access key"
        case .process: "credential_process"
        case .webIdentity(_, let role, _, _): "the web identity of \(role)"
        case .container: "the container's credential service"
        case .instanceProfile: "the instance profile"
        }
    }

    /// The host of an HTTP or HTTPS URL, without its port; nil if the URL has a user or is malformed.
    static func host(of url: String) -> String? {
        guard url.hasPrefix("http://") || url.hasPrefix("https://"),
            let server = url.split(separator: "/").dropFirst().first, server.isAlphanumeric(or: ".-_:[]")
        else { return nil }
        return (server.hasPrefix("[") ? server.dropFirst().prefix { $0 != "]" } : server.prefix { $0 != ":" })
            .lowercased()
    }

    static func isLoopback(_ url: String) -> Bool {
        guard let host = host(of: url) else { return false }
        return host == "localhost" || host == "::1"
            || host.hasPrefix("127.") && host.split(separator: ".").allSatisfy { UInt8($0) != nil }
    }
}
