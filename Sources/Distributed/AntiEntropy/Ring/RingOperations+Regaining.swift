import Cluster
import DataModel
import Primitives

/// Unstreamed ranges that a change returns to their former owner, beside replicas that may never have got the rows.
struct RegainedRanges: Hashable, Sendable {
    let keyspace: String
    let keeper: NodeID
    let ranges: RangeSet
    let replicas: [NodeID]
}

extension ClusterMetadata {
    /// The ranges with several replicas that members have stopped retaining as unstreamed.
    func regainedRanges(since before: ClusterMetadata) -> [RegainedRanges] {
        if before.retained == retained { return [] }
        let topology: Topology = Topology(self, local: .none)
        var found: [RegainedRanges] = []
        for (strategy, names) in keyspacesByStrategy {
            for name in names {
                for member in members where member.state != .left {
                    let released: RangeSet = before.retained[name, member.id].unstreamed
                        .subtracting(retained[name, member.id].unstreamed)
                    if released.isEmpty { continue }
                    for placed in topology.placement(for: strategy).ranges where placed.replicas.natural.count > 1 {
                        let ranges: RangeSet = released.intersection(RangeSet([placed.range]))
                        if ranges.isEmpty { continue }
                        found.append(
                            RegainedRanges(
                                keyspace: name, keeper: member.id, ranges: ranges, replicas: placed.replicas.natural))
                    }
                }
            }
        }
        return found
    }

    /// Leaves regained ranges listed as unstreamed, so that backups refuse them until a rebuild.
    mutating func retainRegained(since before: ClusterMetadata, except repaired: Set<RegainedRanges> = []) {
        for regained in regainedRanges(since: before) where !repaired.contains(regained) {
            retained[regained.keyspace, regained.keeper].addUnstreamed(regained.ranges, isPartial: false)
        }
    }
}

extension RingOperations {
    /// Brings the rows of regained ranges to the other replicas, before a change ends.
    ///
    /// - Returns: those that were repaired. The change does not wait for the others, which stay retained.
    func repairRegained(by change: RingChange, in metadata: ClusterMetadata) async throws -> Set<RegainedRanges> {
        let after: ClusterMetadata = try metadata.ending(change.id, after: change.stepEpoch)
        let cuts: RepairCuts = RepairCuts()
        var repaired: Set<RegainedRanges> = []
        for regained in after.regainedRanges(since: metadata) where regained.replicas.allSatisfy(isAlive) {
            guard parts.log.current?.change(change.id) == change else { break }
            note(change, "Repairing the ranges that former owners have regained")
            do {
                for table in parts.repairTables() where table.keyspace == regained.keyspace {
                    for range in regained.ranges.ranges {
                        let target: RepairTarget = RepairTarget(
                            table: table, range: range, replicas: regained.replicas,
                            shares: regained.replicas.map { _ in 1 }, isComplete: false,
                            datacenters: regained.replicas.map { after.member($0)?.datacenter ?? "" })
                        try await repair(target, cuts, in: metadata)
                    }
                }
                repaired.insert(regained)
            } catch RingFailure.unrepaired(let table, let reason) {
                note(change, "Could not repair \(table): \(reason). Run 'nodetool rebuild' on its replicas")
            }
        }
        return repaired
    }
}
