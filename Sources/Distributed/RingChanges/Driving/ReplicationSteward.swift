import Cluster
import DataModel
import Environment
import Primitives
import Synchronization

/// Puts the replication settings of the schema into effect. The live member with the lowest ID does this, so it needs
/// no operator and survives the failure of any node.
final class ReplicationSteward: Sendable {
    /// The placeholder ID of a change that has not begun.
    static let queuedID = UUID(high: 0, low: 0)
    private static let beginTimeout: Duration = .seconds(5)

    private let services: RingOperations.Services
    private let interval: Duration
    private let witness: PeerLivenessCheck
    private let isAlive: @Sendable (NodeID) -> Bool
    /// Why the last attempt to begin a change failed, by keyspace.
    private let failures = Mutex<[String: String]>([:])

    init(
        _ services: RingOperations.Services, _ settings: RingOperations.Settings, witness: PeerLivenessCheck,
        isAlive: @escaping @Sendable (NodeID) -> Bool
    ) {
        (self.services, self.interval, self.witness, self.isAlive) = (services, settings.interval, witness, isAlive)
    }

    func member(in metadata: ClusterMetadata) -> Member? {
        metadata.members.first { $0.state.isStaying && isAlive($0.id) }
    }

    func failure(of keyspace: String) -> String? { failures.withLock { $0[keyspace] } }

    /// Works until no replication is waiting.
    func run(_ ring: RingOperations) async {
        // Beginning one change can take hours, and others are queued meanwhile.
        let watch = TaskSet(services.host)
        watch.periodically("watch sources", every: interval) { [witness, log = services.log] in
            if let metadata = log.current { await witness.noteLiveSources(in: metadata) }
        }
        defer {
            watch.close()
            witness.forgetLiveSources()
            failures.withLock { $0 = [:] }
        }
        repeat {
            guard let metadata = services.log.current, !metadata.formerReplications.isEmpty else { return }
            guard member(in: metadata)?.id == services.local, ring.confidence.update(metadata) else { continue }
            await witness.noteLiveSources(in: metadata)
            for keyspace in metadata.formerReplications.keys.sorted() {
                var failure: String?
                // It is retried in the next round.
                do { try await steer(keyspace, ring) } catch { failure = "\(error)" }
                failures.withLock { [failure] in $0[keyspace] = failure }
            }
        } while await services.host.time.tick(interval)
    }

    private func steer(_ keyspace: String, _ ring: RingOperations) async throws {
        guard let metadata = services.log.current else { return }
        guard let running = metadata.replicationChange(of: keyspace) else {
            guard let target = metadata.queuedReplications.first(where: { $0.keyspace == keyspace }),
                blockingNodes(to: target, in: metadata) == []
            else { return }
            try await begin(target, isForced: false, ring)
            return
        }
        let wanted: [String: String]? = metadata.schema.keyspace(keyspace)?.replication
        let isOutdated: Bool =
            wanted != running.target?.options
            && (wanted == metadata.formerReplications[keyspace] || !blockingNodes(of: running, in: metadata).isEmpty)
        if isOutdated, !running.isAborting {
            try await ring.abort(running.id, isRequested: false)
        } else {
            try await ring.resume(running.id, isRequested: false)
        }
    }

    @discardableResult
    func begin(_ target: KeyspaceReplication, isForced: Bool, _ ring: RingOperations) async throws -> UUID {
        let id: UUID = .version4(high: services.host.entropy.next(), low: services.host.entropy.next())
        let change: RingChange = self.change(id, to: target, isForced: isForced)
        try await ring.begin(within: ReplicationSteward.beginTimeout, waitsForTurn: false, yieldsToReplication: false) {
            before in
            if ReplicationSteward.lacksNodes(change, in: before) { throw RingFailure.noNodes }
            let begun: ClusterMetadata = try before.beginning(replication: change)
            return (begun.change(change.id) ?? change, begun)
        }
        return change.id
    }

    /// The change that would put a queued replication into effect.
    private func change(_ id: UUID, to target: KeyspaceReplication, isForced: Bool = false) -> RingChange {
        var change: RingChange = RingChange(id: id, to: target, driver: services.local)
        if isForced {
            change.mode = .forced
        } else {
            change.absent = services.log.current?.absentNodes(witness.liveSources(of: target.keyspace).contains)
        }
        return change
    }

    private func blockingNodes(of change: RingChange, in metadata: ClusterMetadata) -> [NodeID] {
        ChangePlan(of: change, in: metadata, isAlive: isAlive).blockingNodes
    }

    /// Returns the down nodes that block a queued replication. Nil while other changes come first, or if it has no
    /// nodes.
    func blockingNodes(to target: KeyspaceReplication, in metadata: ClusterMetadata) -> [NodeID]? {
        let change: RingChange = self.change(ReplicationSteward.queuedID, to: target)
        if ReplicationSteward.lacksNodes(change, in: metadata) { return nil }
        return (try? metadata.beginning(replication: change)).map { blockingNodes(of: change, in: $0) }
    }

    /// Whether the last node has left the datacenters of a queued replication, so that its ranges would have no
    /// replicas.
    static func lacksNodes(_ change: RingChange, in metadata: ClusterMetadata) -> Bool {
        guard let strategy = Topology(metadata, local: .none).targetStrategy(of: change), strategy.totalFactor ?? 0 > 0
        else { return false }
        return metadata.members.allSatisfy { $0.state == .left || strategy.factor(in: $0.datacenter) == 0 }
    }

    /// Returns the keyspaces whose replication change is running or ready to begin, and will finish without
    /// intervention.
    func replicationsInProgress(in metadata: ClusterMetadata) -> [String] {
        let running: [RingChange] = metadata.changes.filter {
            $0.target != nil && blockingNodes(of: $0, in: metadata).isEmpty
        }
        let queued: [KeyspaceReplication] = metadata.queuedReplications.filter {
            blockingNodes(to: $0, in: metadata) == []
        }
        return (running.compactMap(\.target) + queued).map(\.keyspace)
    }
}
