import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import NodeCore
import NodeRuntime
import Query
import Synchronization

/// Decides whether the node may be stopped without making data unavailable.
final class StopAdvisor: StopAdvising {
    private let source: ServiceSource<any StopServices>
    private let time: any TimeSource
    private let draining: DrainState
    /// The number of requests waiting until the node may be stopped.
    private let stopWaiterCount = Atomic<Int>(0)
    private static let stopWaiterLimit = 8
    private static let pollInterval: Duration = .milliseconds(500)
    private static let pingTimeout: Duration = .seconds(1)

    init(_ lifecycle: NodeLifecycle, time: any TimeSource, draining: DrainState) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.time = time
        self.draining = draining
    }

    func stopAdvice(within timeout: Duration) async throws(AdminFailure) -> StopAdvice {
        var remaining: Duration = timeout
        // Limit the waiters: a disconnect is not noticed until the response, and they must not crowd out other probes.
        let waiters: Int = stopWaiterCount.wrappingAdd(1, ordering: .relaxed).newValue
        defer { stopWaiterCount.wrappingSubtract(1, ordering: .relaxed) }
        if waiters > StopAdvisor.stopWaiterLimit { remaining = .zero }
        while true {
            let advice: StopAdvice = try await currentAdvice()
            guard case .temporarilyUnsafe = advice, remaining > .zero,
                await time.tick(min(remaining, StopAdvisor.pollInterval))
            else { return advice }
            remaining -= StopAdvisor.pollInterval
        }
    }

    private func currentAdvice() async throws(AdminFailure) -> StopAdvice {
        let (services, metadata) = try source.current()
        var conditions: [NodeID: NodeHealth] = [:]
        for endpoint in await services.gossip.endpoints() {
            conditions[endpoint.id] = endpoint[.condition].map { NodeHealth($0) }
        }
        let gossipAdvice: StopAdvice = advice(services, metadata, conditions, silent: [])
        guard gossipAdvice == .yes else { return gossipAdvice }
        // The failure detector takes seconds to notice a node that has stalled.
        return advice(services, metadata, conditions, silent: await silentNodes(services))
    }

    /// Returns the nodes that are considered up but do not respond to a ping.
    private func silentNodes(_ services: any StopServices) async -> Set<NodeID> {
        let others: [NodeID] = services.gossip.liveness.alive.filter { $0 != NodeID(services.local.hostID) }
        return await services.messages.service.silentNodes(
            among: others, within: StopAdvisor.pingTimeout, services.host)
    }

    private func advice(
        _ services: any StopServices, _ metadata: ClusterMetadata, _ conditions: [NodeID: NodeHealth],
        silent: Set<NodeID>
    ) -> StopAdvice {
        let local = NodeID(services.local.hostID)
        // Stopping a node that is drained or owns no tokens does not affect availability.
        if draining.phase == .drained || metadata.member(local)?.tokens.isEmpty ?? true { return .yes }
        let topology = Topology(metadata, local: local)
        let keyspaces: [KeyspaceDefinition] = metadata.schema.sortedKeyspaces.filter {
            !SystemKeyspaceNames.isSystem($0.name)
        }
        let liveness: Liveness = services.gossip.liveness
        return StopSafetyCheck(
            node: local,
            keyspaces: keyspaces.compactMap { keyspace in
                guard
                    let placement = try? topology.placement(
                        forKeyspace: keyspace.name, replication: keyspace.replication), placement.strategy != .local
                else { return nil }
                let counts = ReplicaCounts(placement.strategy, localDatacenter: services.local.dataCenter)
                return StopSafetyCheck.KeyspaceReplicas(keyspace: keyspace.name, placement: placement, counts: counts)
            },
            voters: metadata.voters, datacenter: { topology.member($0)?.datacenter },
            isUsable: { liveness.acceptsWrites($0) && !silent.contains($0) && conditions[$0]?[.disk] == nil },
            name: { topology.member($0)?.internode.hostText ?? $0.description },
            isIncomplete: { conditions[$0]?.isIncomplete(keyspace: $1) ?? false }
        ).advice
    }
}

/// The node services that `StopAdvisor` uses.
protocol StopServices: Sendable {
    var host: Host { get }
    var local: LocalNode { get }
    var messages: NodeMessages { get }
    var gossip: GossipLoop { get }
}

extension Node.Services: StopServices {}
