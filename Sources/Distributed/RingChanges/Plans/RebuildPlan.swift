package import Cluster
import DataModel
import Environment

/// The sources from which a rebuild fetches each range.
struct RebuildPlan: Sendable {

    private(set) var parts: [RangePull.Part] = []
    /// The replicas that are down, and without which the sources do not intersect every quorum or a range stays retained.
    private(set) var missing: Set<NodeID> = []

    init(
        of local: NodeID, from datacenter: String?, keyspaces: [String]?, in metadata: ClusterMetadata,
        slow: Set<NodeID> = [], isAlive: (NodeID) -> Bool
    ) throws(RebuildFailure) {
        let topology = Topology(metadata, local: local)
        for (strategy, names) in metadata.keyspacesByStrategy {
            for name in names where keyspaces?.contains(name) ?? true {
                let keepers: [(node: NodeID, tokens: TokenRanges)] = metadata.handovers.holders(of: name).filter {
                    $0.node != local
                }
                var bySources: [[NodeID]: [RingRange]] = [:]
                for placed in topology.placement(for: strategy).ranges where placed.replicas.contains(local) {
                    var failure: RebuildFailure = RebuildFailure(
                        keyspace: name, range: placed.range, datacenter: datacenter)
                    var open = TokenRanges([placed.range])
                    var holders: RangeMap<[NodeID]> = RangeMap([])
                    for keeper in keepers {
                        let common: TokenRanges = keeper.tokens.intersection(TokenRanges([placed.range]))
                        if common.isEmpty { continue }
                        guard isAlive(keeper.node) else {
                            failure.formerOwner = metadata.member(keeper.node)?.internode.hostText
                            throw failure
                        }
                        holders.update(common) { $0.append(keeper.node) }
                        missing.formUnion(placed.replicas.natural.filter { !isAlive($0) })
                        open = open.subtracting(common)
                    }
                    let (sources, down): ([NodeID], [NodeID]) = RebuildPlan.sources(
                        placed.replicas, local, datacenter, topology, slow, isAlive)
                    if !ClusterMetadata.builtInKeyspaces.contains(name) { missing.formUnion(down) }
                    for run in holders.runs where !(sources + run.value).isEmpty {
                        let ranges: [RingRange] = TokenRanges([placed.range]).clamped(to: run.tokens).ranges
                        if !ranges.isEmpty {
                            bySources[topology.nearestFirst(sources + run.value, to: local, slow: slow), default: []] +=
                                ranges
                        }
                    }
                    let isExcused: Bool = open.isEmpty || ClusterMetadata.builtInKeyspaces.contains(name)
                    if !sources.isEmpty || isExcused { continue }
                    // An only replica has nothing to fetch.
                    guard datacenter == nil, placed.replicas.natural == [local] else { throw failure }
                }
                for (sources, ranges) in bySources.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
                    parts.append(
                        RangePull.Part(
                            strategy: strategy, keyspaces: [name], ranges: TokenRanges(ranges), sources: sources))
                }
            }
        }
    }

    /// Returns replicas that intersect every quorum, as far as they are up. Unless a datacenter is named, the remote
    /// ones alone must be sufficient, because the local datacenter may be as empty as this node.
    private static func sources(
        _ set: ReplicaSet, _ local: NodeID, _ datacenter: String?, _ topology: Topology, _ slow: Set<NodeID>,
        _ isAlive: (NodeID) -> Bool
    ) -> (sources: [NodeID], missing: [NodeID]) {
        var replicas: [NodeID] = set.natural
        if let datacenter {
            replicas = replicas.filter { topology.member($0)?.datacenter == datacenter }
        }
        // A dead node that is left out was part of larger quorums than these replicas form.
        if set.omitsDead {
            let others: [NodeID] = replicas.filter { $0 != local }.sorted()
            return (others.filter(isAlive), others.filter { !isAlive($0) })
        }
        let remote: [NodeID] = replicas.filter { topology.member($0)?.datacenter != topology.localDatacenter }
        var sources: [NodeID] = []
        var missing: [NodeID] = []
        for group in [remote, replicas] {
            let cover: QuorumCover = QuorumCover(
                replicas: group, for: local, lost: [local], preferred: sources, slow: slow, strategy: set.strategy,
                in: topology,
                isAlive: isAlive)
            sources = Set(sources + cover.sources).sorted()
            missing += cover.missing
        }
        return (sources, missing)
    }
}

/// A range for which a rebuild finds no source.
package struct RebuildFailure: Error, CustomStringConvertible {
    package let keyspace: String
    package let range: RingRange
    package let datacenter: String?
    /// The address of a node that is down and never streamed the range.
    package var formerOwner: String?

    package var description: String {
        let summary: String = "Unable to find sufficient sources for streaming range \(range) in keyspace \(keyspace)"
        if let formerOwner {
            return summary + ": its former owner \(formerOwner) never streamed it and is down. "
                + "Start that node, or give its data up with 'nodetool removenode --force'"
        }
        return summary + (datacenter.map { " in datacenter \($0)" } ?? "")
    }
}
