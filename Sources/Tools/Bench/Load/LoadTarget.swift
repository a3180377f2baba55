import Driver
import Environment

/// A node that gets load.
struct LoadTarget: Sendable {
    let address: SocketAddress
    /// Checks that the node is the host that was named; nil without TLS.
    let security: (any TransportSecurity)?

    /// How to connect to this node, from what is common to all.
    func options(_ common: ConnectionOptions) -> ConnectionOptions {
        var options: ConnectionOptions = common
        options.security = security
        return options
    }

    func connect(_ common: ConnectionOptions, on host: Host) async throws -> CQLConnection {
        try await .connect(to: address, on: host.loops[0], network: host.network, options: options(common))
    }
}
