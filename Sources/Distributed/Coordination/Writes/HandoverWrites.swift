import Cluster
import DataModel
import Primitives

/// Forwards writes that bypass the write coordinator (hints and repaired rows) to a partition's new owners during a
/// ring change.
///
///     rows ─▶ an owner ─▶ applied, and a hint for each pending owner
///     rows ─▶ a node that has just handed them over ─▶ applied, and a hint for each owner
///     hint ─▶ a former owner ─▶ a hint for each owner
///
/// Data applied before this node learned of a change is included in the change's streams. A change does not finish
/// until the hints for the gaining nodes are delivered (`PendingWriteBarrier`). Gaining nodes forward nothing: two of
/// them would send each other the same hint for as long as the change lasts.
///
/// There is one per shard, confined to its loop; `Sendable` is unchecked for that reason.
package final class HandoverWrites: @unchecked Sendable {
    private let view: ClusterView
    private let tables: TableLookup
    private let hints: any HintSink

    package init(view: ClusterView, tables: @escaping TableLookup, hints: any HintSink) {
        self.view = view
        self.tables = tables
        self.hints = hints
    }

    /// Forwards a hint to the owners of its partition if this node is not a replica.
    ///
    /// - Returns: Whether the hint is for this node.
    func isForThisNode(_ hint: Hint) -> Bool {
        guard let set = replicas(of: hint.mutation), set.position(of: view.local) == nil else { return true }
        for node in set.natural {
            hints.forward(
                hint.mutation.span.bytes, to: node, madeAt: hint.createdMicroseconds, graceSeconds: hint.graceSeconds,
                sent: hint.sent)
        }
        return false
    }

    /// Forwards a hint that was just applied here to the nodes that are gaining its partition. It may be the only copy
    /// of a write at ANY, so it is stored even if hinted handoff is disabled here.
    func forwardToPendingOwners(_ hint: Hint) {
        for node in gainers(of: hint.mutation) {
            hints.forward(
                hint.mutation.span.bytes, to: node, madeAt: hint.createdMicroseconds, graceSeconds: hint.graceSeconds,
                sent: hint.sent)
        }
    }

    /// Forwards repaired rows, as hints, to the nodes that are gaining their partition.
    func forwardToPendingOwners(_ mutation: [UInt8], madeAt: Int64? = nil) {
        for node in gainers(of: mutation) {
            hints.keep(
                mutation.span.bytes, for: node, madeAt: madeAt ?? view.clock.date, graceSeconds: Hint.repairedRows)
        }
    }

    /// Whether a hint carries rows that were repaired during a ring change that has finished.
    func isFromFinishedRingChange(_ hint: Hint) -> Bool {
        guard hint.hasRepairedRows, let set = replicas(of: hint.mutation) else { return false }
        return hint.isExpired(atMicroseconds: view.clock.date) || set.pending.isEmpty && !set.isHandedOver
    }

    private func gainers(of mutation: [UInt8]) -> [NodeID] {
        guard let set = replicas(of: mutation) else { return [] }
        let (losing, gaining): ([NodeID], [NodeID]) =
            set.isHandedOver ? (set.pending, set.natural) : (set.natural, set.pending)
        return losing.contains(view.local) ? gaining : []
    }

    /// Returns nil if the mutation's table no longer exists.
    private func replicas(of mutation: [UInt8]) -> ReplicaSet? {
        guard let table = UUID(mutation.span.bytes), let token = Token(ofMutation: mutation.span.bytes),
            let replication = tables(table)
        else { return nil }
        do throws(ReplicationError) {
            return try view.plan(for: replication, token).set
        } catch { return nil }
    }
}
