package import AntiEntropy
package import Cluster
package import DataModel
package import Primitives

/// The ranges that a node fetches from peers, because it is about to own them or has lost their data.
package struct RangePull: Sendable, Hashable {
    /// Ranges of keyspaces with the same placement, and their sources.
    package struct Part: Sendable, Hashable {
        package var strategy: ReplicationStrategy
        /// All tables of these keyspaces are fetched.
        package var keyspaces: [String]
        package var ranges: TokenRanges
        /// The nodes whose rows are merged. At most the first is copied, and the others are compared.
        package var sources: [NodeID]
        /// See `StreamReceiver.Part.importer`.
        package var importer: NodeID?

        package init(
            strategy: ReplicationStrategy, keyspaces: [String], ranges: TokenRanges, sources: [NodeID],
            importer: NodeID? = nil
        ) {
            self.importer = importer
            self.strategy = strategy
            self.keyspaces = keyspaces
            self.ranges = ranges
            self.sources = sources
        }
    }

    /// The ID of the ring change or other operation that the pull belongs to.
    package var id: UUID
    /// The name shown to operators: "Bootstrap", "Unbootstrap", …
    package var title: String
    package var parts: [Part]
    /// Whether the rows of `system.paxos` in the ranges are fetched too.
    package var includesPaxos: Bool
    /// The keyspaces whose tombstones stay until the pull has ended, because a source may miss their deletions: it is a
    /// former replica, or becomes one before all tables are fetched.
    package var heldKeyspaces: [String] = []
    /// See `StreamReceiver.Pull.isResumable`.
    package var isResumable: Bool = false
    /// See `StreamReceiver.Pull.laterParts`.
    package var laterParts: [Part] = []

    package static let rebuildTitle: String = "Rebuild"

    package init(id: UUID, title: String, parts: [Part], includesPaxos: Bool = true) {
        self.id = id
        self.title = title
        self.parts = parts
        self.includesPaxos = includesPaxos
    }
}

/// Fetches ranges of tables for this node.
package protocol RangeReceiver: Sendable {
    /// Fetches all parts. It is safe to repeat a pull, in whole or in part.
    ///
    /// - Parameter held: called with the ranges of a part that are now durable on this node, for all its tables and
    ///   from all its sources. The whole part is reported before this returns.
    /// - Throws: if a part could not be fetched. Ranges that were already reported stay.
    func pull(
        _ pull: RangePull, held: @escaping @Sendable (_ part: Int, _ ranges: TokenRanges) async -> Void
    ) async throws

    /// The ranges of a keyspace in which this node lacks data that self-healing has yet to fetch.
    func incompleteRanges(of keyspace: String) -> TokenRanges

    /// The progress of a resumable pull.
    func volume(of pull: UUID) -> StreamVolume
}

/// The range states of a node's tables.
package protocol RangeStorage: Sendable {
    /// See `StorageEngine.assign`.
    ///
    /// - Parameter previousEpoch: the epoch of this process's last assignment, or 0.
    func assign(_ assignments: [UUID: RangeMap<RangeAssignment>], epoch: UInt64, previousEpoch: UInt64) async throws
    /// Lets the ranges that were handed over be deleted.
    ///
    /// - Parameter waits: whether to delete them before returning.
    func release(_ tables: [UUID], waits: Bool) async throws

    /// Keeps a safety snapshot of the retained ranges that their new replicas have not streamed from this node.
    func keepUnconfirmedRanges(of tables: [UUID]) async throws
}

/// The operations that a ring change needs from a node's coordinators and replicas.
package protocol PlacementControl: Sendable {
    /// Waits until the node routes by `epoch` or later, and none of its writes routed by an earlier placement is in
    /// flight. Returns false after `limit`.
    func settle(at epoch: UInt64, within limit: Duration) async -> Bool
    /// Waits until all writes that started earlier have finished, and this node has no hints for any of `nodes`.
    /// Returns false after `limit`.
    func arrive(at nodes: Set<NodeID>, within limit: Duration) async -> Bool
    /// Rejects requests routed by an older placement from now on.
    func seal(_ epoch: UInt64) async
}
