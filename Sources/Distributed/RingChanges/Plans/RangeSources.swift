package import Cluster
package import DataModel
import Primitives

/// The ranges that one node still has to fetch for a ring change, and their sources.
package struct RangeSources: Sendable {
    private struct Route: Hashable {
        let importer: NodeID?
        let sources: [NodeID]

        var nodes: [NodeID] { sources + (importer.map { [$0] } ?? []) }
    }

    /// What can be fetched now.
    package private(set) var parts: [RangePull.Part] = []
    /// What waits for its importer.
    package private(set) var laterParts: [RangePull.Part] = []
    /// For each group of keyspaces, all ranges that the node needs and that have not been handed over.
    package private(set) var needed: [TokenRanges] = []
    /// The ranges that need no fetch, because no other previous replica is left.
    package private(set) var free: [TokenRanges] = []
    /// The nodes that are down and block a fetch.
    package private(set) var missing: [NodeID] = []
    private let awaited: TokenRanges

    /// - Parameters:
    ///   - awaited: see `ChangePlan.awaitedImports`.
    ///   - held: the ranges that the node already has, by the strategy of the group.
    ///   - allowsRemoteSources: see `ChangePlan.sources`.
    package init(
        _ plan: ChangePlan, for receiver: NodeID, held: [ReplicationStrategy: TokenRanges],
        awaited: TokenRanges = .none, allowsRemoteSources: Bool = false
    ) {
        self.awaited = awaited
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
        var routes: [Route: [RingRange]] = [:]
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
                invariant(!found.sources.contains(receiver), "a node does not stream from itself")
                let route = Route(importer: plan.importer(of: move, in: group, for: receiver), sources: found.sources)
                routes[route, default: []].append(contentsOf: open)
            }
        }
        self.needed.append(TokenRanges(needed))
        self.free.append(TokenRanges(free))
        for (route, ranges) in routes.sorted(by: { $0.key.nodes.lexicographicallyPrecedes($1.key.nodes) }) {
            func part(_ ranges: TokenRanges) -> [RangePull.Part] {
                if ranges.isEmpty { return [] }
                return [
                    RangePull.Part(
                        strategy: group.strategy, keyspaces: group.keyspaces, ranges: ranges, sources: route.sources,
                        importer: route.importer)
                ]
            }
            let later: TokenRanges = route.importer == nil ? .none : TokenRanges(ranges).intersection(awaited)
            parts += part(TokenRanges(ranges).subtracting(later))
            laterParts += part(later)
        }
    }
}
