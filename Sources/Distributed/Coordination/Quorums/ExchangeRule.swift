import Cluster
import Environment

/// What a consistency level requires while a ring change exchanges some replicas of a range for others.
///
/// The level has to be met by the old and by the new replicas, so that readers of either see the write. A replica and its
/// successor are usually in the same rack, and the loss of that rack then costs each side only one replica.
struct ExchangeRule {
    typealias Group = ConsistencyRequirement.Group

    /// The requirement for one datacenter, or for all replicas together.
    struct Part {
        let groups: [Group]
        /// The fewest responses that can satisfy the groups.
        let needed: Int
    }

    private let set: ReplicaSet
    private let includesPending: Bool

    init(_ set: ReplicaSet, includingPending: Bool) {
        (self.set, self.includesPending) = (set, includingPending)
    }

    /// - Parameters:
    ///   - required: the responses that the level needs, given the number of nodes for a strategy without a factor.
    ///   - isMember: whether the replica at a position belongs to the part.
    func part(factor: Int, required: (Int) -> Int, isMember: (Int) -> Bool) -> Part {
        let members: UInt64 = mask(isMember)
        let natural: UInt64 = members & ReplicaPlan.mask(set.natural.count)
        let pending: UInt64 = includesPending ? members & ~natural : 0
        let own = Group(members: natural, needed: required(set.natural.count))
        if pending == 0 { return Part(groups: [own], needed: own.needed) }
        guard let staying else { return raised(own, by: pending, factor: factor) }
        let others: UInt64 = pending | natural & mask { staying.contains(set.node(at: $0)) }
        // If fewer replicas remain, their readers ask a larger part of them, so as many may miss the write as before.
        let tolerated: Int = max(0, natural.nonzeroBitCount - own.needed)
        let needed: Int = max(1, min(required(others.nonzeroBitCount), others.nonzeroBitCount - tolerated))
        let shared: Int = min(own.needed, needed, (others & natural).nonzeroBitCount)
        return Part(groups: [own, Group(members: others, needed: needed)], needed: own.needed + needed - shared)
    }

    private var staying: [NodeID]? {
        #if PLANTS
        if InjectedBug.isEnabled(.pendingRaisesQuorum) { return nil }
        #endif
        return set.staying
    }

    /// The rule before format 16: each pending replica raises the count by one, which covers any choice of new replicas.
    private func raised(_ own: Group, by pending: UInt64, factor: Int) -> Part {
        let needed: Int = own.needed + pending.nonzeroBitCount
        guard set.omitsDead, !set.isHandedOver, own.needed == own.members.nonzeroBitCount, own.needed * 2 > factor,
            needed <= factor
        else { return Part(groups: [Group(members: own.members | pending, needed: needed)], needed: needed) }
        // The survivors are a quorum before and after the change, so the dead node's successor may be down too.
        return Part(groups: [own, Group(members: pending, needed: 0)], needed: own.needed)
    }

    private func mask(_ isMember: (Int) -> Bool) -> UInt64 {
        (0..<min(set.count, ConsistencyRequirement.maximumReplicaCount)).reduce(0) {
            isMember($1) ? $0 | 1 << UInt64($1) : $0
        }
    }
}
