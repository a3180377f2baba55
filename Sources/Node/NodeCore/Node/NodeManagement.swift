package import CQL
package import Coordination
package import Environment
package import Query

/// What lets operators observe and control a node. It exists before the node starts and is closed after the node stops.
package protocol NodeManagement: Sendable {
    /// Where operators connect; nil when there is no admin port.
    var address: SocketAddress? { get }
    /// The certificates of all ports, the admin port included.
    var certificates: NodeCertificates { get }
    var stalls: LoopStalls { get }
    var slowRequests: SlowRequests { get }

    /// The node can authenticate roles now.
    ///
    /// - Parameter catchUp: waits for metadata that the node has heard of, and says why it has not come.
    func take(_ authenticator: Authenticator, catchUp: @escaping @Sendable () async -> StaleMetadata?)
    /// The node has all its parts now, and does not accept clients yet.
    func started(_ parts: Node.Parts, _ context: NodeContext, _ logs: NodeLog) async throws
    /// Begins to record the metric history, before the node joins the ring. The node cancels the work when it stops.
    func beginHistory(of parts: Node.Parts) -> any BackgroundWork
    func schemaChanged(_ change: SchemaChange)
    /// Begins periodic work, which the node cancels when it stops.
    func beginMaintenance(on host: Host) -> any BackgroundWork
    /// The node begins to stop.
    func stops()
    func close() async
}
