/// The ranges that were handed to nodes which were down and had not streamed them.
///
/// A forced change, and the change of a dead node, do not wait for such a node. When it returns, it marks these ranges as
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
