package import Cluster
package import DataModel

/// Lets data cross into a datacenter once, although several of its nodes gain the same range.
///
///     old replicas ══ copy ══▶ importer ── copy ──▶ the other receivers, which then compare with the old replicas
///
/// Safety does not depend on the importer, because every receiver still covers its own sources.
extension ChangePlan {
    /// Returns the node from which a receiver copies a range that its datacenter does not have yet, or nil if there is none.
    ///
    /// It is the datacenter's first replica of the range. That is the same node for all keyspaces, and it waits for no other.
    func importer(of move: RangeMove, in group: Group, for receiver: NodeID) -> NodeID? {
        guard metadata.formats >= .jointQuorums, !group.isExpendable,
            case .networkTopology = topology.targetStrategy(of: change) ?? group.strategy,
            case let datacenter = topology.member(receiver)?.datacenter,
            !move.before.contains(where: { topology.member($0)?.datacenter == datacenter }),
            let first = move.after.first(where: { topology.member($0)?.datacenter == datacenter }),
            first != receiver, isAlive(first), !lost.contains(first)
        else { return nil }
        return first
    }

    /// Returns the ranges that a receiver should not fetch yet, because their importers do not have them.
    ///
    /// - Parameter held: the ranges that each receiver has fetched.
    package func awaitedImports(of receiver: NodeID, held: [NodeID: TokenRanges]) -> TokenRanges {
        var ranges: [NodeID: [RingRange]] = [:]
        for group in groups {
            for move in group.moves where move.gainers.contains(receiver) {
                if let node = importer(of: move, in: group, for: receiver) {
                    ranges[node, default: []].append(move.range)
                }
            }
        }
        return ranges.reduce(TokenRanges.none) { $0.union(TokenRanges($1.value).subtracting(held[$1.key] ?? .none)) }
            .subtracting(change.handedOver)
    }
}
