package import DataModel

/// New tokens that even out the nodes of each datacenter.
///
/// The node that is furthest from its fair share gets one token placed again, until all are close enough. Few tokens
/// move, and so little data. The same members always give the same result.
package struct Rebalance: Sendable {
    package struct Node: Sendable {
        package let member: Member
        package let tokens: [Token]
        /// The fractions of the ring that the node replicates.
        package let shareBefore: Double
        package let shareAfter: Double

        package var movedTokenCount: Int { Set(tokens).subtracting(member.tokens).count }
    }

    /// By datacenter and ID.
    package private(set) var nodes: [Node] = []

    /// How far a node may stay from its fair share.
    private static let tolerance: Double = 0.05
    /// How many of a node's tokens are tried in one step, and how many ring entries each trial may visit.
    private static let trialCount: Int = 16
    private static let visitLimit: Int = 30_000

    /// Balances each datacenter for the replication factor that has the most data, among those of its user keyspaces
    /// that not all nodes replicate. Among equals, it takes the highest.
    ///
    /// - Parameter byteCounts: the sizes of keyspaces, as far as they are known.
    package init(_ metadata: ClusterMetadata, byteCounts: [String: Int] = [:]) async {
        let all: [(strategy: ReplicationStrategy, byteCount: Int)] = metadata.keyspacesByStrategy.compactMap { group in
            let names: [String] = group.keyspaces.filter { !ClusterMetadata.builtInKeyspaces.contains($0) }
            return names.isEmpty ? nil : (group.strategy, names.reduce(0) { $0 + (byteCounts[$1] ?? 0) })
        }
        let isSimple: Bool = !all.isEmpty && all.allSatisfy { if case .simple = $0.strategy { true } else { false } }
        await self.init(metadata.members, isSimple: isSimple) { datacenter, nodeCount in
            var weights: [Int: Int] = [:]
            for (strategy, byteCount) in all {
                let factor: Int? =
                    if case .simple(let factor) = strategy { isSimple ? factor : nil } else {
                        strategy.factor(in: datacenter)
                    }
                if let factor, factor > 0 { weights[factor, default: 0] += byteCount }
            }
            return weights.filter { $0.key < nodeCount }.max { ($0.value, $0.key) < ($1.value, $1.key) }?.key ?? weights
                .keys.max() ?? 3
        }
    }

    /// - Parameter isSimple: whether the placement ignores racks and datacenters, as `SimpleStrategy` does.
    package init(
        _ members: [Member], isSimple: Bool = false, replicationFactor: (_ datacenter: String, _ nodeCount: Int) -> Int
    ) async {
        var taken: Set<Token> = Set(members.flatMap(\.tokens))
        let all: [Member] = members.filter { $0.state.isOwner && !$0.tokens.isEmpty }.sorted { $0.id < $1.id }
        for datacenter in Set(all.map { isSimple ? "" : $0.datacenter }).sorted() {
            let owners: [Member] = all.filter { isSimple || $0.datacenter == datacenter }
            let racks: [String] = owners.map { isSimple ? "" : $0.rack }
            let factor: Int = min(owners.count, replicationFactor(datacenter, owners.count))
            let before: AllocationRing = AllocationRing(rebalancing: owners, racks: racks, replicationFactor: factor)
            let after: AllocationRing =
                factor < owners.count
                ? await Rebalance.even(before, toward: Rebalance.fairShares(owners, racks, factor)) : before
            for (index, owner) in owners.enumerated() {
                let tokens: [Token] = TokenAllocation.distinct(
                    after.ordinals(of: index).map { Token(ordinal: $0) }, taken.subtracting(owner.tokens))
                taken.formUnion(tokens)
                nodes.append(
                    Node(
                        member: owner, tokens: tokens, shareBefore: before.loads[index], shareAfter: after.loads[index])
                )
            }
        }
    }

    /// With as many racks as replicas, each rack holds the whole ring, however few nodes it has.
    private static func fairShares(_ owners: [Member], _ racks: [String], _ factor: Int) -> [Double] {
        let isByRack: Bool = factor > 1 && Set(racks).count == factor
        return owners.map { (owner: Member) -> Double in
            let total: Int = owners.filter { !isByRack || $0.rack == owner.rack }.reduce(0) { $0 + $1.tokens.count }
            return Double(owner.tokens.count * (isByRack ? 1 : factor)) / Double(total)
        }
    }

    private static func even(_ start: AllocationRing, toward fair: [Double]) async -> AllocationRing {
        func deviations(_ ring: AllocationRing) -> [Double] { zip(ring.loads, fair).map { abs($0 / $1 - 1) } }
        func imbalance(_ ring: AllocationRing) -> Double { deviations(ring).reduce(0) { $0 + $1 * $1 } }
        var ring: AllocationRing = start
        var stuck: Set<Int> = []
        for _ in 0..<(trialCount * 4 * fair.count) {
            let present: [Double] = deviations(ring)
            guard present.contains(where: { $0 > tolerance }),
                let node = fair.indices.filter({ !stuck.contains($0) }).max(by: { present[$0] < present[$1] })
            else { break }
            ring.newNode = node
            let ordinals: [UInt64] = ring.ordinals(of: node)
            // A smaller gain is not worth moving data for.
            var best: (ring: AllocationRing?, imbalance: Double) = (nil, imbalance(ring) - tolerance * tolerance / 8)
            for index in stride(from: 0, to: ordinals.count, by: max(1, ordinals.count / trialCount)) {
                var trial: AllocationRing = ring
                _ = trial.placeToken(replacing: ordinals[index], visitLimit: visitLimit)
                if imbalance(trial) < best.imbalance { best = (trial, imbalance(trial)) }
                await Task.yield()
            }
            if let better = best.ring { (ring, stuck) = (better, []) } else { stuck.insert(node) }
        }
        return ring
    }
}
