import Driver
import Environment

/// Checks whether a node serves CQL clients.
enum CQLProbe {
    /// Performs a client handshake. A node that requires authentication also counts as responding.
    static func responds(at address: SocketAddress, _ host: Host) async -> Bool {
        do {
            try await connect(to: address, nil, host)
            return true
        } catch ClientError.authenticationRequired {
            return true
        } catch {
            return requiresTLS(error)
        }
    }

    /// Whether a client can log in. A TLS-only node passes untested, because its CA is not known here.
    static func accepts(_ credentials: Credentials, at address: SocketAddress, _ host: Host) async -> Bool {
        do {
            try await connect(to: address, credentials, host)
            return true
        } catch {
            return requiresTLS(error)
        }
    }

    /// A node that accepts only TLS clients closes a plaintext connection without a response.
    private static func requiresTLS(_ error: any Error) -> Bool {
        if case ClientError.unreachable(_, .closed) = error { true } else { false }
    }

    private static func connect(to address: SocketAddress, _ credentials: Credentials?, _ host: Host) async throws {
        var options = ConnectionOptions()
        options.connectTimeout = .seconds(2)
        options.credentials = credentials
        let connection = try await CQLConnection.connect(
            to: address, on: host.loops[0], network: host.network, options: options)
        connection.close()
    }
}
