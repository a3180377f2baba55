package import AntiEntropy
package import Cluster
package import Consensus
package import Coordination
import Environment
package import Logging
import Primitives
package import Storage

/// The node services that backup and restore use.
package struct BackupContext: Sendable {
    let host: Host
    let local: NodeID
    let metadata: MetadataLog
    let messenger: any Messenger
    let liveness: Liveness
    let engine: StorageEngine
    let coordination: NodeCoordination
    let consensus: NodeConsensus
    let watermarks: RepairWatermarks
    let streams: StreamReceiver
    let destinations: BackupDestinations
    let staging: RestoreStaging
    let features: RestorableFeatures
    let log: Logger
    /// Adds the addresses of the nodes that a reason names by host ID.
    let annotated: @Sendable (String) -> String

    private static let metadataTimeout: Duration = .seconds(7)

    package init(
        metadata: MetadataLog, engine: StorageEngine, coordination: NodeCoordination, consensus: NodeConsensus,
        watermarks: RepairWatermarks,
        streams: StreamReceiver, destinations: BackupDestinations, staging: RestoreStaging,
        features: RestorableFeatures = RestorableFeatures(),
        log: Logger, annotated: @escaping @Sendable (String) -> String = { $0 }
    ) {
        self.host = coordination.services.host
        self.local = coordination.services.local
        self.messenger = coordination.services.messages
        self.liveness = coordination.services.liveness
        self.metadata = metadata
        self.engine = engine
        self.coordination = coordination
        self.consensus = consensus
        self.watermarks = watermarks
        self.streams = streams
        self.destinations = destinations
        self.staging = staging
        self.features = features
        self.log = log
        self.annotated = annotated
    }

    /// Microseconds since the Unix epoch, on the clock that timestamps writes.
    var now: Int64 { coordination.services.clock.data.current }

    func newID() -> UUID { .version4(high: host.entropy.next(), low: host.entropy.next()) }

    func current() throws(BackupError) -> ClusterMetadata {
        guard let current = metadata.current else { throw .unavailable("The node has not joined a cluster yet.") }
        return current
    }

    /// Changes the metadata. Even if nothing changes, the result is confirmed to be the latest version.
    @discardableResult
    func change(isRequested: Bool = false, _ body: @Sendable (inout ClusterMetadata) throws -> Void) async throws
        -> ClusterMetadata
    {
        try await metadata.change(
            timeout: BackupContext.metadataTimeout, isRequested: isRequested, confirmsNoChange: true,
            confirmsError: true
        ) {
            guard $0.formats >= .backups else {
                throw BackupError.invalid(
                    "Backups need formats \(FormatVersion.backups), and the cluster writes \($0.formats). "
                        + "Finish the upgrade of all nodes first.")
            }
            var after: ClusterMetadata = $0
            try body(&after)
            return after
        }
    }

    /// Returns the live members in ascending order.
    func liveMembers(in metadata: ClusterMetadata) -> [NodeID] {
        metadata.members.filter { $0.state != .left && liveness.isAlive($0.id) }.map(\.id)
    }

    /// Whether this node starts the scheduled backups. Joining nodes are excluded, since they may not be ready.
    func runsSchedules(in metadata: ClusterMetadata) -> Bool { scheduler(in: metadata) == local }

    func scheduler(in metadata: ClusterMetadata) -> NodeID? {
        liveMembers(in: metadata).first { metadata.member($0)?.state.isStaying == true }
    }

    func name(of node: NodeID) -> String { metadata.current?.member(node)?.internode.description ?? node.description }

}
