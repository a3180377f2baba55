package import Cluster
package import DataModel

/// The ranges that one node still has to fetch for a ring change, and their sources.
package struct RangeSources: Sendable {
    /// What can be fetched now.
    package private(set) var parts: [RangePull.Part] = []
    /// For each group of keyspaces, all ranges that the node needs and that have not been handed over.
    package private(set) var needed: [TokenRanges] = []
    /// The ranges that need no fetch, because no other previous replica is left.
    package private(set) var free: [TokenRanges] = []
    /// The nodes that are down and block a fetch.
    package private(set) var missing: [NodeID] = []

    /// - Parameters:
    ///   - held: the ranges that the node already has, by the strategy of the group.
    ///   - allowsRemoteSources: see `ChangePlan.sources`.
    package init(
        _ plan: ChangePlan, for receiver: NodeID, held: [ReplicationStrategy: TokenRanges],
        allowsRemoteSources: Bool = false
    ) {
        for group in plan.groups {
            add(group, plan, receiver, held[group.strategy] ?? TokenRanges.none, allowsRemoteSources)
        }
        missing = Set(missing).sorted()
    }

    private mutating func add(
        _ group: ChangePlan.Group, _ plan: ChangePlan, _ receiver: NodeID, _ held: TokenRanges,
        _ allowsRemoteSources: Bool
    ) {
        var needed: [RingRange] = []
        var free: [RingRange] = []
        var bySources: [[NodeID]: [RingRange]] = [:]
        for move in group.moves where plan.receivers(of: move).contains(receiver) {
            let required: TokenRanges = TokenRanges([move.range]).subtracting(plan.change.handedOver)
            needed.append(contentsOf: required.ranges)
            let open: [RingRange] = required.subtracting(held).ranges
            if open.isEmpty { continue }
            let found: (sources: [NodeID], missing: [NodeID]) = plan.sources(
                of: move, in: group, for: receiver, allowsRemoteSources: allowsRemoteSources)
            if !found.missing.isEmpty {
                missing.append(contentsOf: found.missing)
            } else if found.sources.isEmpty {
                free.append(contentsOf: open)
            } else {
                bySources[found.sources, default: []].append(contentsOf: open)
            }
        }
        self.needed.append(TokenRanges(needed))
        self.free.append(TokenRanges(free))
        for (sources, ranges) in bySources.sorted(by: { $0.key.lexicographicallyPrecedes($1.key) }) {
            parts.append(
                RangePull.Part(
                    strategy: group.strategy, keyspaces: group.keyspaces, ranges: TokenRanges(ranges), sources: sources)
            )
        }
    }
}
