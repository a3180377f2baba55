public import CQL
import DataModel
public import Environment

/// The options of a session with a cluster.
public struct ClusterOptions: Sendable {
    /// The protocol version, compression, credentials and timeouts.
    public var connection = ConnectionOptions()
    /// The TLS settings. If nil, `connection.security` applies, which by default means no encryption.
    public var security: ClientSecurity?
    /// The number of connections to each node. One connection handles thousands of concurrent requests.
    public var connectionsPerNode = 1
    /// The keyspace of unqualified names.
    public var keyspace: String?
    /// Which nodes requests are sent to, and in what order.
    public var routing = RoutingPolicy()
    /// When a failed request is retried.
    public var retries = RetryPolicy()
    /// The backoff for reconnecting to an unreachable node.
    public var reconnection = ReconnectionSchedule()
    /// Nil disables speculative execution, so a request waits for its first node however slow it is.
    public var speculativeExecution: SpeculativeExecution?
    /// The default request options, most importantly the consistency level.
    public var requestDefaults = QueryOptions(consistency: .localOne)
    /// Whether writes get client-side timestamps, so that they take effect in the order in which the session issues
    /// them. Otherwise the coordinator assigns the timestamp.
    public var stampsWrites = true
    /// How long to wait for schema agreement after a schema change. The statement succeeds either way.
    public var schemaAgreementLimit: Duration = .seconds(10)
    /// Called for every cluster event, after the session has processed it.
    public var onEvent: (@Sendable (Event) -> Void)?
    /// Called when the state of a connection changes, for logging.
    package var onNotice: (@Sendable (ConnectionNotice) -> Void)?

    /// Creates the default options, without authentication or encryption.
    public init() {}
}

/// Sends a request to another node if the first is slow. The first response wins, and the other requests are canceled.
///
/// It applies only to reads and to requests marked as idempotent.
public struct SpeculativeExecution: Sendable, Equatable {
    /// How long to wait for a response before trying another node. It should exceed the latency of nearly all requests.
    public var delay: Duration
    /// The maximum number of nodes to try in addition to the first.
    public var additionalNodeCount: Int

    /// Tries up to `additionalNodeCount` more nodes, one after each `delay`.
    public init(delay: Duration, additionalNodeCount: Int = 1) {
        self.delay = delay
        self.additionalNodeCount = additionalNodeCount
    }
}

/// A change in the state of a session's connections.
package enum ConnectionNotice: Sendable {
    /// A connection was established, initially or after an outage.
    case connected(SocketAddress)
    /// A connection was closed, but not by this session.
    case lost(SocketAddress)
    /// Connecting to a node failed, and is retried after the delay.
    case unreachable(SocketAddress, any Error, pause: Duration)
    /// No node responded to the queries for the cluster topology. They are retried after the delay.
    case topologyUnavailable(any Error, pause: Duration)
}

/// The error for a request that no node could execute, with the reason for each node that was tried.
public struct NoNodeAvailable: Error, Sendable, CustomStringConvertible {
    /// The failure of one attempt.
    public struct Attempt: Sendable {
        /// The node that was tried.
        public let address: SocketAddress
        /// A `CQLError` or a `ClientError`.
        public let error: any Error
    }

    /// The attempts, in order. Empty if there was no node to try.
    public let attempts: [Attempt]

    /// All attempts in one sentence.
    public var description: String {
        if attempts.isEmpty { return "there is no node to send the request to" }
        return "no node could execute the request: "
            + attempts.map { "\($0.address): \($0.error)" }.joined(separator: "; ")
    }
}
