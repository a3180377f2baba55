package import Environment
import Logging
package import NodeCore
package import NodeRuntime

/// The CQL native protocol as a node's transport: the sessions of all shards, and their listener.
package struct CQLTransport: ClientTransport {
    private let shards: [ShardSessions]
    private let limits: SessionLimits
    private let host: Host

    package init(_ configuration: NodeConfiguration, _ authenticator: Authenticator, on host: Host, _ logs: NodeLog) {
        let load: ClientLoad = ClientLoad()
        let log: Logger = logs.logger("sessions")
        let limits: SessionLimits = configuration.sessions
        self.shards = host.loops.map { loop in
            ShardSessions(
                load: load, limits: limits, time: host.time, log: log, authenticator: authenticator,
                shard: (loop.index, host.loops.count))
        }
        self.limits = limits
        self.host = host
    }

    package var sessions: [any ClientSessions] { shards }

    package func makeListener(
        at address: SocketAddress, security: (any TransportSecurity)?, statements: [StatementService]
    ) -> any ClientListener {
        CQLListener(at: address, security: security, on: host) { [shards, limits] loop in
            Session(statements: statements[loop.index], sessions: shards[loop.index], limits: limits)
        }
    }
}
