package import Cluster
package import Primitives

/// The properties of a table that repair needs.
package struct RepairTable: Hashable, Sendable {
    package let id: UUID
    package let keyspace: String
    package let name: String
    /// The replication map of the keyspace.
    package let replication: [String: String]
    package let purge: TombstonePurge
    package var isSystem: Bool = false

    /// The creation time, or nil if the table's ID is not time-based, as with system tables.
    package var createdAtSeconds: Int64? { id.version == 1 ? id.unixMilliseconds / 1_000 : nil }

    package init(id: UUID, keyspace: String, name: String, replication: [String: String], purge: TombstonePurge) {
        self.id = id
        self.keyspace = keyspace
        self.name = name
        self.replication = replication
        self.purge = purge
    }
}

/// One range of one table, and the replicas to synchronize.
package struct RepairTarget: Hashable, Sendable {
    package let table: RepairTable
    /// Does not wrap.
    package let range: RingRange
    package let replicas: [NodeID]
    /// For each replica, the fraction of the ring that it replicates for the table, from 0 to 1.
    package let shares: [Double]
    /// Whether these are all owners of the range, so that no data is missing anywhere once they are in sync.
    package let isComplete: Bool
    /// The datacenter of each replica.
    package let datacenters: [String]

    package init(
        table: RepairTable, range: RingRange, replicas: [NodeID], shares: [Double], isComplete: Bool,
        datacenters: [String]
    ) {
        self.table = table
        self.range = range
        self.replicas = replicas
        self.shares = shares
        self.isComplete = isComplete
        self.datacenters = datacenters
    }
}

/// Repair statistics.
package struct RepairCounts: Hashable, Sendable {
    /// Rows and partition heads that were compared, each counted once across all replicas.
    package var rowsCompared = 0
    /// Rows and partition heads that were sent to a replica.
    package var rowsStreamed = 0
    package var bytesStreamed = 0
    /// Rows and partition heads that differed between replicas.
    package var differences = 0
    /// Bytes of rows that replicas have read to hash them.
    package var bytesRead = 0
    /// Leaves whose cached hash did not match the replica's SSTables.
    package var wrongLeaves = 0

    package init() {}

    /// Adds with saturation, because counts from other nodes are not trusted.
    package mutating func add(_ other: RepairCounts) {
        RepairCounts.add(other.rowsCompared, to: &rowsCompared)
        RepairCounts.add(other.rowsStreamed, to: &rowsStreamed)
        RepairCounts.add(other.bytesStreamed, to: &bytesStreamed)
        RepairCounts.add(other.differences, to: &differences)
        RepairCounts.add(other.bytesRead, to: &bytesRead)
        RepairCounts.add(other.wrongLeaves, to: &wrongLeaves)
    }

    static func add(_ count: Int, to sum: inout Int) {
        let (value, isOverflow) = sum.addingReportingOverflow(count)
        sum = isOverflow ? .max : value
    }
}

/// Why a range was not repaired. Data that was already sent stays.
package enum RepairFailure: Error, Hashable, Sendable, CustomStringConvertible {
    /// A replica failed its part of the repair.
    case participant(NodeID, reason: String)
    /// The replicas that are known to be down, sorted.
    case down([NodeID])
    case cancelled

    package var description: String { message { $0.description } }

    /// Returns a human-readable reason.
    ///
    /// - Parameter name: returns the display name of a node.
    package func message(_ name: (NodeID) -> String) -> String {
        switch self {
        case .participant(let node, let reason): "node \(name(node)) could not take part: \(reason)"
        case .down(let nodes) where nodes.count == 1: "node \(name(nodes[0])) is down"
        case .down(let nodes): "nodes \(nodes.map(name).joined(separator: " and ")) are down"
        case .cancelled: "the repair was cancelled"
        }
    }
}

/// The outcome of one range of a repair.
package struct RepairedRange: Sendable {
    /// The ID of the repair.
    package let job: UUID
    package let target: RepairTarget
    package let failure: RepairFailure?
    package let startedAtMicroseconds: Int64
    package let endedAtMicroseconds: Int64
}

/// A reason for failure, and the number of ranges that it affected.
package struct RepairFailureGroup: Hashable, Sendable {
    package let failure: RepairFailure
    /// The failure as a message, with the display names of nodes.
    package let message: String
    package fileprivate(set) var rangeCount: Int
}

extension [RepairFailureGroup] {
    /// The maximum number of distinct reasons per repair.
    private static let limit = 100

    /// Counts one more failed range under its reason.
    mutating func note(_ failure: RepairFailure, _ message: String) {
        if let index = firstIndex(where: { $0.failure == failure }) {
            self[index].rangeCount += 1
        } else if count < [RepairFailureGroup].limit {
            append(RepairFailureGroup(failure: failure, message: message, rangeCount: 1))
        }
    }
}
