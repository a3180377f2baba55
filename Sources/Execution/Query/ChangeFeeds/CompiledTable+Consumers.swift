import Cluster
import Coordination
import DataModel

extension CompiledTable {
    var storesConsumers: Bool { definition.id == ChangeConsumers.definition.id }

    /// Returns the effective consistency level of a statement. Consumer positions have a replication factor of 3 that
    /// the user did not choose, so the only node of a cluster counts as their quorum.
    func level(for requested: Consistency, _ view: ClusterView) -> Consistency {
        guard requested == .quorum, storesConsumers, let placement = try? view.placement(of: tableReplication) else {
            return requested
        }
        return placement.scanRanges.allSatisfy { $0.replicas.natural.count == 1 } ? .one : requested
    }
}
