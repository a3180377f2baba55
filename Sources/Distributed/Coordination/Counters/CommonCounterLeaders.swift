import Cluster
import DataModel
import Environment

/// Orders the counter leaders for tables with change feeds, so that all coordinators choose the same one while it is
/// healthy. Two leaders would each publish a value without the other's concurrent update.
///
/// Confined to its loop.
struct CommonCounterLeaders {
    private let view: ClusterView
    private let time: any TimeSource
    /// The time until which each node is tried last, in monotonic nanoseconds.
    private var avoidedUntilNanoseconds: [NodeID: UInt64] = [:]

    private static let avoidanceNanoseconds: UInt64 = 30_000_000_000

    init(view: ClusterView, time: any TimeSource) {
        (self.view, self.time) = (view, time)
    }

    /// Returns the allowed positions in ring order, with unhealthy nodes last. Consistency levels that need no other
    /// datacenter prefer the local one.
    func order(_ plan: ReplicaPlan, _ allowed: UInt64, _ level: Consistency) -> [Int] {
        let spansDatacenters: Bool = level == .quorum || level == .eachQuorum || level == .all
        let now: UInt64 = time.monotonicNanoseconds
        let unusable: UInt64 = view.ranking(allowed, of: plan).unusable
        func rank(_ position: Int) -> (UInt64, Int, Int) {
            let node: NodeID = plan.set.node(at: position)
            let usableAtNanoseconds: UInt64 =
                unusable >> UInt64(position) & 1 != 0 ? UInt64.max : max(now, avoidedUntilNanoseconds[node] ?? 0)
            return (usableAtNanoseconds, spansDatacenters || plan.set.isLocal[position] ? 0 : 1, position)
        }
        return (0..<min(plan.set.natural.count, ConsistencyRequirement.maximumReplicaCount))
            .filter { allowed & 1 << UInt64($0) != 0 }
            .sorted { rank($0) < rank($1) }
    }

    /// A node that fails updates quickly is neither down nor slow.
    mutating func noteFailure(of node: NodeID) {
        let now: UInt64 = time.monotonicNanoseconds
        avoidedUntilNanoseconds = avoidedUntilNanoseconds.filter { $0.value > now }
        avoidedUntilNanoseconds[node] = now + CommonCounterLeaders.avoidanceNanoseconds
    }
}
