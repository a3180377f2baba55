package import CQL
package import Coordination
package import Environment
package import NodeRuntime
package import Query

/// The admin interface of a node. It exists before the node starts and is closed after the node stops.
package protocol NodeManagement: Sendable {
    /// Nil if the admin port is disabled.
    var address: SocketAddress? { get }
    /// The certificates of all ports, the admin port included.
    var certificates: NodeCertificates { get }
    var stalls: LoopStalls { get }
    var slowRequests: SlowRequests { get }
    /// Returns the current settings, which operators can change.
    var liveSettings: @Sendable () -> [String: String] { get }
    /// Returns the current rows of a table in `system_views`.
    var liveRows: @Sendable (_ table: String) async throws -> [NodeStateTables.Row] { get }

    /// Called once the node can authenticate roles.
    ///
    /// - Parameter catchUp: waits for newer metadata that the node knows to exist, and returns why if it does not
    ///   arrive.
    func attach(_ authenticator: Authenticator, catchUp: @escaping @Sendable () async -> StaleMetadata?)
    /// Called once all components exist, before the node accepts clients.
    func started(_ services: Node.Services, _ logs: NodeLog) async throws
    /// Starts recording the metric history, before the node joins the ring.
    func startHistory(of services: Node.Services, in tasks: TaskSet)
    func schemaChanged(_ change: SchemaChange)
    /// Runs until the task is canceled.
    func expireSnapshots(on host: Host) async
    func nodeWillStop()
    func close() async
}
