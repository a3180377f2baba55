import CQL
import Environment
import NodeCore
import Query
import Synchronization

/// A connection's request counter. Only its session writes it; any thread may read it.
final class RequestCount: Sendable {
    private let count = Atomic<Int64>(0)

    var value: Int64 { count.load(ordering: .relaxed) }

    func addOne() { count.store(value &+ 1, ordering: .relaxed) }
}

extension Session {
    /// The connection as `system_views.clients` shows it.
    func description(_ address: SocketAddress) -> ClientDescription {
        let encryption: String? = connection?.encryptionProtocol
        return ClientDescription(
            endpoint: NodeAddresses.endpoint(address), hostname: nil,
            username: loginState.login?.principal.role ?? "anonymous",
            connectionStage: loginState.isReady ? "ready" : loginState.isStarted ? "authenticating" : "establishing",
            protocolVersion: Int32(version.rawValue),
            options: loginState.startup.options, requestCount: requestCount, isEncrypted: encryption != nil,
            encryptionProtocol: encryption, cipherSuite: nil, keyspace: keyspace)
    }
}
