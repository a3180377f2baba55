package import Cluster
package import DataModel

/// What a consistency level requires of one replica set: which replicas' responses count, and how many are needed.
///
/// Responses are bit masks, indexed by a replica's position in its set. There is one group of replicas, or one per
/// datacenter for EACH_QUORUM, and twice as many during a ring change.
/// A rule is created once per set and level, and shared by all requests.
public final class ConsistencyRequirement: Sendable {
    /// A set of replicas, of which `needed` must respond.
    public struct Group: Sendable, Hashable {
        public let members: UInt64
        public let needed: Int

        package init(members: UInt64, needed: Int) {
            self.members = members
            self.needed = needed
        }

        @inlinable
        public func isMet(by answered: UInt64) -> Bool { (answered & members).nonzeroBitCount >= needed }
    }

    public let first: Group
    public let others: [Group]

    /// The total number of responses required.
    public let needed: Int
    /// All replicas whose responses count.
    public let members: UInt64

    /// - Parameter needed: for overlapping groups, the fewest responses that can satisfy them all.
    package init(_ groups: [Group], needed: Int? = nil) {
        self.first = groups.first ?? Group(members: 0, needed: 0)
        self.others = Array(groups.dropFirst())
        self.needed = needed ?? groups.reduce(0) { $0 + $1.needed }
        self.members = groups.reduce(0) { $0 | $1.members }
    }

    /// Replicas beyond this count are not tracked individually; no consistency level needs that.
    package static let maximumReplicaCount = 64

    @inlinable
    public func isMet(by answered: UInt64) -> Bool {
        guard first.isMet(by: answered) else { return false }
        return others.isEmpty || areOtherGroupsMet(answered)
    }

    @usableFromInline
    func areOtherGroupsMet(_ answered: UInt64) -> Bool {
        others.allSatisfy { $0.isMet(by: answered) }
    }

    /// Returns the response count to report in errors. Each datacenter contributes at most as many as it needs.
    package func received(_ answered: UInt64) -> Int {
        if others.isEmpty { return (answered & first.members).nonzeroBitCount }
        let counted: Int = ([first] + others).reduce(0) { $0 + min($1.needed, (answered & $1.members).nonzeroBitCount) }
        // A response counts in each of its groups, and groups overlap while the replication changes.
        return min(counted, (answered & members).nonzeroBitCount, isMet(by: answered) ? needed : needed - 1)
    }

    /// Removes and returns the first spare replica of a group that the `expected` responses do not satisfy, or the
    /// first spare if they satisfy every group.
    package func takeSpare(from spare: inout [Int], expected: UInt64) -> Int? {
        let short: UInt64 = ([first] + others).reduce(0) { $1.isMet(by: expected) ? $0 : $0 | $1.members }
        guard let index = spare.firstIndex(where: { short == 0 || short & (1 << UInt64($0)) != 0 }) else { return nil }
        return spare.remove(at: index)
    }

    /// Returns the counts for an UNAVAILABLE error, or nil if enough replicas are alive. With several datacenters, the
    /// counts are those of the first one that falls short.
    package func shortage(alive: UInt64) -> (required: Int, alive: Int)? {
        if isMet(by: alive) { return nil }
        for group in [first] + others {
            let count: Int = (alive & group.members).nonzeroBitCount
            if count < group.needed { return (group.needed, count) }
        }
        return nil
    }
}

extension ConsistencyRequirement {
    /// Returns the rule for reads. Only natural replicas count, except in a range that has just been handed over. Its
    /// former owners may have served data that the new ones lack, so levels above ONE wait for both, as writes do.
    package static func reads(_ level: Consistency, of set: ReplicaSet, _ counts: ReplicaCounts)
        -> ConsistencyRequirement
    {
        let needsOneReplica: Bool = [.any, .one, .localOne, .nodeLocal].contains(level)
        return rule(level, set, counts, includingPending: set.isHandedOver && !needsOneReplica)
    }

    /// Returns the rule for writes. During a ring change the level has to be met by the old and by the new replicas. That
    /// includes ANY: without a hint, a write on a leaving replica alone would be lost.
    package static func writes(_ level: Consistency, of set: ReplicaSet, _ counts: ReplicaCounts)
        -> ConsistencyRequirement
    {
        rule(level, set, counts, includingPending: true)
    }

    private static func rule(
        _ level: Consistency, _ set: ReplicaSet, _ counts: ReplicaCounts, includingPending: Bool
    ) -> ConsistencyRequirement {
        if let transition = set.transition {
            return TransitionRule(set, counts, transition).rule(level, isJoint: includingPending)
        }
        let exchange = ExchangeRule(set, includingPending: includingPending && (level != .any || !set.natural.isEmpty))
        let parts: [ExchangeRule.Part]
        if level == .eachQuorum, counts.isDatacenterAware {
            parts = counts.datacenters.map { datacenter in
                exchange.part(
                    factor: datacenter.factor, required: { _ in datacenter.factor / 2 + 1 },
                    isMember: { set.datacenter(at: $0) == datacenter.name })
            }
        } else if level == .any, includingPending, set.natural.isEmpty {
            return ConsistencyRequirement([Group(members: ReplicaPlan.mask(set.count), needed: 1)])
        } else {
            let isLocal: Bool = level.isDatacenterLocal && counts.isDatacenterAware
            let factor: Int = isLocal ? counts.localFactor : counts.required(.all, nodeCount: set.natural.count)
            parts = [
                exchange.part(
                    factor: factor, required: { counts.required(level, nodeCount: $0) },
                    isMember: { !isLocal || set.isLocal[$0] })
            ]
        }
        return ConsistencyRequirement(parts.flatMap(\.groups), needed: parts.reduce(0) { $0 + $1.needed })
    }
}

extension ConsistencyRequirement {
    /// Whether any replicas that meet this quorum also meet another requirement.
    package func implies(_ other: ConsistencyRequirement) -> Bool {
        ([other.first] + other.others).allSatisfy { wanted in
            let within: [Group] = ([first] + others).filter { $0.members & ~wanted.members == 0 }
            // Disjoint groups add up, as do the survivors of a dead node in several datacenters.
            var (counted, total): (UInt64, Int) = (0, 0)
            for group in within where group.members & counted == 0 {
                (counted, total) = (counted | group.members, total + group.needed)
            }
            return total >= wanted.needed || within.contains { $0.needed >= wanted.needed }
        }
    }
}
