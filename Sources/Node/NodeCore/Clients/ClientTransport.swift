package import CQL
package import Environment
package import NodeRuntime
package import Query

/// Carries client requests to a node. The node starts it, notifies it of changes and stops it.
package protocol ClientTransport: Sendable {
    typealias Factory = @Sendable (NodeConfiguration, Authenticator, Host, NodeLog) -> any ClientTransport

    /// One for each shard.
    var sessions: [any ClientSessions] { get }

    /// Creates the listener, initially closed.
    func makeListener(
        at address: SocketAddress, security: (any TransportSecurity)?, statements: [StatementService]
    ) -> any ClientListener
}

/// Accepts client connections while it is open.
package protocol ClientListener: Sendable {
    /// The address it listens on, or last listened on.
    var address: SocketAddress { get }
    var isOpen: Bool { get async }

    /// Starts accepting clients. Does nothing if already open.
    func open() async throws(NetworkError)
    /// Stops accepting clients. Existing connections stay open.
    func close() async
}

/// The client sessions of one shard. Confined to its loop; only `descriptions` may be read from elsewhere.
package protocol ClientSessions: AnyObject, Sendable {
    /// The connections, as `system_views.clients` shows them.
    var descriptions: [ClientDescription] { get }
    var counts: ClientHistory { get }
    /// How many sessions have requests in flight.
    var busyCount: Int { get }

    /// Picks up a change to the audit options or slow request threshold of the shard's service.
    func follow(_ statements: StatementService)
    /// Sends an event to the clients that registered for it.
    func broadcast(_ event: Event)
    /// Applies changed roles and permissions, and ends the sessions of roles that may no longer log in.
    func applyAccessRules()
    func clearHistory()
    /// Stops reading requests. Those already read still get a response.
    func pauseAll()
    func closeAll()
}
