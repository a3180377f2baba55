import AntiEntropy
import Cluster
import Coordination
import DataModel
import Storage

/// Decides from which replicas to fetch a table's lost tokens, and whether the fetched data is enough.
///
/// A pure value. Data comes from every live replica. It is enough if the complete replicas among them intersect every
/// quorum that included this node, or if all replicas have responded and one of them is complete.
///
/// Former replicas that never streamed the tokens away are asked too. For tokens that this node has only just gained,
/// they substitute for a complete replica, because several changes without streaming may have left none. A former
/// pending replica cannot substitute. No former replica can if data in the tokens was lost, since they have missed
/// later writes.
struct HealingPlan: Sendable {
    /// Why lost tokens cannot be declared complete.
    enum Obstacle: Error, Equatable {
        /// These replicas are needed, and are down or have failed to stream.
        case unavailable([NodeID])
        /// All other replicas have lost data in the same tokens.
        case noCompleteReplica
        case onlyReplica
    }

    /// A node, and the tokens that it retains. It may lack older rows of those in `partial`.
    typealias Holder = (node: NodeID, tokens: TokenRanges, partial: TokenRanges)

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
    private let gained: TokenTimeMap
    private var pieces: [Piece] = []
    /// The lost tokens that this node retains as unstreamed. They are not fetched: their owners may never have received
    /// the rows, and may be unaware of that.
    private(set) var unstreamed: TokenRanges = .none

    /// - Parameters:
    ///   - placements: the table's placement; for Paxos state, those of all keyspaces.
    ///   - declaredDead: nodes that an operator has declared dead. Their replacement may be waiting for this node.
    ///   - formerOwners: all members with the table's unstreamed ranges that they retain; empty for a system table.
    ///   - gained: when this node became a replica of the tokens that it has not streamed.
    init(
        _ lost: TokenRanges, _ placements: [Placement], local: NodeID, declaredDead: Set<NodeID>,
        formerOwners: [Holder],
        gained: TokenTimeMap, in topology: Topology, isAlive: (NodeID) -> Bool
    ) {
        self.gained = gained
        self.declaredDead = declaredDead
        self.local = local
        self.topology = topology
        for placement in placements {
            if let own = formerOwners.first(where: { $0.node == local }) {
                unstreamed = findUnstreamed(lost, retained: own.tokens, in: placement)
            }
            let neededTokens: TokenRanges = TokenRanges(HealingPlan.complete(lost, unstreamed))
            for placed in placement.ranges {
                let set: ReplicaSet = placed.replicas
                guard set.natural.contains(local) || set.pending.contains(local) else { continue }
                let tokens = TokenRanges(TokenRanges([placed.range]).runs.flatMap { neededTokens.clamped(to: $0).runs })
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
                let former: [Holder] = formerOwners.compactMap { node, kept, partial -> Holder? in
                    let common = TokenRanges(tokens.runs.flatMap { kept.clamped(to: $0).runs })
                    return node == local || declaredDead.contains(node) || common.isEmpty
                        ? nil : (node, common, partial)
                }
                pieces.append(
                    Piece(
                        tokens: tokens, replicas: set.natural, strategy: set.strategy, omitsDead: set.omitsDead,
                        departing: departing,
                        formerOwners: former))
            }
        }
    }

    /// The metadata lists a range as retained only once its change finishes, so handed-over ranges count too.
    private func findUnstreamed(_ lost: TokenRanges, retained: TokenRanges, in placement: Placement) -> TokenRanges {
        let skipsStreams: Bool = topology.changes.contains { $0.isWithoutData || $0.isForced }
        // An aborting change no longer records whether it streamed.
        let isAborting: Bool = topology.changes.contains(where: \.isAborting)
        let handedOver: [RingRange] = placement.ranges.filter { placed in
            let set: ReplicaSet = placed.replicas
            return set.isHandedOver && set.pending.contains(local)
                && (skipsStreams || isAborting && set.natural.count == 1)
        }.map(\.range)
        let kept: TokenRanges = retained.union(TokenRanges(handedOver))
        // The node had nothing to lose in tokens that it gained and never fetched.
        let unfetched: TokenRanges = TokenRanges(
            gained.seconds(in: .minimum ... .maximum).filter { $0.seconds > 0 }.map(\.tokens))
        let exempt: TokenRanges = TokenRanges(placement.ranges(of: local)).union(unfetched)
        return TokenRanges(lost.runs.flatMap { HealingPlan.complete(kept.clamped(to: $0), exempt) })
    }

    /// The other replicas and the retaining former replicas in ascending order, each with the lost tokens that it has.
    var sources: [(node: NodeID, tokens: TokenRanges)] {
        var runs: [NodeID: [ClosedRange<Token>]] = [:]
        for piece in pieces {
            for node in piece.replicas where node != local { runs[node, default: []] += piece.tokens.runs }
            for (node, tokens, _) in piece.formerOwners { runs[node, default: []] += tokens.runs }
        }
        return runs.sorted { $0.key < $1.key }.map { ($0.key, TokenRanges($0.value)) }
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
    ///   - destroyed: the tokens in which this node or a source may have lost writes that it had stored.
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
            var covered = TokenRanges(others.flatMap { HealingPlan.complete(piece.tokens, lacking[$0]) })
            let isGained: Bool = piece.tokens.runs.allSatisfy { gained.smallest(in: $0) > 0 }
            if isGained, !others.isEmpty, !others.contains(where: isLocal) {
                // The only replica in a datacenter was its whole local quorum.
                missing.formUnion(piece.formerOwners.map(\.node).filter { isLocal($0) && lacking[$0] == nil })
            }
            if isGained, !incomplete.isEmpty {
                for (node, tokens, partial) in piece.formerOwners {
                    if lacking[node] == nil { missing.insert(node) }
                    let unproven: TokenRanges? = lacking[node]?.union(partial).union(destroyed)
                    covered = covered.union(TokenRanges(HealingPlan.complete(tokens, unproven)))
                }
            }
            if others.isEmpty {
                permanent = permanent ?? .onlyReplica
            } else if !piece.tokens.runs.allSatisfy({ covered.contains($0) }) {
                permanent = .noCompleteReplica
                missing.formUnion(
                    piece.departing.filter { $0 != local && lacking[$0] == nil && !declaredDead.contains($0) })
            }
        }
        return missing.isEmpty ? permanent : .unavailable(missing.sorted())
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
            for run in HealingPlan.complete(tokens, answer.lacking) {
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

    /// Returns the tokens for which a replica is complete; none if it has not streamed.
    static func complete(_ tokens: TokenRanges, _ lacking: TokenRanges?) -> [ClosedRange<Token>] {
        guard let lacking else { return [] }
        return tokens.runs.flatMap { lacking.missing(in: $0) }
    }
}
