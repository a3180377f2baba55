package import Cluster
package import DataModel
package import Primitives

/// The replication settings of one table: what is needed to write to it without a statement.
///
/// A class, because each message and each part of a batch looks it up.
package final class TableReplication: Sendable {
    package let keyspace: String
    /// The replication map of the table's keyspace, and the replica counts derived from it.
    package let replication: [String: String]
    package let counts: ReplicaCounts
    /// `gc_grace_seconds` of the table.
    package let graceSeconds: UInt32
    /// `TableOptions.graceFloorMicroseconds` and `TableDefinition.incarnation`.
    package let graceFloor: Int64
    package let incarnation: UInt64

    package init(
        keyspace: String = "", replication: [String: String], counts: ReplicaCounts, graceSeconds: UInt32,
        graceFloor: Int64 = .min, incarnation: UInt64 = 0
    ) {
        self.keyspace = keyspace
        self.replication = replication
        self.counts = counts
        self.graceSeconds = graceSeconds
        self.graceFloor = graceFloor
        self.incarnation = incarnation
    }
}

/// Finds the replication of a table by its id; nil when the schema has no such table. Called on any loop.
package typealias TableLookup = @Sendable (UUID) -> TableReplication?

extension ClusterView {
    package func plan(for table: TableReplication, _ token: Token) throws(ReplicationError) -> ReplicaPlan {
        plan(for: try placement(of: table).replicas(of: token), table.counts)
    }
}
