public import Driver
package import Environment
public import Logging

extension CQLSession {
    /// Connects to a cluster.
    ///
    ///     let session = try await CQLSession.connect(to: "10.0.0.1", "node2.example:9042", keyspace: "unicode")
    ///
    /// One reachable node is enough to discover the others. The session tracks topology and status changes, routes each
    /// request to a replica, and reconnects automatically.
    ///
    /// - Parameters:
    ///   - contactPoints: host names or addresses, with an optional port (default: 9042).
    ///   - keyspace: the keyspace of unqualified names.
    ///   - options: credentials, encryption, consistency, datacenter, retries and so on.
    ///   - logger: receives messages about lost, failed and restored connections.
    /// - Throws: `NoNodeAvailable` with each node's error if none responds; the server's `CQLError` if the keyspace
    ///   does not exist.
    public static func connect(
        to contactPoints: String..., keyspace: String? = nil, options: ClusterOptions = ClusterOptions(),
        logger: Logger = Logger(label: "martlet.client")
    ) async throws -> CQLSession {
        try await connect(to: contactPoints, keyspace: keyspace, options: options, logger: logger)
    }

    /// Connects to a cluster, given an array of contact points.
    public static func connect(
        to contactPoints: [String], keyspace: String? = nil, options: ClusterOptions = ClusterOptions(),
        logger: Logger = Logger(label: "martlet.client")
    ) async throws -> CQLSession {
        do {
            return try await connect(
                to: contactPoints, keyspace: keyspace, options: options, logger: logger, host: ClientSystem.host)
        } catch NetworkError.insecure(.unavailable) {
            throw TLSMissing()
        }
    }

    /// Connects, runs `body` with the session, and closes the session even if `body` throws.
    @discardableResult
    public static func withSession<Result>(
        to contactPoints: String..., keyspace: String? = nil, options: ClusterOptions = ClusterOptions(),
        logger: Logger = Logger(label: "martlet.client"), _ body: (CQLSession) async throws -> Result
    ) async throws -> Result {
        let session = try await connect(to: contactPoints, keyspace: keyspace, options: options, logger: logger)
        defer { session.close() }
        return try await body(session)
    }

    /// - Parameter host: provides the network, the clock and the event loops.
    package static func connect(
        to contactPoints: [String], keyspace: String?, options: ClusterOptions, logger: Logger, host: Host
    ) async throws -> CQLSession {
        var options: ClusterOptions = options
        options.keyspace = keyspace ?? options.keyspace
        let log = ConnectionLog(logger)
        options.onNotice = { log.write($0) }
        let addresses: [SocketAddress] = try await ContactPoint.addresses(of: contactPoints, network: host.network)
        let cluster = try await ClusterSession.connect(to: addresses, options: options, host: host)
        return CQLSession(cluster, observer: Telemetry(logger: logger, time: host.time))
    }
}
