import Cluster
import DataModel
import NodeCore
import Primitives

/// Notes whether a forced removal could skip a quorum: the lost node, and the replicas that its coordinator saw as down.
///
/// `Sendable` is unchecked because a simulated world and everything in it is used by one thread at a time.
final class SkippedReplicas: @unchecked Sendable {
    private let lost: UUID
    private(set) var includeQuorum: Bool = false

    init(removing lost: UUID) {
        self.lost = lost
    }

    /// Follows a node's failure detector for as long as its ring has the lost node.
    func watch(_ coordinator: Node) {
        sample(coordinator)
        coordinator.services.gossip.liveness.listen { [weak self, weak coordinator] _, _ in
            if let coordinator { self?.sample(coordinator) }
        }
    }

    private func sample(_ coordinator: Node) {
        guard let metadata = coordinator.services.metadata.current, let keyspace = metadata.schema.keyspace("sim"),
            let placement = try? Topology(metadata, local: .none).placement(for: keyspace.replication)
        else { return }
        let liveness: Liveness = coordinator.services.gossip.liveness
        for replicas in placement.distinctSets.map(\.natural) where replicas.contains(where: { $0.uuid == lost }) {
            if replicas.count(where: { $0.uuid == lost || !liveness.isAlive($0) }) > replicas.count / 2 {
                includeQuorum = true
            }
        }
    }
}
