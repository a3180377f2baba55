/// Why a repair skips a keyspace or some of its ranges.
package struct RepairOmission: Hashable, Sendable {
    package enum Cause: String, Sendable {
        case singleReplica = "single_replica"
        case noReplica = "no_replica"
        case notReplica = "not_replica"
        case notPrimary = "not_primary"
        case notSelected = "not_selected"
        case replicasDown = "replicas_down"
    }

    package let keyspace: String
    package let cause: Cause
    /// The number of skipped ranges, summed over the keyspace's tables.
    package var rangeCount: Int

    package var reason: String {
        let ranges: String = rangeCount == 1 ? "1 range has" : "\(rangeCount) ranges have"
        return switch cause {
        case .singleReplica: "each range has one replica, so there is nothing to compare"
        case .noReplica: "its replication settings place it on no node"
        case .notReplica: "this node is not one of its replicas; use --cluster"
        case .notPrimary: "this node is the primary replica of none of the requested ranges"
        case .notSelected: "\(ranges) fewer than two replicas in the selected datacenters or hosts"
        case .replicasDown: "\(ranges) fewer than two replicas that are up"
        }
    }
}
