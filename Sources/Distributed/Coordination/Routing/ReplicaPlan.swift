public import Cluster
public import DataModel
import Environment
import Storage

/// One shard's view of a replica set: this node's position in it, and what each consistency level requires.
///
/// The shard creates it once per set and caches it. Rules are created on first use. Confined to its loop.
public final class ReplicaPlan {
    public let set: ReplicaSet
    /// This node's index among the replicas; −1 if it is not a replica.
    public let localPosition: Int
    /// Bit masks of all replicas, and of the natural replicas, which serve reads.
    public let allPositions: UInt64
    public let readers: UInt64
    /// The positions in each remote datacenter with several replicas. One of them relays mutations to the others.
    package let remoteGroups: [UInt64]
    /// The epoch of the placement that the plan was made from.
    public let placement: UInt64
    let counts: ReplicaCounts
    private var readRules: [ConsistencyRequirement?]
    private var writeRules: [ConsistencyRequirement?]
    /// Caches the last result of `readGroup`.
    private var lastRead: (level: Consistency, group: ConsistencyRequirement.Group)?
    /// The links to the replicas, indexed by position and created on first use.
    private var links: [PeerLink?]
    private var localRackPositions: UInt64?
    /// Bit masks of the consistency levels that are known to need no other node.
    private var localReadLevels: UInt16 = 0
    private var localWriteLevels: UInt16 = 0
    /// The levels at which reads are known to need other nodes.
    private var remoteReadLevels: UInt16 = 0
    /// The levels at which local data plus digests from peers are known to suffice.
    private var digestReadLevels: UInt16 = 0
    /// The live and writable positions, cached for one version of `Liveness`.
    private var up: (version: UInt64, alive: UInt64, writable: UInt64) = (0, 0, 0)
    /// The last choice of `RowReads`, with the time of its loop iteration, its candidates and the responses that it needed.
    var choice: (nanoseconds: UInt64, candidates: UInt64, needed: Int, position: Int?) = (0, 0, 0, nil)

    package init(_ set: ReplicaSet, _ counts: ReplicaCounts, local: NodeID, placement: UInt64 = 0) {
        self.placement = placement
        self.set = set
        // The schema's counts are ahead of the placement while a change of replication streams.
        self.counts = set.keyspace == nil ? counts : ReplicaCounts(set.strategy, localDatacenter: set.local.datacenter)
        self.localPosition = set.position(of: local) ?? -1
        self.allPositions = ReplicaPlan.mask(set.count)
        self.readers = ReplicaPlan.mask(set.natural.count)
        self.remoteGroups = ReplicaPlan.remoteGroups(set)
        self.links = Array(repeating: nil, count: set.count)
        self.readRules = Array(repeating: nil, count: 16)
        self.writeRules = Array(repeating: nil, count: 16)
    }

    private static func remoteGroups(_ set: ReplicaSet) -> [UInt64] {
        var groups: [UInt64] = Array(repeating: 0, count: set.counts.count)
        for position in 0..<min(set.count, ConsistencyRequirement.maximumReplicaCount) where !set.isLocal[position] {
            groups[set.countIndexes[position]] |= 1 << UInt64(position)
        }
        return groups.filter { $0.nonzeroBitCount > 1 }
    }

    static func mask(_ count: Int) -> UInt64 {
        count >= 64 ? .max : (1 << UInt64(count)) &- 1
    }

    /// This node's position as a bit mask; 0 if it is not a natural replica.
    @inlinable public var localBit: UInt64 {
        localPosition < 0 ? 0 : (1 << UInt64(localPosition & 63)) & readers
    }

    /// The positions of the owners for which a predicate holds.
    package func positions(where isIncluded: (Int) -> Bool) -> UInt64 {
        (0..<min(set.natural.count, ConsistencyRequirement.maximumReplicaCount)).reduce(0) {
            isIncluded($1) ? $0 | 1 << $1 : $0
        }
    }

    /// Whether this node is the only replica, including pending ones.
    @inlinable public var isLocalOnly: Bool { self.set.count == 1 && localPosition == 0 }

    /// Whether this node is a natural replica and may serve reads.
    package var isLocalReader: Bool { localPosition >= 0 && localPosition < self.set.natural.count }

    /// Whether a local read alone meets a consistency level. Hot: once per request.
    public func canReadLocally(at level: Consistency) -> Bool {
        let bit: UInt16 = 1 &<< level.rawValue
        if localReadLevels & bit != 0 { return true }
        if remoteReadLevels & bit != 0 { return false }
        // A serial read may have to finish a proposal first, even with a single replica.
        guard !level.isSerial, localBit != 0, readRule(level).isMet(by: localBit) else {
            remoteReadLevels |= bit
            return false
        }
        localReadLevels |= bit
        return true
    }

    /// Whether `canReadLocally` has returned true for a level.
    @inline(__always)
    func isKnownToReadLocally(at level: Consistency) -> Bool { localReadLevels & 1 &<< level.rawValue != 0 }

    /// Whether a read at a level may use the local data and compare it with digests from peers. Hot: once per request.
    public func canCompareLocally(at level: Consistency) -> Bool {
        let bit: UInt16 = 1 &<< level.rawValue
        if digestReadLevels & bit != 0 { return true }
        guard !level.isSerial, case let rule = readRule(level), localBit & rule.members != 0, rule.others.isEmpty else {
            return false
        }
        digestReadLevels |= bit
        return true
    }

    /// Whether this node is not a replica, and a read at a level may fetch data from one replica and digests from the
    /// others. Hot: once per request.
    public func isFetched(at level: Consistency) -> Bool { localPosition < 0 && canFetch(at: level) }

    /// Whether a read at a level may fetch data from one peer and digests from others. Hot: once per request.
    package func canFetch(at level: Consistency) -> Bool {
        guard !level.isSerial, level != .nodeLocal, case let rule = readRule(level) else {
            return false
        }
        return rule.others.isEmpty && rule.needed > 0
    }

    /// Whether this node is the only replica, and that is enough for a write at a level. Hot: once per request.
    public func canWriteLocally(at level: Consistency) -> Bool {
        let bit: UInt16 = 1 &<< level.rawValue
        if localWriteLevels & bit != 0 { return true }
        guard isLocalOnly, writeRule(level).isMet(by: 1) else { return false }
        localWriteLevels |= bit
        return true
    }

    /// Returns what a consistency level requires of reads. Hot: once per request.
    public func readRule(_ level: Consistency) -> ConsistencyRequirement {
        if let known = readRules[Int(level.rawValue)] { return known }
        let requirement: ConsistencyRequirement = .reads(level, of: set, counts)
        readRules[Int(level.rawValue)] = requirement
        return requirement
    }

    /// Returns the group of a single-group read rule, without reference counting. Hot: once per request.
    public func readGroup(_ level: Consistency) -> ConsistencyRequirement.Group {
        if let lastRead, lastRead.level == level { return lastRead.group }
        let group: ConsistencyRequirement.Group = readRule(level).first
        lastRead = (level, group)
        return group
    }

    /// Returns what a consistency level requires of writes. Hot: once per request.
    public func writeRule(_ level: Consistency) -> ConsistencyRequirement {
        if let known = writeRules[Int(level.rawValue)] { return known }
        #if PLANTS
        let level: Consistency = InjectedBug.isEnabled(.acknowledgeEarly) ? .one : level
        #endif
        let requirement: ConsistencyRequirement = .writes(level, of: set, counts)
        writeRules[Int(level.rawValue)] = requirement
        return requirement
    }

    /// Returns the data-lane link to a replica. Hot: once per message.
    @inline(__always)
    package func link(at position: Int, of messages: @autoclosure () -> ShardMessages) -> PeerLink {
        links[position] ?? findLink(at: position, of: messages())
    }

    @inline(never)
    private func findLink(at position: Int, of messages: ShardMessages) -> PeerLink {
        let link: PeerLink = messages.link(to: set.node(at: position), lane: .data)
        links[position] = link
        return link
    }

    /// The positions of the replicas in this node's rack.
    func localRack(of messages: ShardMessages) -> UInt64 {
        if let localRackPositions { return localRackPositions }
        let found: UInt64 = positions { messages.isInLocalRack(self.set.node(at: $0)) }
        localRackPositions = found
        return found
    }

    /// Returns the positions of the replicas that are up and accept writes. Hot: once per write.
    public func writable(_ liveness: Liveness) -> UInt64 {
        if up.version != liveness.version { refreshLiveness(at: liveness) }
        return up.writable
    }

    /// Like `writable`, but a deletion goes to all replicas that are up, because one with a nearly full disk still takes it.
    @inline(__always)
    package func writable(_ liveness: Liveness, isDeletion: @autoclosure () -> Bool) -> UInt64 {
        let positions: UInt64 = writable(liveness)
        return positions == up.alive || !isDeletion() ? positions : up.alive
    }

    /// The positions of the replicas that are up. Hot: once per request.
    public func alive(_ liveness: Liveness) -> UInt64 {
        if up.version != liveness.version { refreshLiveness(at: liveness) }
        return up.alive
    }

    @inline(never)
    private func refreshLiveness(at liveness: Liveness) {
        up = (liveness.version, 0, 0)
        for position in 0..<min(set.count, ConsistencyRequirement.maximumReplicaCount) {
            let (bit, node): (UInt64, NodeID) = (1 << UInt64(position), set.node(at: position))
            if position == localPosition || liveness.isAlive(node) { up.alive |= bit }
            if position == localPosition || liveness.acceptsWrites(node) { up.writable |= bit }
        }
    }
}

/// Hot: once per request. These spare the caller from retaining `liveness`, whose reference count all shards share.
extension ClusterView {
    /// A plan for which ALL means the given nodes.
    package func plan(forAll nodes: [NodeID], strategy: ReplicationStrategy) -> ReplicaPlan {
        let set: ReplicaSet = ReplicaSet(
            natural: nodes, pending: [], datacenters: nodes.map { topology.member($0)?.datacenter ?? "" },
            localDatacenter: topology.localDatacenter, strategy: strategy)
        let counts: ReplicaCounts = ReplicaCounts(
            .simple(factor: nodes.count), localDatacenter: topology.localDatacenter)
        return ReplicaPlan(set, counts, local: local, placement: placementEpoch)
    }

    @inline(never)
    package func alive(of plan: ReplicaPlan) -> UInt64 { plan.alive(liveness) }

    /// The natural replicas that are up and have no lag.
    package func preferredReaders(of plan: ReplicaPlan) -> UInt64 {
        ranking(alive(of: plan) & plan.readers, of: plan).healthy
    }

    @inline(never)
    func writable(of plan: ReplicaPlan) -> UInt64 { plan.writable(liveness) }

    @inline(never)
    func writable(of plan: ReplicaPlan, for mutation: RawSpan) -> UInt64 {
        plan.writable(liveness, isDeletion: ShardStore.onlyDeletes(mutation))
    }
}
