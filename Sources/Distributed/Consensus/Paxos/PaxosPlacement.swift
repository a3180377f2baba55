package import Cluster
package import Coordination
import DataModel
package import Environment
import Primitives

/// Identifies the placement that a coordinator used to choose a partition's replicas.
package struct PlacementStamp: Sendable, Hashable {
    /// The coordinator's cluster metadata epoch.
    package let epoch: UInt64
    /// The partition's `ReplicaSet.fingerprint` at that epoch, XOR the incarnation of its table.
    package let fingerprint: UInt64

    package init(epoch: UInt64, fingerprint: UInt64) {
        self.epoch = epoch
        self.fingerprint = fingerprint
    }

    /// Matches no real placement.
    package static let none = PlacementStamp(epoch: 0, fingerprint: 0)

    func write(to writer: inout ByteWriter) {
        writer.write(epoch)
        writer.write(fingerprint)
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        self.epoch = try reader.readUInt64()
        self.fingerprint = try reader.readUInt64()
    }
}

/// Ensures that all participants in a Paxos round agree on the partition's replica set.
///
/// Majorities of two different sets need not intersect, so a replica promises and accepts only if the coordinator's
/// placement matches its own. The epoch shows which of them is stale. A stale replica catches up before it responds. A
/// stale coordinator is rejected, catches up, and retries with a new ballot. Metadata changes that do not move the
/// partition have no effect.
///
/// There is one per shard, confined to its loop; `Sendable` is unchecked for that reason.
package final class PaxosPlacement: @unchecked Sendable {
    private let view: ClusterView
    private let tables: TableLookup
    private let applied: AppliedEpoch
    private let loop: any Loop

    /// How long a message waits for this node to catch up with the coordinator's epoch.
    private static let catchUpTimeout: Duration = .milliseconds(500)

    package init(view: ClusterView, tables: @escaping TableLookup, applied: AppliedEpoch, loop: any Loop) {
        self.view = view
        self.tables = tables
        self.applied = applied
        self.loop = loop
    }

    var local: NodeID { view.local }

    /// Returns the current replicas of a partition, or nil if the table is unknown.
    func plan(of table: UUID, _ token: Token) -> ReplicaPlan? {
        guard let replication = tables(table) else { return nil }
        do throws(ReplicationError) {
            return try view.plan(for: replication, token)
        } catch { return nil }
    }

    /// Returns the placement stamp for this node's outgoing messages.
    func stamp(of plan: ReplicaPlan, incarnation: UInt64) -> PlacementStamp {
        PlacementStamp(epoch: applied.epoch, fingerprint: plan.set.fingerprint ^ incarnation)
    }

    /// Whether a replica set fingerprint matches the partition's current placement.
    func isCurrent(_ fingerprint: UInt64, _ table: UUID, _ token: Token) -> Bool {
        plan(of: table, token)?.set.fingerprint == fingerprint
    }

    func isBehind(_ stamp: PlacementStamp) -> Bool { stamp.epoch > applied.epoch }

    /// Waits until this node reaches the coordinator's epoch. Returns false on timeout.
    func catchUp(with stamp: PlacementStamp) async -> Bool {
        await applied.wait(for: stamp.epoch, within: PaxosPlacement.catchUpTimeout, on: loop)
    }
}
