package import DataModel

/// What is left to do after a range changed replicas without a stream between them. An ordinary handover leaves `none`.
package struct Handover: Hashable, Sendable {
    /// What shows that the replicas have this node's rows. With `missing`, they fetch them and purge no tombstones until then.
    package var proof: ReplicaState.Proof = .handover
    /// The node's rows from before this epoch belong to an earlier ownership. It is 0 if recorded before format 15.
    package var staleBefore: UInt64?
    /// Whether the node lacks writes that were acknowledged without it.
    package var lacksWrites: Bool = false

    package static let none: Handover = Handover()

    /// Whether the node has yet to confirm that its range states reflect this entry.
    package var isUnconfirmed: Bool { staleBefore != nil || lacksWrites }

    /// The node becomes a replica without the range's data.
    package mutating func gain(at epoch: UInt64, hasSource: Bool) {
        // Rows that it never streamed away may exist nowhere else, and all later tombstones were kept for them.
        if proof != .missing { (proof, staleBefore) = (.handover, epoch) }
        lacksWrites = lacksWrites || hasSource
    }

    /// The node stops being a replica.
    package mutating func lose(with evidence: ReplicaState.Proof) {
        // Before format 15, a range cannot be both retained and stale, and stale rows must not be fetched.
        if proof != .missing { proof = staleBefore == 0 && evidence == .missing ? .quorum : evidence }
    }
}

/// The handovers of all keyspaces and nodes.
package struct Handovers: Hashable, Sendable {
    package struct Key: Hashable, Sendable {
        package let keyspace: String
        package let node: NodeID
    }

    package private(set) var entries: [Key: RangeMap<Handover>] = [:]

    package subscript(keyspace: String, node: NodeID) -> RangeMap<Handover> {
        get { entries[Key(keyspace: keyspace, node: node)] ?? RangeMap(Handover.none) }
        set { entries[Key(keyspace: keyspace, node: node)] = newValue == RangeMap(Handover.none) ? nil : newValue }
    }

    /// Returns, sorted, the nodes with rows of a keyspace that its replicas may lack.
    package func holders(of keyspace: String) -> [(node: NodeID, tokens: TokenRanges)] {
        entries.keys.filter { $0.keyspace == keyspace }.map(\.node).sorted()
            .map { ($0, unstreamed(of: keyspace, at: $0)) }.filter { !$0.1.isEmpty }
    }

    /// Returns the ranges in which the replicas may lack rows of one node or, with nil, of any.
    package func unstreamed(of keyspace: String, at node: NodeID? = nil) -> TokenRanges {
        guard let node else { return TokenRanges(holders(of: keyspace).flatMap(\.tokens.runs)) }
        return self[keyspace, node].tokens { $0.proof == .missing }
    }

    package func hasUnconfirmed(by node: NodeID) -> Bool {
        entries.contains { $0.key.node == node && $0.value.runs.contains(where: \.value.isUnconfirmed) }
    }

    mutating func forget(keyspace: String) { entries = entries.filter { $0.key.keyspace != keyspace } }

    mutating func forget(_ node: NodeID) { entries = entries.filter { $0.key.node != node } }
}
