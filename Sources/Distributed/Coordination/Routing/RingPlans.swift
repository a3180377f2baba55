import Cluster
public import DataModel

/// One shard's plans for all ranges of a placement. Valid until the version of its view changes.
///
/// Hot: used once per request. A lookup touches no reference count that shards share.
public final class RingPlans {
    private let placement: Placement
    private let counts: ReplicaCounts
    private unowned let view: ClusterView
    /// The end tokens of the ranges; empty if all ranges have the same replicas.
    private let ends: [Token]
    private var plans: [ReplicaPlan?]

    init(_ placement: Placement, _ counts: ReplicaCounts, _ view: ClusterView) {
        self.placement = placement
        self.counts = counts
        self.view = view
        let first: ReplicaSet = placement.replicas(of: .minimum)
        self.ends = placement.ranges.allSatisfy { $0.replicas === first } ? [] : placement.ends
        self.plans = Array(repeating: nil, count: ends.count + 1)
    }

    public func plan(of token: Token) -> ReplicaPlan {
        let index: Int = index(of: token)
        return plans[index] ?? makePlan(index, token)
    }

    /// Whether the token's plan is known to read locally at a level. It spares the caller a reference to the plan.
    package func isKnownToReadLocally(_ token: Token, at level: Consistency) -> Bool {
        plans[index(of: token)]?.isKnownToReadLocally(at: level) ?? false
    }

    @inline(__always)
    private func index(of token: Token) -> Int {
        var (low, high): (Int, Int) = (0, ends.count)
        while low < high {
            let middle: Int = (low &+ high) >> 1
            if ends[middle] < token { low = middle &+ 1 } else { high = middle }
        }
        return low
    }

    @inline(never)
    private func makePlan(_ index: Int, _ token: Token) -> ReplicaPlan {
        let plan: ReplicaPlan = view.plan(for: placement.replicas(of: token), counts)
        plans[index] = plan
        return plan
    }
}
