import Driver
import Environment

/// A node that receives load.
struct LoadTarget: Sendable {
    let address: SocketAddress
    /// Verifies the node's host name; nil without TLS.
    let security: (any TransportSecurity)?

    /// Returns the common options with this node's TLS settings.
    func options(_ common: ConnectionOptions) -> ConnectionOptions {
        var options: ConnectionOptions = common
        options.security = security
        return options
    }

    func connect(_ common: ConnectionOptions, on host: Host) async throws -> CQLConnection {
        try await .connect(to: address, on: host.loops[0], network: host.network, options: options(common))
    }
}
