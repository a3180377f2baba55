import CQL
import Cluster
import Coordination
import DataModel

/// One shard's cache of replica placements by table. An entry is valid until the membership or the table changes.
/// Confined to its event loop.
///
/// Hot: queried once per request. The most recently used table needs no dictionary lookup.
final class PlacementCache {
    /// What takes a pass over the ring to derive from a placement. The tables of a keyspace share it.
    fileprivate final class Ranges {
        let placement: Placement
        let local: NodeID
        lazy var scanned: [PlacedRange] = PlacementCache.merged(placement.scanRanges)
        lazy var owned = TokenRanges(placement.ranges(of: local))
        lazy var soleReplica: ReplicaSet? =
            placement.scanRanges.allSatisfy { $0.replicas.count == 1 && $0.replicas.node(at: 0) == local }
            ? scanned.first?.replicas : nil

        init(_ placement: Placement, local: NodeID) { (self.placement, self.local) = (placement, local) }
    }

    /// A table and its placement.
    final class Entry {
        let table: CompiledTable
        let placement: Placement
        private let ranges: Ranges
        private var partialPlans: [[NodeID]: ReplicaPlan] = [:]

        fileprivate init(_ table: CompiledTable, _ ranges: Ranges) {
            (self.table, self.placement, self.ranges) = (table, ranges.placement, ranges)
        }

        /// The ranges of a scan, ascending. Adjacent ranges with the same replicas, in any order, are merged.
        var scanRanges: [PlacedRange] { ranges.scanned }
        /// The tokens that this node replicates.
        var localTokens: TokenRanges { ranges.owned }
        /// Set if this node is the only replica of every range, also among the pending ones.
        var soleReplica: ReplicaSet? { ranges.soleReplica }

        /// Returns a plan that reads from a subset of a settled replica set.
        func plan(of positions: UInt64, in whole: ReplicaPlan, _ view: ClusterView) -> ReplicaPlan {
            let set: ReplicaSet = whole.set
            let kept: [Int] = set.natural.indices.filter { positions >> $0 & 1 != 0 }
            let nodes: [NodeID] = kept.map { set.natural[$0] }
            if let cached = partialPlans[nodes] { return cached }
            let partial: ReplicaSet = ReplicaSet(
                natural: nodes, pending: [], datacenters: kept.map { set.datacenter(at: $0) },
                localDatacenter: set.local.datacenter, strategy: set.strategy, keyspace: set.keyspace)
            let plan: ReplicaPlan = ReplicaPlan(partial, table.replicas, local: view.local, placement: whole.placement)
            partialPlans[nodes] = plan
            return plan
        }
    }

    private let view: ClusterView
    private var version: UInt64 = 0
    private var last: Entry?
    private var entries: [ObjectIdentifier: Entry] = [:]
    /// By placement. Schema changes keep them.
    private var ranges: [ObjectIdentifier: Ranges] = [:]

    private static let entryLimit = 256

    init(_ view: ClusterView) {
        self.view = view
    }

    /// Returns the replica plan of a partition. Hot: runs once per request.
    func replicaPlan(of table: CompiledTable, _ token: Token) throws(CQLError) -> ReplicaPlan {
        let set: ReplicaSet = try entry(of: table).placement.replicas(of: token)
        return view.plan(for: set, table.replicas)
    }

    func entry(of table: CompiledTable) throws(CQLError) -> Entry {
        if let last, last.table === table, version == view.version { return last }
        return try find(table)
    }

    private func find(_ table: CompiledTable) throws(CQLError) -> Entry {
        if version != view.version || entries.count >= PlacementCache.entryLimit { removeAll() }
        if version != view.version || ranges.count >= PlacementCache.entryLimit { ranges = [:] }
        version = view.version
        let found: Entry
        if let cached = entries[ObjectIdentifier(table)] {
            found = cached
        } else {
            do throws(ReplicationError) {
                let keyspace: String = table.definition.keyspace
                let placement: Placement = try view.topology.placement(
                    forKeyspace: keyspace, replication: table.replication)
                let shared: Ranges = ranges[ObjectIdentifier(placement)] ?? Ranges(placement, local: view.local)
                ranges[ObjectIdentifier(placement)] = shared
                found = Entry(table, shared)
            } catch { throw .serverError(message: error.description) }
            entries[ObjectIdentifier(table)] = found
        }
        last = found
        return found
    }

    /// Clears the cache after a schema change, so that it does not retain dropped tables.
    func removeAll() {
        last = nil
        entries = [:]
    }

    private static func merged(_ ranges: [PlacedRange]) -> [PlacedRange] {
        var merged: [PlacedRange] = []
        for placed in ranges {
            guard let previous = merged.last, haveSameReadReplicas(previous.replicas, placed.replicas) else {
                merged.append(placed)
                continue
            }
            merged[merged.count - 1] = PlacedRange(
                range: RingRange(after: previous.range.start, through: placed.range.end), replicas: previous.replicas)
        }
        return merged
    }

    /// Returns whether the same nodes serve reads for both sets.
    private static func haveSameReadReplicas(_ one: ReplicaSet, _ other: ReplicaSet) -> Bool {
        one === other || one.fingerprint == other.fingerprint && one.isHandedOver == other.isHandedOver
    }
}
