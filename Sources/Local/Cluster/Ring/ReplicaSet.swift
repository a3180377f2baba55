import DataModel
import Primitives

/// The replicas of a token range.
///
/// Ranges with the same nodes in the same order share one object, which makes it cheap to hold and to compare by
/// identity. A *position* indexes the natural replicas first, then the pending ones. Quorums use positions to track
/// which replicas have responded.
public final class ReplicaSet: Sendable {
    /// The replicas that own the range, in ring order. The first is the primary replica.
    public let natural: [NodeID]
    /// The future owners of the range during a ring change, or its former owners after the handover. They receive every
    /// write, and serve reads only if `isHandedOver`.
    public let pending: [NodeID]
    /// The natural replicas that a ring change does not exchange for the pending ones. A consistency level has to be met
    /// by the natural replicas, and by these together with the pending ones. If nil, each pending replica instead raises
    /// the number of responses by one, which is stricter.
    package let staying: [NodeID]?
    /// Whether the pending replicas are the former owners. Reads of more than one replica then wait for them too, so
    /// that a value that was read before stays visible even if its write was never acknowledged.
    public let isHandedOver: Bool
    /// The replica counts of each datacenter that has replicas, sorted by name.
    public let counts: [ReplicaCount]
    /// The replica counts of the local datacenter.
    public let local: ReplicaCount
    /// For each position, the index of its datacenter in `counts`.
    public let countIndexes: [Int]
    /// For each position, whether it is in the local datacenter.
    public let isLocal: [Bool]
    /// A hash that identifies the natural and the pending replicas. It is independent of their order, equal on all
    /// nodes, and never 0.
    package let fingerprint: UInt64
    /// The strategy that chose the replicas.
    package let strategy: ReplicationStrategy
    /// The keyspace that this placement is for, or nil if it was requested by strategy alone.
    package let keyspace: String?
    /// The keyspace's other replication while it changes: the new one before the handover, the old one after it.
    package let transition: Transition?

    /// Whether the set omits a dead node that will own the range again if its removal or replacement is aborted.
    package let omitsDead: Bool

    /// Whether the replicas are not changing.
    package var isSettled: Bool { pending.isEmpty && transition == nil && !omitsDead }

    /// The replicas of a range under a second replication. A consistency level has to be met under both.
    package struct Transition: Hashable, Sendable {
        package let strategy: ReplicationStrategy
        package let replicas: [NodeID]

        package init(strategy: ReplicationStrategy, replicas: [NodeID]) {
            self.strategy = strategy
            self.replicas = replicas
        }
    }

    /// - Parameter datacenters: the datacenter of each position.
    package init(
        natural: [NodeID], pending: [NodeID], datacenters: [String], localDatacenter: String,
        strategy: ReplicationStrategy = .everywhere, isHandedOver: Bool = false, keyspace: String? = nil,
        transition: Transition? = nil, omitsDead: Bool = false, staying: [NodeID]? = nil
    ) {
        require(staying?.allSatisfy(natural.contains) ?? true, "the staying replicas are natural ones")
        self.staying = staying
        self.omitsDead = omitsDead
        self.keyspace = keyspace
        self.transition = transition
        self.strategy = strategy
        self.natural = natural
        self.pending = pending
        self.isHandedOver = isHandedOver
        let names: [String] = Set(datacenters).sorted { $0.utf8.lexicographicallyPrecedes($1.utf8) }
        var counts: [ReplicaCount] = names.map { ReplicaCount(datacenter: $0, natural: 0, pending: 0) }
        var indexes: [Int] = []
        for (position, datacenter) in datacenters.enumerated() {
            guard let index = names.firstIndex(of: datacenter) else { continue }
            indexes.append(index)
            if position < natural.count { counts[index].natural += 1 } else { counts[index].pending += 1 }
        }
        self.counts = counts
        self.countIndexes = indexes
        self.isLocal = datacenters.map { $0 == localDatacenter }
        self.fingerprint = ReplicaSet.fingerprint([natural, pending, transition?.replicas, staying].compactMap(\.self))
        self.local =
            counts.first { $0.datacenter == localDatacenter }
            ?? ReplicaCount(datacenter: localDatacenter, natural: 0, pending: 0)
    }

    init(_ other: ReplicaSet, keyspace: String) {
        self.keyspace = keyspace
        (self.natural, self.pending, self.staying) = (other.natural, other.pending, other.staying)
        (self.counts, self.local, self.countIndexes) = (other.counts, other.local, other.countIndexes)
        (self.isHandedOver, self.isLocal, self.omitsDead) = (other.isHandedOver, other.isLocal, other.omitsDead)
        (self.fingerprint, self.strategy, self.transition) = (other.fingerprint, other.strategy, other.transition)
    }

    private static func fingerprint(_ groups: [[NodeID]]) -> UInt64 {
        var writer = ByteWriter(capacity: 128)
        for group in groups {
            writer.write(UInt32(clamping: group.count))
            for node in group.sorted() {
                writer.write(node.uuid.high)
                writer.write(node.uuid.low)
            }
        }
        return max(1, UInt64(bitPattern: Token(ofKey: writer.span).value))
    }

    @inlinable public var count: Int { natural.count &+ pending.count }

    @inlinable
    public func node(at position: Int) -> NodeID {
        position < natural.count ? natural[position] : pending[position &- natural.count]
    }

    /// Returns a node's position, or nil if it is not a replica. Hot: once per response, over a handful of nodes.
    @inlinable
    public func position(of node: NodeID) -> Int? {
        for index in natural.indices where natural[index] == node { return index }
        for index in pending.indices where pending[index] == node { return index &+ natural.count }
        return nil
    }

    @inlinable
    public func contains(_ node: NodeID) -> Bool { position(of: node) != nil }

    /// Whether a node owns the range and may serve reads.
    @inlinable
    public func containsNatural(_ node: NodeID) -> Bool {
        for index in natural.indices where natural[index] == node { return true }
        return false
    }

    public func count(in datacenter: String) -> ReplicaCount {
        for count in counts where count.datacenter == datacenter { return count }
        return ReplicaCount(datacenter: datacenter, natural: 0, pending: 0)
    }

    public func datacenter(at position: Int) -> String { counts[countIndexes[position]].datacenter }
}

/// The number of replicas of a range in one datacenter.
public struct ReplicaCount: Hashable, Sendable {
    public let datacenter: String
    public internal(set) var natural: Int
    public internal(set) var pending: Int

    package init(datacenter: String, natural: Int, pending: Int) {
        self.datacenter = datacenter
        self.natural = natural
        self.pending = pending
    }
}
