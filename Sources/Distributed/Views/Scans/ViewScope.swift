import Cluster
import Coordination
import DataModel
import Primitives

/// One of the two tables that a check compares.
enum ViewSide: Sendable {
    case base, view

    var other: ViewSide { self == .base ? .view : .base }
}

/// A view and its replicas under one placement.
struct ViewScope: Sendable {
    let projection: ViewProjection
    let placement: Placement
    let epoch: UInt64
    /// Nodes that an operator has declared lost.
    let excluded: [NodeID]

    func table(_ side: ViewSide) -> UUID { side == .base ? projection.base.id : projection.view.id }

    func replicas(of token: Token) -> [NodeID] {
        let natural: [NodeID] = placement.replicas(of: token).natural
        return excluded.isEmpty ? natural : natural.filter { !excluded.contains($0) }
    }

    func tokens(of node: NodeID) -> TokenRanges {
        let ranges: TokenRanges = TokenRanges(placement.ranges(of: node))
        // A view's partition key can be empty, and then has the minimum token, which ring ranges exclude.
        guard placement.replicas(of: .minimum).containsNatural(node) else { return ranges }
        return ranges.union(TokenRanges([Token.minimum...Token.minimum]))
    }

    /// The nodes that a check of the whole view reads from, ascending.
    func participants() throws(ViewFailure) -> [NodeID] {
        let sets: [ReplicaSet] = placement.distinctSets
        guard sets.allSatisfy(\.isSettled) else { throw .ringChange }
        if sets.contains(where: { !$0.natural.isEmpty && $0.natural.allSatisfy(excluded.contains) }) {
            throw .lostRange
        }
        return Set(sets.flatMap(\.natural)).subtracting(excluded).sorted()
    }

    /// Splits tokens into ranges that have the same replicas.
    func parts(of tokens: TokenRanges) -> [ClosedRange<Token>] {
        let ring: [ClosedRange<Token>] = placement.scanRanges.flatMap { TokenRanges([$0.range]).runs }
        return (TokenRanges(ring).missing(in: .minimum ... .maximum) + ring).flatMap { tokens.clamped(to: $0).runs }
    }

    /// A plan for which ALL means the replicas that exist and are not lost, whatever the replication factor.
    func plan(_ token: Token, on shard: ShardCoordination) throws(ViewFailure) -> ReplicaPlan {
        guard shard.view.placementEpoch == epoch, placement.replicas(of: token).isSettled else { throw .ringChange }
        return shard.view.plan(forAll: replicas(of: token), strategy: placement.strategy)
    }
}
