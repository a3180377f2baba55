import AntiEntropy
import Cluster
import Coordination
import DataModel
import Storage

/// Decides from which replicas lost tokens of a table are fetched, and whether what they have sent is enough.
///
/// A pure value. Data comes from every replica that is up. It is enough when the complete ones among them intersect every
/// quorum that this node was part of, or when all replicas have answered and one of them is complete.
struct HealingPlan: Sendable {
    /// Why lost tokens cannot be declared complete.
    enum Obstacle: Error, Equatable {
        /// These replicas are needed, and are down or have failed to stream.
        case unavailable([NodeID])
        /// All other replicas have lost data of the same tokens.
        case noCompleteReplica
        /// There is no other replica.
        case onlyReplica
    }

    /// Lost tokens that have the same replicas.
    private struct Piece {
        let tokens: TokenRanges
        let replicas: [NodeID]
        let strategy: ReplicationStrategy
        /// The replicas in datacenters that a change of replication is removing. That change does not wait for them when they
        /// are down, but it does wait for this node to be complete.
        let departing: [NodeID]
    }

    private let local: NodeID
    private let topology: Topology
    private let givenUp: Set<NodeID>
    private var pieces: [Piece] = []

    /// - Parameters:
    ///   - placements: those of the table; for Paxos state, those of all keyspaces.
    ///   - givenUp: nodes that an operator has declared dead. Their replacement may be waiting for this node.
    init(_ lost: TokenRanges, _ placements: [Placement], local: NodeID, givenUp: Set<NodeID>, in topology: Topology) {
        self.givenUp = givenUp
        self.local = local
        self.topology = topology
        for placement in placements {
            for placed in placement.ranges {
                let set: ReplicaSet = placed.replicas
                guard set.natural.contains(local) || set.pending.contains(local) else { continue }
                let tokens = TokenRanges(TokenRanges([placed.range]).runs.flatMap { lost.clamped(to: $0).runs })
                if tokens.isEmpty { continue }
                let departing: [NodeID] = set.natural.filter { node in
                    !set.isHandedOver
                        && set.transition?.strategy.factor(in: topology.member(node)?.datacenter ?? "") == 0
                }
                pieces.append(
                    Piece(tokens: tokens, replicas: set.natural, strategy: set.strategy, departing: departing))
            }
        }
    }

    /// The other replicas in ascending order, each with the lost tokens that it has.
    var sources: [(node: NodeID, tokens: TokenRanges)] {
        Set(pieces.flatMap(\.replicas)).subtracting([local]).sorted().map { node in
            (node, TokenRanges(pieces.filter { $0.replicas.contains(node) }.flatMap(\.tokens.runs)))
        }
    }

    /// What keeps the tokens from being complete; nil if nothing does. An obstacle that waiting can remove comes first.
    ///
    /// - Parameter lacking: for each replica that has streamed, or is expected to, the tokens that it has lost itself.
    func obstacle(lacking: [NodeID: TokenRanges]) -> Obstacle? {
        var missing: Set<NodeID> = []
        var lasting: Obstacle?
        for piece in pieces {
            let others: [NodeID] = piece.replicas.filter { $0 != local }
            let incomplete: [NodeID] = others.filter { node in
                piece.tokens.runs.contains { lacking[node]?.intersects($0) ?? false }
            }
            let gone: [NodeID] = (piece.departing + others.filter(givenUp.contains)).filter { lacking[$0] == nil }
            missing.formUnion(
                QuorumCover(
                    replicas: piece.replicas, for: local, lost: Set(incomplete + gone + [local]),
                    strategy: piece.strategy,
                    in: topology, isAlive: { lacking[$0] != nil }
                ).missing)
            let whole = TokenRanges(others.flatMap { HealingPlan.complete(piece.tokens, lacking[$0]) })
            if others.isEmpty {
                lasting = lasting ?? .onlyReplica
            } else if !piece.tokens.runs.allSatisfy({ whole.contains($0) }) {
                lasting = .noCompleteReplica
            }
        }
        return missing.isEmpty ? lasting : .unavailable(missing.sorted())
    }

    /// Which of this node's older rows the fetched data replaces.
    ///
    /// Only a replica's own watermark counts, and only where it is complete: it proves that this replica has every
    /// earlier write.
    func proof(_ fetched: [NodeID: SalvagedRanges], _ purge: TombstonePurge, nowSeconds: Int64) -> [HealingProof.Run] {
        let graceStart: Int64 = purge.purgedBefore(nowSeconds: nowSeconds)
        var best = TokenSeconds()
        for (node, tokens) in sources {
            guard let answer = fetched[node] else { continue }
            for run in HealingPlan.complete(tokens, answer.lacking) {
                // A watermark in the future comes from a wrong clock.
                for (part, seconds) in answer.watermarks.seconds(in: run) where seconds <= nowSeconds {
                    best.raise(part, to: seconds)
                }
            }
        }
        return best.seconds(in: .minimum ... .maximum).filter { $0.seconds > 0 }.map { tokens, seconds in
            let purged: Int64 = min(seconds, graceStart)
            return HealingProof.Run(
                tokens: tokens, purgedBeforeSeconds: purged, delaySeconds: purge.cut(ofWatermark: seconds) &- purged)
        }
    }

    /// The tokens that a replica has in full; none if it has not streamed.
    static func complete(_ tokens: TokenRanges, _ lacking: TokenRanges?) -> [ClosedRange<Token>] {
        guard let lacking else { return [] }
        return tokens.runs.flatMap { lacking.missing(in: $0) }
    }
}
