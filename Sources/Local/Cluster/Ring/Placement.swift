public import DataModel

/// The replicas of every token, for one replication strategy and one set of members.
///
/// Immutable, and created by `Topology`. A caller that holds one across a membership change sees the old placement.
public final class Placement: Sendable {
    /// The end tokens of the ranges, sorted. Range *i* starts at the end of range *i − 1*, and the first range wraps.
    public let ends: [Token]
    /// The replicas of each range.
    @usableFromInline let sets: [ReplicaSet]

    package let strategy: ReplicationStrategy

    init(strategy: ReplicationStrategy, ends: [Token], sets: [ReplicaSet]) {
        self.strategy = strategy
        self.ends = ends
        self.sets = sets
    }

    /// Returns the same placement with sets that belong to a keyspace.
    func copy(for keyspace: String) -> Placement {
        var copies: [ObjectIdentifier: ReplicaSet] = [:]
        for set in distinctSets { copies[ObjectIdentifier(set)] = ReplicaSet(set, keyspace: keyspace) }
        return Placement(strategy: strategy, ends: ends, sets: sets.compactMap { copies[ObjectIdentifier($0)] })
    }

    /// Returns the replicas of a token.
    ///
    /// Hot: once per request. A binary search without allocation.
    @inlinable
    public func replicas(of token: Token) -> ReplicaSet {
        let index: Int = firstEnd(from: token)
        return sets[index == ends.count ? 0 : index]
    }

    /// Returns the replicas of all ranges that overlap `tokens`.
    package func replicas(in tokens: ClosedRange<Token>) -> [ReplicaSet] {
        (firstEnd(from: tokens.lowerBound)...firstEnd(from: tokens.upperBound)).map { sets[$0 == ends.count ? 0 : $0] }
    }

    @inlinable @inline(__always)
    func firstEnd(from token: Token) -> Int {
        var low = 0
        var high: Int = ends.count
        while low < high {
            let middle: Int = (low &+ high) >> 1
            if ends[middle] < token { low = middle &+ 1 } else { high = middle }
        }
        return low
    }

    /// The ranges of the ring, sorted by end token. The first one wraps.
    public var ranges: [PlacedRange] {
        ends.indices.map { index in
            let start: Token = ends[index == 0 ? ends.count - 1 : index - 1]
            return PlacedRange(range: RingRange(after: start, through: ends[index]), replicas: sets[index])
        }
    }

    /// The ranges in scan order, from the smallest token to the largest. None wraps, and adjacent ranges with the same
    /// replicas are merged.
    public var scanRanges: [PlacedRange] {
        var scanned: [PlacedRange] = []
        func append(_ end: Token, _ set: ReplicaSet) {
            var start: Token = scanned.last?.range.end ?? .minimum
            if let last = scanned.last, last.replicas === set {
                start = last.range.start
                scanned.removeLast()
            }
            scanned.append(PlacedRange(range: RingRange(after: start, through: end), replicas: set))
        }
        for (end, set) in zip(ends, sets) where end != .minimum { append(end, set) }
        if scanned.last?.range.end != .maximum { append(.minimum, sets[0]) }
        return scanned
    }

    public var distinctSets: [ReplicaSet] {
        var seen: Set<ObjectIdentifier> = []
        return sets.filter { seen.insert(ObjectIdentifier($0)).inserted }
    }

    /// Returns the ranges of which a node is a natural replica or, with `isPending`, a pending replica.
    package func ranges(of node: NodeID, pending isPending: Bool = false) -> [RingRange] {
        ranges.filter { (isPending ? $0.replicas.pending : $0.replicas.natural).contains(node) }.map(\.range)
    }

    /// The fraction of the data that each node holds: the effective ownership in `nodetool status`.
    package var shares: [NodeID: Double] {
        var shares: [NodeID: Double] = [:]
        for placed in ranges {
            for node in placed.replicas.natural { shares[node, default: 0] += placed.range.share }
        }
        return shares
    }
}
