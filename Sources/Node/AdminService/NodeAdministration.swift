package import Administration
package import Environment
import NodeCore

/// What an operator may ask of a node and have it do, whatever carries the question.
///
/// `AdminServer` puts it on the admin port; `LiveAdministration` implements it over the parts of a node. Methods may be
/// called from anywhere; those that throw throw `.unavailable` while the node starts or stops.
package protocol NodeAdministration: Sendable {
    var nodeStatus: any NodeReporting { get }
    var clusterStatus: any ClusterReporting { get }
    var stopAdvisor: any StopAdvising { get }
    var handoffControl: any HandoffControl { get }
    /// Nil where requests are not audited.
    var auditor: (any AdminAuditing)? { get }
    /// Paths of its own, beside those that every node has.
    var routes: [AdminRoute] { get }
}

extension NodeAdministration {
    package var routes: [AdminRoute] { [] }
}

/// Reports on one node.
package protocol NodeReporting: Sendable {
    func readiness() async -> Readiness
    func version() async -> VersionReport
    func node() async throws(AdminFailure) -> NodeReport
    func network() async throws(AdminFailure) -> NetworkReport
}

/// Reports on the cluster, as one node sees it.
package protocol ClusterReporting: Sendable {
    /// - Parameters:
    ///   - keyspace: for which ownership is counted; nil for all, as far as they are replicated alike.
    ///   - includesTokens: whether the tokens are wanted, and not their number only.
    /// - Throws: `.invalid` when there is no such keyspace.
    func ring(keyspace: String?, includesTokens: Bool) async throws(AdminFailure) -> RingReport
    func cluster() async throws(AdminFailure) -> ClusterReport
    func upgrade() async throws(AdminFailure) -> UpgradeReport
    func gossip() async throws(AdminFailure) -> GossipReport
    func failureDetector() async throws(AdminFailure) -> DetectorReport
    /// The replicas of a partition.
    ///
    /// - Parameter key: its key as text; the columns of a composite key are separated by `:`.
    /// - Throws: `.invalid` when there is no such table, or the key is no value of its type.
    func replicas(keyspace: String, table: String, key: String) async throws(AdminFailure) -> ReplicasReport
}

/// Advises on stopping a node.
package protocol StopAdvising: Sendable {
    /// Whether the node may be stopped now.
    ///
    /// - Parameter patience: for how long it is waited until it may.
    func stopAdvice(within patience: Duration) async throws(AdminFailure) -> StopAdvice
}

/// Reports and controls hinted handoff.
package protocol HandoffControl: Sendable {
    func handoff() async throws(AdminFailure) -> HandoffReport
    func setHandoff(enabled: Bool) async throws(AdminFailure)
    func pendingHints() async throws(AdminFailure) -> PendingHintsReport
    /// Forgets hints.
    ///
    /// - Parameter node: of one node, by its host id or its address; of all when nil.
    /// - Throws: `.invalid` when the node is unknown.
    func truncateHints(of node: String?) async throws(AdminFailure)
}

/// Records changes and refused requests at the admin port.
package protocol AdminAuditing: Sendable {
    /// Is told of each request that changes something, before it does.
    func willChange(_ request: HTTPRequest, by user: String?, from address: SocketAddress?)
    /// Is told of somebody whose name or password is wrong.
    func hasRefused(_ user: String?, from address: SocketAddress?)
    /// Is told of an authenticated user who lacks the permission for a request.
    func hasForbidden(_ request: HTTPRequest, by user: String?, from address: SocketAddress?)
}
