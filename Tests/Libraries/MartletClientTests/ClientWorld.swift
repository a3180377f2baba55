import Environment
import Logging
import MartletClient
import Simulation

/// Nodes in a simulated world, and a session with them as a program makes it.
enum ClientWorld {
    /// Runs `body` with a session with as many started nodes.
    ///
    /// - Parameter schema: statements that are carried out before it.
    static func run<Value: Sendable>(
        nodes: Int = 1, schema: [String] = [], options: ClusterOptions = ClusterOptions(),
        logger: Logger = Logger(label: "test"),
        _ body: @escaping @Sendable (CQLSession, SimulatedCluster) async throws -> Value
    ) throws -> Value {
        let cluster = try SimulatedCluster(seed: 1, nodeCount: nodes)
        try cluster.start()
        return try cluster.run { cluster in
            let session = try await connect(cluster, options: options, logger: logger)
            let replication = "{'class': 'SimpleStrategy', 'replication_factor': \(nodes)}"
            for text in ["CREATE KEYSPACE k WITH replication = \(replication)", "USE k"] + schema {
                try await session.execute(CQLStatement(unsafeText: text))
            }
            let value = try await body(session, cluster)
            session.close()
            return value
        }
    }

    static func connect(
        _ cluster: SimulatedCluster, keyspace: String? = nil, options: ClusterOptions = ClusterOptions(),
        logger: Logger = Logger(label: "test")
    ) async throws -> CQLSession {
        try await CQLSession.connect(
            to: [cluster.node.address.hostText], keyspace: keyspace, options: options, logger: logger,
            host: cluster.clients.host)
    }
}

/// The text of what `body` throws; nil when it throws nothing.
func errorMessage(_ body: () async throws -> Void) async -> String? {
    do {
        try await body()
        return nil
    } catch {
        return "\(error)"
    }
}
