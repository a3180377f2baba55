/// How clients are authenticated and authorized.
package struct AccessOptions: Sendable, Equatable {
    package enum Method: String, Sendable {
        case certificate = "MutualTls"
        case password = "Password"
    }

    /// The authentication methods in order of preference; empty if authentication is disabled.
    package var methods: [Method] = []
    package var enforcesPermissions = false
    package var limitsDatacenters = true
    package var limitsNetworks = true
    package var validity: Duration = .seconds(600)

    package init() {}
}
