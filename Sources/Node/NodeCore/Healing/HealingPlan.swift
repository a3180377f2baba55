import AntiEntropy
import Cluster
import Coordination
import DataModel
import RingChanges
import Storage

/// Decides from which replicas to fetch a table's lost tokens, and whether the fetched data is enough.
///
/// A pure value. Data comes from every live replica. It is enough if the complete replicas among them intersect every
/// quorum that included this node, or if all replicas have responded and one of them is complete.
///
/// If no replica is complete and none has lost data, they have all that exists between them and the former replicas that
/// never streamed the tokens away.
struct HealingPlan: Sendable {
    /// Why lost tokens cannot be declared complete.
    enum Obstacle: Error, Equatable {
        /// These replicas are needed, and are down or have failed to stream.
        case unavailable([NodeID])
        /// All other replicas have lost data in the same tokens.
        case noCompleteReplica
        case onlyReplica
    }

    /// A former replica, and the tokens that it never streamed away.
    typealias Holder = (node: NodeID, tokens: TokenRanges)

    /// Lost tokens that have the same replicas.
    private struct Piece {
        let tokens: TokenRanges
        let replicas: [NodeID]
        let strategy: ReplicationStrategy
        /// Whether `replicas` leaves out a node that is being removed or replaced.
        let omitsDead: Bool
        /// The replicas in datacenters that are completely down and that a change of replication is removing. That change
        /// does not wait for them, but it does wait for this node to be complete.
        let departing: [NodeID]
        /// The former replicas that retain some of the tokens.
        let formerOwners: [Holder]
    }

    private let local: NodeID
    private let topology: Topology
    private let declaredDead: Set<NodeID>
    private let states: RangeMap<ReplicaState>
    private var pieces: [Piece] = []
    /// The lost tokens that this node retains as unstreamed. They are not fetched: their owners may never have received
    /// the rows, and may be unaware of that.
    private(set) var unstreamed: TokenRanges = .none

    /// - Parameters:
    ///   - placements: the table's placement; for Paxos state, those of all keyspaces.
    ///   - declaredDead: nodes that an operator has declared dead. Their replacement may be waiting for this node.
    ///   - formerOwners: all members with the table's unstreamed ranges that they retain; empty for a system table.
    ///   - states: the range states of the table on this node.
    init(
        _ lost: TokenRanges, _ placements: [Placement], local: NodeID, declaredDead: Set<NodeID>,
        formerOwners: [Holder],
        states: RangeMap<ReplicaState>, in topology: Topology, isAlive: (NodeID) -> Bool
    ) {
        self.states = states
        self.declaredDead = declaredDead
        self.local = local
        self.topology = topology
        for placement in placements {
            if let own = formerOwners.first(where: { $0.node == local }) {
                unstreamed = own.tokens.intersection(lost).intersection(states.tokens { $0.reason == .lost })
                    .subtracting(TokenRanges(placement.ranges(of: local)))
            }
            let neededTokens: TokenRanges = lost.subtracting(unstreamed)
            for placed in placement.ranges {
                let set: ReplicaSet = placed.replicas
                guard set.natural.contains(local) || set.pending.contains(local) else { continue }
                let tokens: TokenRanges = TokenRanges([placed.range]).intersection(neededTokens)
                if tokens.isEmpty { continue }
                let departing: [NodeID] = set.natural.filter { node in
                    let datacenter: String = topology.member(node)?.datacenter ?? ""
                    return !set.isHandedOver && set.transition?.strategy.factor(in: datacenter) == 0
                        && !topology.members(in: datacenter).contains { member in
                            member.id == local || isAlive(member.id)
                                || topology.changes.contains {
                                    $0.target != nil && $0.target?.keyspace == set.keyspace && !$0.maySkip(member.id)
                                }
                        }
                }
                let former: [Holder] = formerOwners.map { ($0.node, $0.tokens.intersection(tokens)) }
                    .filter { $0.0 != local && !declaredDead.contains($0.0) && !$0.1.isEmpty }
                pieces.append(
                    Piece(
                        tokens: tokens, replicas: set.natural, strategy: set.strategy, omitsDead: set.omitsDead,
                        departing: departing,
                        formerOwners: former))
            }
        }
    }

    /// The other replicas and the retaining former replicas, nearest first, each with the lost tokens that it has.
    var sources: [(node: NodeID, tokens: TokenRanges)] {
        var runs: [NodeID: [ClosedRange<Token>]] = [:]
        for piece in pieces {
            for node in piece.replicas where node != local { runs[node, default: []] += piece.tokens.runs }
            for (node, tokens) in piece.formerOwners { runs[node, default: []] += tokens.runs }
        }
        return topology.nearestFirst(Array(runs.keys), to: local).map { ($0, TokenRanges(runs[$0] ?? [])) }
    }

    /// Whether the sources have not changed since an earlier plan. Equal lists do not prove that: a node can lose a range
    /// and regain it.
    func hasSameSources(as earlier: HealingPlan) -> Bool {
        topology.epoch == earlier.topology.epoch && unstreamed == earlier.unstreamed
            && sources.elementsEqual(earlier.sources, by: ==)
    }

    /// Returns what keeps the tokens from being complete, or nil. An obstacle that waiting can remove takes precedence.
    /// Unstreamed tokens do not block the others.
    ///
    /// - Parameters:
    ///   - lacking: for each replica that has streamed, or is expected to, the tokens that it has lost itself.
    ///   - destroyed: the tokens in which a source may have lost writes that it had stored.
    func obstacle(lacking: [NodeID: TokenRanges], destroyed: TokenRanges = .none) -> Obstacle? {
        var missing: Set<NodeID> = []
        var permanent: Obstacle? = pieces.isEmpty && !unstreamed.isEmpty ? .onlyReplica : nil
        for piece in pieces {
            let others: [NodeID] = piece.replicas.filter { $0 != local }
            let incomplete: [NodeID] = others.filter { node in
                piece.tokens.runs.contains { lacking[node]?.intersects($0) ?? false }
            }
            let gone: [NodeID] = (piece.departing + others.filter(declaredDead.contains)).filter { lacking[$0] == nil }
            // The dead node counts toward the size of the quorums that it was part of.
            let dead: [NodeID] = piece.omitsDead ? [NodeID.none] : []
            missing.formUnion(
                QuorumCover(
                    replicas: piece.replicas + dead, for: local, lost: Set(incomplete + gone + [local]).union(dead),
                    strategy: piece.strategy,
                    in: topology, isAlive: { lacking[$0] != nil }
                ).missing)
            var open: TokenRanges = others.reduce(piece.tokens) { $0.intersection(lacking[$1] ?? .all) }
            let unharmed: TokenRanges = states.tokens { $0.reason != .lost }.subtracting(destroyed)
            // A former replica was part of quorums that the complete ones may not intersect. The only replica in a datacenter
            // was its whole local quorum.
            for (node, _) in piece.formerOwners where lacking[node] == nil {
                if !incomplete.isEmpty || isLocal(node) && !others.contains(where: isLocal) { missing.insert(node) }
            }
            // As after the restore of a cluster, a majority of outdated replicas need not wait for the rest to be replaced.
            let isMajority: Bool = 2 * (incomplete.count + 1) > piece.replicas.count + dead.count
            let hasAll: Bool = gone.isEmpty && dead.isEmpty || isMajority && gone.allSatisfy(declaredDead.contains)
            var known: TokenRanges = hasAll ? states.tokens { $0.reason == .outdated } : .none
            for (node, tokens) in piece.formerOwners { known = known.union(tokens.subtracting(lacking[node] ?? .all)) }
            open = open.subtracting(known.intersection(unharmed))
            if open.isEmpty { continue }
            permanent = others.isEmpty ? permanent ?? .onlyReplica : .noCompleteReplica
            missing.formUnion(
                piece.departing.filter { $0 != local && lacking[$0] == nil && !declaredDead.contains($0) })
        }
        return missing.isEmpty ? permanent : .unavailable(missing.sorted())
    }

    /// Returns the tokens that have an obstacle, if the others can be healed without them. Nil otherwise.
    func deferrable(lacking: [NodeID: TokenRanges]) -> TokenRanges? {
        let blocked: [Piece] = pieces.filter { piece in
            var alone: HealingPlan = self
            alone.pieces = [piece]
            return alone.obstacle(lacking: lacking) != nil
        }
        let tokens: TokenRanges = TokenRanges(blocked.flatMap(\.tokens.runs))
        // Healing replaces a corrupt SSTable, which may yet become readable.
        guard states.tokens(where: { $0.reason == .lost }).intersection(tokens).isEmpty,
            pieces.contains(where: { !$0.tokens.subtracting(tokens).isEmpty })
        else { return nil }
        return tokens
    }

    /// The tokens with a replica that has not streamed. If it returns, it may have the only copy of writes that this node lost.
    func tokensToRepair(streamed: Set<NodeID>) -> [ClosedRange<Token>] {
        pieces.filter { $0.omitsDead || $0.replicas.contains { $0 != local && !streamed.contains($0) } }
            .flatMap(\.tokens.runs)
    }

    private func isLocal(_ node: NodeID) -> Bool {
        topology.member(node)?.datacenter == topology.member(local)?.datacenter
    }

    /// Determines which of this node's older rows the fetched data replaces.
    ///
    /// Only a replica's own watermark counts, and only where it is complete: it proves that this replica has every
    /// earlier write.
    func proof(_ fetched: [NodeID: SalvagedRanges], of table: RepairTable, _ own: RepairWatermarks, nowSeconds: Int64)
        -> [HealingProof.Run]
    {
        let purge: TombstonePurge = table.purge
        let graceStart: Int64 = purge.purgedBefore(nowSeconds: nowSeconds)
        var highestWatermarks = TokenTimeMap()
        for (node, tokens) in sources {
            guard let answer = fetched[node] else { continue }
            for run in tokens.subtracting(answer.lacking).runs {
                // A watermark in the future comes from a wrong clock.
                for (part, seconds) in answer.watermarks.seconds(in: run) where seconds <= nowSeconds {
                    highestWatermarks.raise(part, to: seconds)
                }
            }
        }
        for tokens in own.unrepairedImports(of: table.id).runs { highestWatermarks.set(tokens, to: TokenTimeMap.never) }
        return highestWatermarks.seconds(in: .minimum ... .maximum).filter { $0.seconds > 0 }.map { tokens, seconds in
            let purged: Int64 = min(seconds, graceStart)
            let cut: Int64 = own.cut(of: table.id, tokens, watermark: seconds) ?? purge.cut(ofWatermark: seconds)
            return HealingProof.Run(
                tokens: tokens, purgedBeforeSeconds: purged, delaySeconds: cut &- purged)
        }
    }

}
