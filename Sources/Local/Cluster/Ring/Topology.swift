package import DataModel
package import Primitives
import Synchronization

/// The members of one epoch and the data placement that follows from them.
///
/// Placements are computed on first use, once for each ring and replication strategy.
package final class Topology: Sendable {
    /// Sorted by ID. Includes members that have left.
    package let members: [Member]
    /// This node's datacenter, or empty if it is not a member.
    package let localDatacenter: String
    /// The datacenters of the members that own or will own tokens, sorted.
    package let datacenters: [String]
    private let indexes: [NodeID: Int]
    private let local: Int?
    /// The metadata epoch of the last placement change. Requests that this topology routes carry it.
    package let epoch: UInt64
    package let changes: [RingChange]
    /// The ring of the current token owners.
    private let ring: TokenRing
    /// The rings that the changes in progress lead to.
    private let pendingRings: Mutex<PendingRings>
    /// The indexes of the nodes that are permanently dead if the changes in progress succeed.
    private let dead: [Int]
    /// The effective replication of each keyspace. It lags behind the schema while data is streamed to new replicas.
    private let replications: [String: [String: String]]
    /// The cluster's format version, which selects the quorum rule for ring changes.
    private let formats: FormatVersion
    private let placements: PlacementTable
    /// The placements by the options of their replication, which many keyspaces have in common.
    private let placementsByOptions = Mutex<[[String: String]: Placement]>([:])

    private typealias PlacementKey = PlacementTable.Key

    /// - Parameter local: this node, for `LocalStrategy` and the datacenter-local consistency levels.
    package convenience init(_ metadata: ClusterMetadata, local: NodeID) {
        let ring = PlacementTable.Ring(
            members: metadata.members, changes: metadata.changes, formats: metadata.formats, local: local)
        self.init(
            metadata.recentPlacements.table(for: ring), epoch: metadata.placementEpoch,
            replications: metadata.effectiveReplications)
        placements.keepKeyspaces { replications[$0] != nil }
    }

    /// - Parameter changes: a member that is joining or leaving without a change is treated as if it had one.
    package convenience init(
        members: [Member], changes: [RingChange] = [], epoch: UInt64 = 0,
        replications: [String: [String: String]] = [:], formats: FormatVersion = .newest, local: NodeID
    ) {
        let ring = PlacementTable.Ring(members: members, changes: changes, formats: formats, local: local)
        self.init(PlacementTable(ring), epoch: epoch, replications: replications)
    }

    private init(_ placements: PlacementTable, epoch: UInt64, replications: [String: [String: String]]) {
        let (changes, local): ([RingChange], NodeID) = (placements.ring.changes, placements.ring.local)
        self.placements = placements
        self.formats = placements.ring.formats
        self.replications = replications
        let sorted: [Member] = placements.ring.members.sorted { $0.id < $1.id }
        var indexes: [NodeID: Int] = [:]
        for (index, member) in sorted.enumerated() { indexes[member.id] = index }
        let currentMembers: [Member] = sorted.filter { $0.state != .left }
        let datacenters: [String] = Set(currentMembers.map(\.datacenter)).sorted {
            $0.utf8.lexicographicallyPrecedes($1.utf8)
        }
        self.members = sorted
        self.epoch = epoch
        self.changes = changes
        self.indexes = indexes
        self.local = indexes[local]
        self.localDatacenter = indexes[local].map { sorted[$0].datacenter } ?? ""
        self.datacenters = datacenters
        let effects: [RingEffect] = RingEffect.effects(of: changes, on: sorted, indexes)
        var projectedRings = PendingRings(
            effects, members: sorted, nodes: Topology.nodes(sorted, datacenters), datacenterCount: datacenters.count)
        self.ring = projectedRings.ring(0)
        self.dead = effects.compactMap(\.dead)
        self.pendingRings = Mutex(projectedRings)
    }

    private static func nodes(_ members: [Member], _ datacenters: [String]) -> [RingNode] {
        var racks: [[String]: Int] = [:]
        return members.map { member in
            let key: [String] = [member.datacenter, member.rack]
            let rack: Int = racks[key] ?? racks.count
            racks[key] = rack
            // A node that has left owns no tokens, so its datacenter index is never used.
            return RingNode(
                id: member.id, datacenter: datacenters.firstIndex(of: member.datacenter) ?? 0, rack: rack)
        }
    }

    package func member(_ id: NodeID) -> Member? { indexes[id].map { members[$0] } }

    /// Returns the members of a datacenter that have not left, sorted by ID.
    package func members(in datacenter: String) -> [Member] {
        members.filter { $0.datacenter == datacenter && $0.state != .left }
    }

    /// The members that own tokens, sorted by ID.
    package var owners: [Member] { ring.members.map { members[$0] } }

    /// Returns the placement of a keyspace. Use this for every keyspace that exists.
    ///
    /// - Parameter replication: the keyspace's map in the schema. It is used only for a keyspace that is not in the
    ///   cluster metadata, such as a local one.
    package func placement(
        forKeyspace keyspace: String, replication: [String: String]
    ) throws(ReplicationError) -> Placement {
        guard let effective = replications[keyspace] else { return try placement(for: replication) }
        let strategy: ReplicationStrategy = try ReplicationStrategy(effective, datacenters: datacenters)
        return placement(PlacementKey(strategy: strategy, keyspace: keyspace))
    }

    /// Returns the same replicas as `placement(forKeyspace:replication:)`, in an object that keyspaces with the same
    /// replication share. Use this to visit the ring, and never to route a request: its sets do not know their keyspace.
    package func sharedPlacement(of keyspace: String, replication: [String: String]) throws(ReplicationError)
        -> Placement
    {
        guard replicationChange(of: keyspace) == nil else {
            return try placement(forKeyspace: keyspace, replication: replication)
        }
        return try placement(for: replications[keyspace] ?? replication)
    }

    private func replicationChange(of keyspace: String) -> RingChange? {
        changes.first { $0.target?.keyspace == keyspace }
    }

    /// Returns this topology's counterpart of the placement that `set` belongs to in another topology.
    package func placement(succeeding set: ReplicaSet) -> Placement {
        guard let keyspace = set.keyspace, let effective = replications[keyspace],
            let placement = try? placement(forKeyspace: keyspace, replication: effective)
        else { return placement(for: set.strategy) }
        return placement
    }

    package func placement(for replication: [String: String]) throws(ReplicationError) -> Placement {
        if let known = placementsByOptions.withLock({ $0[replication] }) { return known }
        let found: Placement = placement(for: try ReplicationStrategy(replication, datacenters: datacenters))
        placementsByOptions.withLock { $0[replication] = found }
        return found
    }

    package func placement(for strategy: ReplicationStrategy) -> Placement {
        placement(PlacementKey(strategy: strategy, keyspace: nil))
    }

    private func placement(_ key: PlacementKey) -> Placement {
        if let known = placements[key] { return known }
        if let keyspace = key.keyspace {
            let transition: Placement? = replicationChange(of: keyspace).flatMap { makeTransition(key, $0) }
            return placements.insert(transition ?? placement(for: key.strategy).copy(for: keyspace), for: key)
        }
        // All shards ask at the same moment, so one computes it and the others wait.
        return pendingRings.withLock {
            placements[key] ?? placements.insert(makePlacement(key.strategy, &$0), for: key)
        }
    }

    /// Returns the strategy that a replication change leads to, or nil for other changes.
    package func targetStrategy(of change: RingChange) -> ReplicationStrategy? {
        change.target.flatMap { try? ReplicationStrategy($0.options, datacenters: datacenters) }
    }

    /// The fraction of the ring for which each node is the primary replica, from 0 to 1.
    package var primaryShares: [NodeID: Double] { placement(for: .simple(factor: 1)).shares }

    /// The placement of a keyspace whose replication changes. No node's tokens change meanwhile.
    private func makeTransition(_ key: PlacementKey, _ change: RingChange) -> Placement? {
        guard let target = targetStrategy(of: change) else { return nil }
        let (oldRule, newRule): (PlacementRule, PlacementRule) = (rule(for: key.strategy), rule(for: target))
        let ends: [Token] = Topology.ends([ring], [change.handedOver])
        var known: [PlacedNodes: ReplicaSet] = [:]
        let sets: [ReplicaSet] = ends.map { end in
            let token: Token = Topology.last(through: end)
            let isHandedOver: Bool = change.handedOver.contains(token)
            let natural: [Int] = ring.replicas(of: token, isHandedOver ? newRule : oldRule)
            let other: [Int] = ring.replicas(of: token, isHandedOver ? oldRule : newRule)
            let transition = ReplicaSet.Transition(
                strategy: isHandedOver ? key.strategy : target, replicas: other.map { members[$0].id })
            let nodes = PlacedNodes(
                natural: natural, pending: other.filter { !natural.contains($0) }, isHandedOver: isHandedOver,
                transition: transition)
            let set: ReplicaSet = known[nodes] ?? makeSet(nodes, isHandedOver ? target : key.strategy, key.keyspace)
            known[nodes] = set
            return set
        }
        return Placement(strategy: key.strategy, ends: ends, sets: sets)
    }

    private func makePlacement(_ strategy: ReplicationStrategy, _ projectedRings: inout PendingRings) -> Placement {
        let rule: PlacementRule = rule(for: strategy)
        let areRenamings: Bool =
            switch rule {
            case .next, .perDatacenter: projectedRings.effects.allSatisfy(isRenaming)
            case .all, .only: false
            }
        let rings: [TokenRing] = (areRenamings ? [0] : projectedRings.writeMasks).map { projectedRings.ring($0) }
        let ends: [Token] = Topology.ends(rings, projectedRings.effects.map(\.handedOver))
        var known: [PlacedNodes: ReplicaSet] = [:]
        let sets: [ReplicaSet] = ends.map { end in
            let token: Token = Topology.last(through: end)
            let nodes: PlacedNodes = place(projectedRings.versions(of: token, rule, areRenamings: areRenamings))
            let set: ReplicaSet = known[nodes] ?? makeSet(nodes, strategy, nil)
            known[nodes] = set
            return set
        }
        return Placement(strategy: strategy, ends: ends, sets: sets)
    }

    private func place(_ found: PendingRings.Versions) -> PlacedNodes {
        let versions: [[Int]] = found.written
        if versions.count == 1, dead.isEmpty {
            return PlacedNodes(natural: versions[0], pending: [], isHandedOver: false)
        }
        let natural: [Int] = found.current.filter { !dead.contains($0) }
        var pending: [Int] = []
        for node in versions.joined() where !natural.contains(node) && !pending.contains(node) && !dead.contains(node) {
            pending.append(node)
        }
        var nodes = PlacedNodes(
            natural: natural, pending: pending, isHandedOver: found.isHandedOver && !pending.isEmpty,
            omitsDead: versions[0].contains(where: dead.contains))
        guard formats >= .jointQuorums, !pending.isEmpty else { return nodes }
        // Only the ranges of expendable keyspaces can be moved by several changes at once.
        let others: Set<Set<Int>> = Set(versions.map { Set($0).subtracting(dead) }.filter { !$0.isSubset(of: natural) })
        if others.count == 1, let other = others.first { nodes.staying = natural.filter(other.contains) }
        return nodes
    }

    /// Returns the end tokens of the ranges within which all tokens have the same placement.
    private static func ends(_ rings: [TokenRing], _ sets: [TokenRanges]) -> [Token] {
        var ends: Set<Token> = Set(rings.flatMap(\.tokens))
        for set in sets {
            for range in set.ranges {
                ends.insert(range.start)
                ends.insert(range.end)
            }
        }
        return ends.isEmpty ? [.minimum] : ends.sorted()
    }

    /// A token of the range that ends at `end`.
    private static func last(through end: Token) -> Token { end == .minimum ? .maximum : end }

    private func rule(for strategy: ReplicationStrategy) -> PlacementRule {
        switch strategy {
        case .simple(let factor): return .next(factor)
        case .everywhere: return .all
        case .local: return .only(local)
        case .networkTopology: return .perDatacenter(datacenters.map { strategy.factor(in: $0) ?? 0 })
        }
    }

    /// The node indexes of a replica set.
    private struct PlacedNodes: Hashable {
        let natural: [Int]
        let pending: [Int]
        let isHandedOver: Bool
        var transition: ReplicaSet.Transition?
        var omitsDead = false
        var staying: [Int]?
    }

    private func makeSet(_ nodes: PlacedNodes, _ strategy: ReplicationStrategy, _ keyspace: String?) -> ReplicaSet {
        ReplicaSet(
            natural: nodes.natural.map { members[$0].id }, pending: nodes.pending.map { members[$0].id },
            datacenters: (nodes.natural + nodes.pending).map { members[$0].datacenter },
            localDatacenter: localDatacenter, strategy: strategy, isHandedOver: nodes.isHandedOver,
            keyspace: keyspace, transition: nodes.transition, omitsDead: nodes.omitsDead,
            staying: nodes.staying?.map { members[$0].id })
    }

    // MARK: Effects of a change

    /// Returns the sorted ranges whose replicas a change or its plan alters, with their replicas before and after.
    /// The replicas before include dead nodes.
    ///
    /// - Parameter strategy: for a replication change, the strategy that it starts from.
    package func moves(of change: UUID, _ strategy: ReplicationStrategy) -> [RangeMove] {
        if let target = changes.first(where: { $0.id == change }).flatMap(targetStrategy) {
            return moves(from: strategy, to: target)
        }
        let rule: PlacementRule = rule(for: strategy)
        return pendingRings.withLock { projectedRings in
            guard let index = projectedRings.effects.firstIndex(where: { $0.changes.contains(change) }) else {
                return []
            }
            return moves(from: (projectedRings.ring(0), rule), to: (projectedRings.ring(1 << UInt64(index)), rule))
        }
    }

    /// Returns the sorted ranges whose replicas differ between two strategies on the current ring.
    package func moves(from old: ReplicationStrategy, to new: ReplicationStrategy) -> [RangeMove] {
        moves(from: (ring, rule(for: old)), to: (ring, rule(for: new)))
    }

    private func moves(
        from before: (ring: TokenRing, rule: PlacementRule), to after: (ring: TokenRing, rule: PlacementRule)
    ) -> [RangeMove] {
        let ends: [Token] = Topology.ends([before.ring, after.ring], [])
        var moves: [RangeMove] = []
        for (endIndex, end) in ends.enumerated() {
            let token: Token = Topology.last(through: end)
            let old: [Int] = before.ring.replicas(of: token, before.rule)
            let new: [Int] = after.ring.replicas(of: token, after.rule)
            guard Set(old) != Set(new) else { continue }
            let range = RingRange(after: ends[endIndex == 0 ? ends.count - 1 : endIndex - 1], through: end)
            moves.append(
                contentsOf: range.unwrapped.map { part in
                    RangeMove(range: part, before: old.map { members[$0].id }, after: new.map { members[$0].id })
                })
        }
        return RangeMove.joined(moves)
    }

    /// Returns the ranges whose replicas a change alters under any of `strategies`.
    package func affected(by change: UUID, _ strategies: [ReplicationStrategy]) -> TokenRanges {
        strategies.reduce(TokenRanges.none) { set, strategy in
            set.union(TokenRanges(moves(of: change, strategy).map(\.range)))
        }
    }

    /// Returns another change that conflicts with this one, or nil if there is none.
    ///
    /// Checks the ring for every subset of the changes. The replicas of a token must not depend on two changes.
    /// Replacements within a rack only rename a node, so that it is enough to check each by itself.
    package func conflict(of change: UUID, _ strategies: [ReplicationStrategy]) -> UUID? {
        pendingRings.withLock { projectedRings in
            guard let own = projectedRings.effects.firstIndex(where: { $0.changes.contains(change) }) else {
                return nil
            }
            let others: [Int] = projectedRings.effects.indices.filter { $0 != own }
            guard let first = others.first else { return nil }
            let areRenamings: Bool = formats >= .jointQuorums && projectedRings.effects.allSatisfy(isRenaming)
            let limit: Int = areRenamings ? ClusterMetadata.maximumReplacementCount : ClusterMetadata.maximumChangeCount
            guard projectedRings.effects.count <= limit else {
                return projectedRings.effects[first].changes.first ?? change
            }
            if areRenamings {
                let replaced: [Int?] = projectedRings.effects.map(\.replaced)
                return sharingRange(with: own, among: others, replaced, strategies)
                    .flatMap { projectedRings.effects[$0].changes.first }
            }
            let rings: [TokenRing] = (0...projectedRings.all).map { projectedRings.ring($0) }
            let ends: [Token] = Topology.ends(rings, [])
            for strategy in strategies {
                let rule: PlacementRule = rule(for: strategy)
                for end in ends {
                    let sets: [[Int]] = rings.map { $0.replicas(of: Topology.last(through: end), rule).sorted() }
                    if let other = Topology.conflict(own, others, sets) {
                        return projectedRings.effects[other].changes.first ?? change
                    }
                }
            }
            return nil
        }
    }

    private func isRenaming(_ effect: RingEffect) -> Bool {
        guard let old = effect.replaced.map({ members[$0] }), let target = effect.targets.first else { return false }
        let new: Member = members[target.node]
        return old.datacenter == new.datacenter && old.rack == new.rack && Set(old.tokens) == Set(target.tokens)
    }

    /// Returns one of the other replacements whose dead node has a range in common with that of `own`.
    ///
    /// - Parameter replaced: the dead node of each replacement.
    private func sharingRange(
        with own: Int, among others: [Int], _ replaced: [Int?], _ strategies: [ReplicationStrategy]
    ) -> Int? {
        for rule in strategies.map(rule(for:)) {
            for end in Topology.ends([ring], []) {
                let replicas: [Int?] = ring.replicas(of: Topology.last(through: end), rule)
                guard replicas.contains(replaced[own]) else { continue }
                if let other = others.first(where: { replicas.contains(replaced[$0]) }) { return other }
            }
        }
        return nil
    }

    /// - Parameter sets: the replicas of a token, indexed by the mask of applied changes.
    private static func conflict(_ own: Int, _ others: [Int], _ sets: [[Int]]) -> Int? {
        let affecting: [Int] = others.filter { sets[1 << $0] != sets[0] }
        if sets[1 << own] != sets[0], let other = affecting.first { return other }
        let mask: Int = ([own] + others).reduce(0) { sets[1 << $1] != sets[0] ? $0 | 1 << $1 : $0 }
        for choice in sets.indices where sets[choice] != sets[choice & mask] {
            return others.first { choice & 1 << $0 != 0 } ?? others.first
        }
        return nil
    }
}

/// A range whose replicas a ring change alters.
package struct RangeMove: Hashable, Sendable {
    /// Never wraps.
    package let range: RingRange
    package let before: [NodeID]
    package let after: [NodeID]

    package init(range: RingRange, before: [NodeID], after: [NodeID]) {
        self.range = range
        self.before = before
        self.after = after
    }

    /// The nodes that gain the range, in ring order.
    package var gainers: [NodeID] { after.filter { !before.contains($0) } }

    /// The nodes that lose the range, in ring order.
    package var losers: [NodeID] { before.filter { !after.contains($0) } }

    /// Sorts the moves, and merges adjacent ones that have the same replicas before and after.
    fileprivate static func joined(_ moves: [RangeMove]) -> [RangeMove] {
        var joined: [RangeMove] = []
        for move in moves.sorted(by: { $0.range.start < $1.range.start }) {
            if let last = joined.last, last.range.end == move.range.start, last.before == move.before,
                last.after == move.after
            {
                joined[joined.count - 1] = RangeMove(
                    range: RingRange(after: last.range.start, through: move.range.end), before: last.before,
                    after: last.after)
            } else {
                joined.append(move)
            }
        }
        return joined
    }
}
