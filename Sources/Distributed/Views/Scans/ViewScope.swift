import Cluster
import DataModel
import Primitives

/// One of the two tables that a check compares.
enum ViewSide: Sendable {
    case base, view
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

    /// The nodes that a check reads from, ascending.
    func participants() throws(ViewFailure) -> [NodeID] {
        let sets: [ReplicaSet] = placement.distinctSets
        // A pending replica updates views with writes that no natural replica may have yet.
        guard sets.allSatisfy(\.isSettled) else { throw .ringChange }
        if sets.contains(where: { !$0.natural.isEmpty && $0.natural.allSatisfy(excluded.contains) }) {
            throw ViewFailure("all replicas of a token range are lost")
        }
        return Set(sets.flatMap(\.natural)).subtracting(excluded).sorted()
    }
}
