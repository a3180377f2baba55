import DataModel

/// The ranges that were handed to nodes which were down and had not streamed them.
///
/// A forced change, and the change of a dead node, do not wait for such a node. A dead node whose change is aborted
/// gets ranges back in the same state. When it returns, it marks these ranges as
/// incomplete in its own storage and then removes its entries here.
package struct MissedRanges: Hashable, Sendable {
    package private(set) var entries: [RetainedRanges.Key: RangeSet] = [:]

    package init() {}

    package subscript(keyspace: String, node: NodeID) -> RangeSet {
        get { entries[RetainedRanges.Key(keyspace: keyspace, node: node)] ?? RangeSet() }
        set { entries[RetainedRanges.Key(keyspace: keyspace, node: node)] = newValue.isEmpty ? nil : newValue }
    }

    /// What one node has missed, by keyspace.
    package func of(_ node: NodeID) -> [String: RangeSet] {
        var found: [String: RangeSet] = [:]
        for (key, ranges) in entries where key.node == node { found[key.keyspace] = ranges }
        return found
    }

    mutating func forget(keyspace: String) { entries = entries.filter { $0.key.keyspace != keyspace } }

    mutating func forget(_ node: NodeID) { entries = entries.filter { $0.key.node != node } }
}

extension ClusterMetadata {
    /// Those of some keyspaces that users have made and that have tables.
    package func keyspacesWithData(among keyspaces: [String]) -> [String] {
        keyspaces.filter { !ClusterMetadata.ownKeyspaces.contains($0) && schema.keyspace($0)?.tables.isEmpty == false }
    }

    /// Records what the dead node of a change that is given up has missed: the ranges that were handed to its successors.
    ///
    /// - Parameter before: the metadata in which the change is under way.
    mutating func noteMissedByDeadNode(of change: RingChange, in before: ClusterMetadata) {
        guard let dead = change.dead else { return }
        let topology = Topology(before, local: .none)
        for (strategy, keyspaces) in before.keyspaces(movedBy: change) {
            let moves: [RangeMove] = topology.moves(of: change.id, strategy).filter {
                $0.before.contains(dead) && $0.before.count > 1
            }
            noteMissed(RangeSet(moves.map(\.range)).intersection(change.handedOver), by: dead, of: keyspaces)
        }
    }

    /// Records that a node lacks writes in ranges of some keyspaces.
    package mutating func noteMissed(_ ranges: RangeSet, by node: NodeID, of keyspaces: [String]) {
        guard formats >= .replicationChanges else { return }
        for keyspace in keyspacesWithData(among: keyspaces) {
            missed[keyspace, node] = missed[keyspace, node].union(ranges)
        }
    }
}
