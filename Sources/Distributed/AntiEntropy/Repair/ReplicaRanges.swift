package import Cluster
package import DataModel

/// The token ranges of a keyspace in which one node's tombstones matter to other replicas. A pure value.
///
/// In all other ranges the node is the only replica or none, so no repair ever verifies them there.
package struct ReplicaRanges: Hashable, Sendable {
    /// The node is a replica, and there are others, natural or pending.
    package var shared: TokenRanges
    /// Rows that the node's tombstones shadow may still arrive: it is a pending replica, a former replica has kept
    /// them, or the change of a dead replica can still be aborted.
    package var pending: TokenRanges

    /// The ranges for a table that exists only on this node.
    package static let local = ReplicaRanges(shared: .none, pending: .none)
    /// The ranges for a table that every node has.
    package static let everywhere = ReplicaRanges(shared: .wholeRing, pending: .none)

    package init(shared: TokenRanges, pending: TokenRanges) {
        self.shared = shared
        self.pending = pending
    }

    package init(of node: NodeID, in placement: Placement) {
        let ranges: [PlacedRange] = placement.scanRanges
        let shared: [PlacedRange] = ranges.filter { $0.replicas.count > 1 && $0.replicas.containsNatural(node) }
        self.shared = TokenRanges(shared.map(\.range))
        self.pending = TokenRanges(
            ranges.filter { $0.replicas.pending.contains(node) || $0.replicas.omitsDead }.map(\.range))
    }

    /// Adds the ranges that former replicas never streamed. A rebuild, or undoing the change, brings their rows back.
    package mutating func expectOlderRows(in handovers: Handovers, of keyspace: String) {
        let kept: TokenRanges = handovers.unstreamed(of: keyspace)
        if !kept.isEmpty { pending = pending.union(kept) }
    }
}
