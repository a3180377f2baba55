import Cluster
import DataModel

/// Which rows of an earlier ownership the members delete before a ring change begins.
///
/// A request to clear ranges applies to all keyspaces, so it leaves out the unconfirmed ranges that a node does not regain.
/// A node that regains those tokens in another keyspace clears that keyspace just before it fetches.
struct ClearingPlan {
    /// The ranges of each gainer's request. Even an empty request deletes what the node has streamed away.
    private(set) var requests: [NodeID: TokenRanges] = [:]
    /// The gainers that may still hold stale rows after their request.
    private(set) var deferred: Set<NodeID> = []

    /// - Parameter metadata: the metadata in which the change is in progress.
    init(_ plan: ChangePlan, for members: [NodeID], in metadata: ClusterMetadata) {
        for node in members { add(node, plan, metadata) }
    }

    private mutating func add(_ node: NodeID, _ plan: ChangePlan, _ metadata: ClusterMetadata) {
        let skipsStreams: Bool = plan.change.isForced || plan.change.isWithoutData
        var gained: TokenRanges = .none
        var stale: TokenRanges = .none
        // Where no fetch follows, the request is the only chance to delete stale rows.
        var urgent: TokenRanges = .none
        for group in plan.groups where !group.isExpendable {
            let moves: [RangeMove] = group.moves.filter { $0.gainers.contains(node) }
            let ranges: TokenRanges = TokenRanges(moves.map(\.range))
            let unfetched: [RangeMove] = moves.filter { skipsStreams || plan.lost.isSuperset(of: $0.before) }
            let unconfirmed: TokenRanges = TokenRanges(
                group.keyspaces.flatMap { metadata.retained[$0, node].deletable.ranges })
            gained = gained.union(ranges)
            stale = stale.union(unconfirmed.intersection(ranges))
            urgent = urgent.union(unconfirmed.intersection(TokenRanges(unfetched.map(\.range))))
        }
        if gained.isEmpty { return }
        let request: TokenRanges = gained.subtracting(ClearingPlan.spared(by: node, in: metadata)).union(urgent)
        requests[node] = request
        if !stale.subtracting(request).isEmpty { deferred.insert(node) }
    }

    /// The tokens that a node retains as unconfirmed in any keyspace in which it neither owns nor gains them.
    private static func spared(by node: NodeID, in metadata: ClusterMetadata) -> TokenRanges {
        guard metadata.retained.entries.keys.contains(where: { $0.node == node }) else { return TokenRanges.none }
        return metadata.ranges(ownedBy: node).reduce(TokenRanges.none) { spared, owned in
            spared.union(metadata.retained[owned.key, node].deletable.subtracting(owned.value))
        }
    }
}
