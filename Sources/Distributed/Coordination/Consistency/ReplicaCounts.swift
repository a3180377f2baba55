package import Cluster
package import DataModel

/// The replication factors of a keyspace, and the number of responses that each consistency level requires.
///
/// The numbers come from the replication options, not from the ring: at replication factor 3 the quorum is 2, even if
/// only one node exists.
package struct ReplicaCounts: Sendable, Hashable {
    package struct Datacenter: Sendable, Hashable {
        package let name: String
        package let factor: Int
    }

    /// Whether replicas are counted per datacenter. If not, all replicas count as local.
    package let isDatacenterAware: Bool
    /// The datacenters that have replicas, sorted by name.
    package let datacenters: [Datacenter]
    /// The total over all datacenters; nil if every node is a replica.
    private let factor: Int?
    package let localFactor: Int

    package init(replication: [String: String], localDatacenter: String) {
        self.init((try? ReplicationStrategy(replication)) ?? .local, localDatacenter: localDatacenter)
    }

    package init(_ strategy: ReplicationStrategy, localDatacenter: String) {
        self.factor = strategy.totalFactor
        self.localFactor = strategy.factor(in: localDatacenter) ?? strategy.totalFactor ?? 0
        if case .networkTopology(let factors) = strategy {
            self.datacenters = factors.map { Datacenter(name: $0.datacenter, factor: $0.factor) }
            self.isDatacenterAware = true
        } else {
            self.datacenters = []
            self.isDatacenterAware = false
        }
    }

    /// Returns the number of responses that a consistency level requires.
    ///
    /// - Parameter nodeCount: the replica count to use if the strategy makes every node a replica.
    package func required(_ consistency: Consistency, nodeCount: Int = 1) -> Int {
        let total: Int = factor ?? nodeCount
        let local: Int = isDatacenterAware ? localFactor : total
        switch consistency {
        case .any, .one, .localOne, .nodeLocal: return 1
        case .two: return 2
        case .three: return 3
        case .quorum, .serial: return total / 2 + 1
        case .all: return total
        case .localQuorum, .localSerial: return local / 2 + 1
        case .eachQuorum:
            return isDatacenterAware ? datacenters.reduce(0) { $0 + $1.factor / 2 + 1 } : total / 2 + 1
        }
    }
}
