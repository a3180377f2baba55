import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import SimulatedHost
import Simulation
import Testing

@testable import AntiEntropy
@testable import Indexes
@testable import NodeCore
@testable import RingChanges
@testable import Storage
@testable import Tables

/// Waits for the states of a cluster that tests build on.
extension SimulatedCluster {
    /// The running nodes, except those that are suspended or have left the ring.
    var activeMembers: [SimulatedNode] {
        nodes.filter { node in
            guard let running = node.running, !node.machine.isSuspended else { return false }
            return running.services.metadata.current?.member(NodeID(running.hostID))?.state != .left
        }
    }

    private var activeParts: [Node.Services] { activeMembers.compactMap { $0.running?.services } }

    /// For tests in which time itself matters: a period has to expire, an event has to fall within an operation, or
    /// something must not happen although it has the time to.
    func letTimePass(_ duration: Duration) async throws { try await clients.sleep(for: duration) }

    // MARK: Membership

    /// Waits until the `observers`, by default all active members, consider the given nodes down.
    func waitUntilSeenDown(
        _ indexes: [Int], by observers: [Int]? = nil, sourceLocation: SourceLocation = #_sourceLocation
    ) async throws {
        let addresses = indexes.map { nodes[$0].address.hostText }
        try await waitUntil("nodes \(indexes) are seen down", within: 30, sourceLocation: sourceLocation) {
            (observers?.compactMap { nodes[$0].running?.services } ?? activeParts).allSatisfy { services in
                (services.metadata.current?.members ?? []).allSatisfy {
                    !addresses.contains($0.internode.hostText) || !services.ring.isAlive($0.id)
                }
            }
        }
    }

    /// Waits until the active members see each other up, and have applied the metadata that any of them has now.
    func waitUntilMembersAgree(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let epoch = activeParts.map(\.metadata.epoch).max() ?? 0
        try await waitUntil("the members agree on epoch \(epoch)", within: 60, sourceLocation: sourceLocation) {
            let all = activeParts
            return all.allSatisfy { services in
                services.coordination.services.applied.epoch >= epoch
                    && all.allSatisfy { services.gossip.liveness.isAlive(NodeID($0.local.hostID)) }
            }
        }
    }

    /// Waits until a node knows of no change that is queued or under way, and the nodes that it reaches know that too.
    func waitUntilRingIsStable(at index: Int = 0, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await waitUntil("all ring changes have ended", within: 120, sourceLocation: sourceLocation) {
            guard let node = nodes[index].running, !node.isRingChanging else { return false }
            return activeParts.allSatisfy {
                $0.coordination.services.applied.epoch >= node.metadataEpoch
                    || !node.services.gossip.liveness.isAlive(NodeID($0.local.hostID))
            }
        }
    }

    /// Waits until all active members have measured how the clock of a node differs from their own.
    func waitUntilClockIsMeasured(of index: Int, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let node = try #require(nodes[index].running, sourceLocation: sourceLocation)
        let id = NodeID(node.hostID)
        func hasMeasured(_ observer: Node.Services, _ peer: Node.Services) -> Bool {
            let known = observer.coordination.services.clock.data.skew.skewedPeers
            let measured = known.first { $0.node == NodeID(peer.local.hostID) }?.aheadMicroseconds ?? 0
            let actual = peer.host.time.wallMicroseconds - observer.host.time.wallMicroseconds
            return abs(measured - actual) < DataClock.maximumSkewMicroseconds
        }
        try await waitUntil("the clock of node \(index) is measured", within: 30, sourceLocation: sourceLocation) {
            activeParts.filter { NodeID($0.local.hostID) != id }.allSatisfy {
                hasMeasured($0, node.services) && hasMeasured(node.services, $0)
            }
        }
    }

    // MARK: Background work

    /// Waits until no active member has hints, because they were delivered or discarded.
    func waitUntilNoHintsAreLeft(within seconds: Int = 120, sourceLocation: SourceLocation = #_sourceLocation)
        async throws
    {
        try await waitUntil("no hints are left", within: seconds, sourceLocation: sourceLocation) {
            for node in activeMembers where try await !node.perform({ await $0.services.hints.backlog().isEmpty }) {
                return false
            }
            return true
        }
    }

    /// Waits until no active member has a logged batch, because they were replayed or discarded.
    func waitUntilNoBatchesAreLeft(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await waitUntil("no logged batches are left", within: 120, sourceLocation: sourceLocation) {
            activeParts.map(\.coordination.batchLog).allSatisfy { !$0.hasUnreadShards && $0.batchCount == 0 }
        }
    }

    /// Waits until the active members have fetched all data that they lost, or gained without streaming.
    func waitUntilHealed(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await waitUntil("self-healing has ended", within: 300, sourceLocation: sourceLocation) {
            let epoch = activeParts.map(\.metadata.epoch).max() ?? 0
            return activeParts.allSatisfy {
                $0.coordination.services.applied.epoch >= epoch && $0.engine.health.incompleteTables.isEmpty
                    && $0.metadata.current?.handovers.hasUnconfirmed(by: NodeID($0.local.hostID)) == false
            }
        }
    }

    /// Waits until storage has removed the rows that it was told not to keep, on all active members.
    func waitUntilCleanedUp(sourceLocation: SourceLocation = #_sourceLocation) async throws {
        try await waitUntil("no SSTable awaits a cleanup", within: 60, sourceLocation: sourceLocation) {
            activeParts.flatMap(\.engine.shards).allSatisfy { shard in
                shard.tableIDs.compactMap(shard.table).allSatisfy(\.rangeState.cleanupCandidates.isEmpty)
            }
        }
    }
}
