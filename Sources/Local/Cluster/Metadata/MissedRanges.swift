package import DataModel

/// The ranges that were handed over to nodes that had not streamed them.
///
/// A forced change, and the change of a dead node, do not wait for nodes that are down. A change without data waits for
/// no node. A dead node whose change is aborted gets ranges back in the same state. The node marks these ranges as
/// incomplete in its own storage and then removes its entries here.
///
/// Missed ranges that are new to a node are also among its unconfirmed ones (`RetainedRanges`), because any data that
/// it has in them is from an earlier ownership.
package struct MissedRanges: Hashable, Sendable {
    package private(set) var entries: [RetainedRanges.Key: TokenRanges] = [:]

    package init() {}

    package subscript(keyspace: String, node: NodeID) -> TokenRanges {
        get { entries[RetainedRanges.Key(keyspace: keyspace, node: node)] ?? TokenRanges.none }
        set { entries[RetainedRanges.Key(keyspace: keyspace, node: node)] = newValue.isEmpty ? nil : newValue }
    }

    /// Returns the ranges that a node has missed, by keyspace.
    package func of(_ node: NodeID) -> [String: TokenRanges] {
        var found: [String: TokenRanges] = [:]
        for (key, ranges) in entries where key.node == node { found[key.keyspace] = ranges }
        return found
    }

    mutating func forget(keyspace: String) { entries = entries.filter { $0.key.keyspace != keyspace } }

    mutating func forget(_ node: NodeID) { entries = entries.filter { $0.key.node != node } }
}

extension ClusterMetadata {
    /// Returns those of `keyspaces` that are user keyspaces and have tables.
    package func keyspacesWithData(among keyspaces: [String]) -> [String] {
        keyspaces.filter {
            !ClusterMetadata.builtInKeyspaces.contains($0) && schema.keyspace($0)?.tables.isEmpty == false
        }
    }

    /// Records what the dead node of an aborted change has missed: the ranges that were handed over to its successors.
    ///
    /// - Parameter before: the metadata in which the change is in progress.
    mutating func noteMissedByDeadNode(of change: RingChange, in before: ClusterMetadata) {
        guard let dead = change.dead else { return }
        let topology = Topology(before, local: .none)
        for (strategy, keyspaces) in before.keyspaces(movedBy: change) {
            let moves: [RangeMove] = topology.moves(of: change.id, strategy).filter {
                $0.before.contains(dead) && $0.before.count > 1
            }
            noteMissed(TokenRanges(moves.map(\.range)).intersection(change.handedOver), by: dead, of: keyspaces)
        }
    }

    /// Records that a change hands ranges over without streaming them. A range is omitted if it keeps none of its
    /// replicas: all new ones would be incomplete, and `rebuild` brings them what the former ones have retained.
    ///
    /// - Parameter before: the metadata in which the change is in progress.
    package mutating func noteUnstreamed(_ ranges: TokenRanges, of change: RingChange, in before: ClusterMetadata) {
        let topology = Topology(before, local: .none)
        for (strategy, keyspaces) in before.keyspaces(movedBy: change) {
            var gains: [NodeID: [RingRange]] = [:]
            for move in topology.moves(of: change.id, strategy) {
                guard move.after.contains(where: { move.before.contains($0) && !before.lostNodes.contains($0) }) else {
                    continue
                }
                for node in move.gainers { gains[node, default: []].append(move.range) }
            }
            for (node, gained) in gains {
                noteGained(TokenRanges(gained).intersection(ranges), by: node, of: keyspaces)
            }
        }
    }

    /// Records that a node lacks writes in ranges of some keyspaces, of which it has been a replica all along.
    package mutating func noteMissed(_ ranges: TokenRanges, by node: NodeID, of keyspaces: [String]) {
        guard formats >= .replicationChanges else { return }
        for keyspace in keyspacesWithData(among: keyspaces) {
            var entry: RetainedRanges.Entry = retained[keyspace, node]
            entry.unconfirmed = entry.unconfirmed.subtracting(ranges.subtracting(missed[keyspace, node]))
            retained[keyspace, node] = entry
            missed[keyspace, node] = missed[keyspace, node].union(ranges)
        }
    }

    /// Records that a node has become a replica of ranges of some keyspaces without streaming them.
    package mutating func noteGained(_ ranges: TokenRanges, by node: NodeID, of keyspaces: [String]) {
        guard formats >= .replicationChanges else { return }
        for keyspace in keyspacesWithData(among: keyspaces) {
            var entry: RetainedRanges.Entry = retained[keyspace, node]
            // Rows that the node never streamed away may exist nowhere else.
            entry.unconfirmed = entry.unconfirmed.union(ranges).subtracting(entry.unstreamed.intersection(ranges))
            retained[keyspace, node] = entry
            missed[keyspace, node] = missed[keyspace, node].union(ranges)
        }
    }

    /// Returns the missed ranges of a keyspace that are new to a node.
    package func gainedRanges(of keyspace: String, by node: NodeID) -> TokenRanges {
        missed[keyspace, node].intersection(retained[keyspace, node].unconfirmed)
    }
}
