import DataModel
package import Primitives

/// Replication changes. The schema shows the new replication immediately, but the previous one determines placement
/// until a ring change has streamed the keyspace's data.
///
///     ALTER KEYSPACE ─▶ queued ─▶ ring change ─▶ in effect, or queued again if the schema has changed meanwhile
extension ClusterMetadata {
    /// The replication that currently determines the placement of each keyspace.
    package var effectiveReplications: [String: [String: String]] {
        schema.keyspaces.mapValues { formerReplications[$0.name] ?? $0.replication }
    }

    /// Whether a change of a keyspace's replication is queued or in progress.
    package func isChangingReplication(of keyspace: String) -> Bool { formerReplications[keyspace] != nil }

    package func replicationChange(of keyspace: String) -> RingChange? {
        changes.first { $0.target?.keyspace == keyspace }
    }

    /// The replication changes that wait for their ring change to start, sorted by keyspace.
    package var queuedReplications: [KeyspaceReplication] {
        formerReplications.keys.sorted().compactMap { name in
            guard replicationChange(of: name) == nil, let keyspace = schema.keyspaces[name] else { return nil }
            return KeyspaceReplication(keyspace: name, options: keyspace.replication)
        }
    }

    /// Starts the ring change for a queued replication change.
    package func beginning(replication change: RingChange) throws(RingChangeRefused) -> ClusterMetadata {
        guard let target = change.target, queuedReplications.contains(target) else { throw .superseded }
        if let other = changes.first(where: { $0.kind != .replication }) { throw .busy(with: other) }
        if let other = changes.last, changes.count >= ClusterMetadata.maximumChangeCount { throw .busy(with: other) }
        var started: RingChange = change
        started.beganEpoch = epoch &+ 1
        started.stepEpoch = epoch &+ 1
        var after: ClusterMetadata = self
        after.set(started)
        return after
    }

    /// Puts the queued replication changes that need no streaming into effect.
    mutating func settleReplications() {
        for queued in queuedReplications where !needsStreaming(queued) {
            setEffectiveReplication(keyspace: queued.keyspace, by: queued.options)
        }
    }

    private func needsStreaming(_ queued: KeyspaceReplication) -> Bool {
        guard let former = formerReplications[queued.keyspace], former != queued.options,
            schema.keyspaces[queued.keyspace]?.tables.isEmpty == false
        else { return false }
        // The replicas may be the same now and differ once a node has joined.
        if changes.contains(where: { $0.kind != .replication }) { return true }
        let topology = Topology(self, local: .none)
        guard let old = try? ReplicationStrategy(former, datacenters: topology.datacenters),
            let new = try? ReplicationStrategy(queued.options, datacenters: topology.datacenters)
        else { return false }
        return !topology.moves(from: old, to: new).isEmpty
    }
}

extension RingChange {
    package init(id: UUID, to target: KeyspaceReplication, driver: NodeID) {
        self.init(id: id, kind: .replication, node: .none, tokens: [], driver: driver)
        self.target = target
    }

    /// A noun phrase that names the change in messages.
    package var nounPhrase: String { "\(kind.nounPhrase) \(target?.keyspace ?? node.description)" }
}
