import CQL
import Cluster
import Coordination
import Definitions
import Environment
import Logging
import NodeRuntime
import Query

extension NodeStart {
    /// Gives statements access to the node's services other than storage.
    func makeContext(
        _ local: LocalNode, _ membership: ClusterMembership, _ data: DataServices, _ watch: ClusterWatch,
        _ sessions: [any ClientSessions],
        _ authenticator: Authenticator, _ admin: any NodeManagement
    ) async throws -> NodeContext {
        let description = LocalNodeDescription(
            hostID: local.hostID, clusterName: local.clusterName, dataCenter: local.dataCenter, rack: local.rack,
            tokens: local.tokens, generation: local.generation, broadcast: NodeAddresses.endpoint(membership.internode),
            listen: NodeAddresses.endpoint(membership.listen), native: NodeAddresses.endpoint(membership.native))
        let metadata: MetadataLog = membership.metadata
        let sources = NodeContext.Sources(
            present: { [truncations = data.coordination.services.truncations] schema in
                var own: LocalNodeDescription = description
                own.truncations = truncations.all
                if let member = metadata.current?.member(NodeID(local.hostID)) {
                    own.tokens = member.tokens
                    // The metadata may still have a former address, but only it has a port that was chosen at startup.
                    if own.native.port == 0 { own.native = NodeAddresses.endpoint(member.native) }
                }
                return (own, watch.peers(schema))
            }, clients: { sessions.flatMap(\.descriptions) }, settings: admin.liveSettings,
            access: { authenticator.rules }, liveRows: admin.liveRows)
        let schemaChanges: SchemaChanges = try configuration.schemaChanges(
            log: metadata, coordination: data.coordination, applied: membership.follower.applied)
        let limits: QueryLimits = try configuration.queryLimits()
        let roleChanges = RoleChanges(log: metadata, host: host, liveness: data.gossip.liveness)
        let tombstones = TombstoneLog(logs.logger("storage"), host.time)
        return NodeContext(
            local: description, host: host, sources: sources, schemaChanges: schemaChanges, roleChanges: roleChanges,
            limits: limits, reportTombstones: { tombstones.note($0) },
            exportTrace: try await makeTraceExport(hostID: local.hostID))
    }
}
