import Cluster
import Coordination
import DataModel
import Environment
import Primitives

/// The facts whose change puts a view in doubt. They are stored, so that a node notices what happened while it was down.
struct CheckBasis: Equatable, Sendable {
    let owned: TokenRanges
    /// The members whose departure puts the view in doubt, because they take their doubts along, and any writes that
    /// only they had. A node of a datacenter without replicas checks its suspects before it leaves, unless it is dead.
    let members: [NodeID]
    let replicaCount: Int64
    let formats: Int64
    private let truncations: Int64
    private let readdedColumns: Int64

    init(_ scope: ViewScope, _ registry: ViewRegistry) {
        let times: TruncationTimes = registry.node.services.truncations
        let base: TableDefinition = scope.projection.base
        owned = scope.tokens(of: registry.node.services.local)
        let topology: Topology = registry.topology
        let replicas: Set<NodeID> = Set(scope.placement.distinctSets.flatMap { $0.natural + $0.pending })
        let datacenters: Set<String?> = Set(replicas.map { topology.member($0)?.datacenter })
        let dead: Set<NodeID> = registry.metadata?.abandonedNodes ?? []
        members = registry.members.filter {
            datacenters.contains(topology.member($0)?.datacenter) ? !scope.excluded.contains($0) : dead.contains($0)
        }
        replicaCount = Int64(scope.placement.distinctSets.map(\.natural.count).max() ?? 0)
        formats = Int64(registry.formats.rawValue)
        truncations = [base.id, scope.table(.view)].reduce(0) { $0 &+ times.started($1) &+ times.finished($1) }
        readdedColumns = base.droppedColumns.filter { old in
            old.keepsLaterCells && base.regulars.contains { $0.id == old.id }
        }
        .reduce(0) { $0 &+ $1.droppedAt &+ 1 }
    }

    func hasLostMember(since earlier: CheckBasis) -> Bool {
        members != earlier.members && !Set(members).isSuperset(of: earlier.members)
    }

    /// The tokens of both tables that this node has to check, and why.
    func doubt(since earlier: CheckBasis) -> (tokens: TokenRanges, reason: String)? {
        if formats > earlier.formats {
            // Older view rows get the exact keys of their base rows from the base pass, so all of that must precede the view pass.
            let lacksExactKeys: Bool = earlier.formats < Int64(FormatVersion.exactViewKeys.rawValue)
            return (lacksExactKeys ? .all : owned, "the cluster has switched formats")
        }
        if truncations != earlier.truncations { return (owned, "a table was truncated") }
        if readdedColumns != earlier.readdedColumns { return (owned, "a dropped column was added again") }
        if hasLostMember(since: earlier) { return (owned, "a node has left") }
        if replicaCount != earlier.replicaCount { return (owned, "the replication has changed") }
        return earlier.owned.contains(owned) ? nil : (owned.subtracting(earlier.owned), "the ring has changed")
    }

    init(from reader: inout ByteReader) throws(DecodingError) {
        owned = try reader.readTokens()
        members = try reader.readNodes()
        (replicaCount, formats) = (try reader.readInt64(), try reader.readInt64())
        (truncations, readdedColumns) = (try reader.readInt64(), try reader.readInt64())
    }

    func write(to writer: inout ByteWriter) {
        writer.write(tokens: owned)
        writer.write(nodes: members)
        for value in [replicaCount, formats, truncations, readdedColumns] { writer.write(value) }
    }
}
