import Environment

/// Limits the spare requests that one shard sends because a response is late, so that they add no load when all replicas are.
///
/// Every request earns a fiftieth of a spare. A spare for a replica that is far behind it is free, because the next requests
/// no longer go to that replica. A pure value.
package struct SpareBudget: Sendable {
    /// The credit that one spare costs; a request earns 1.
    package static var fullCost: Int { 50 }

    /// What can be saved for a burst. The shards of a node divide it, so that a large node does not send a larger burst.
    private let limit: Int
    private var credit: Int

    package init(shardCount: Int) {
        limit = max(2, 8 / shardCount) * SpareBudget.fullCost
        credit = limit
    }

    /// Hot: once per read.
    package mutating func earn() {
        if credit < limit { credit &+= 1 }
    }

    /// Returns whether a spare may be sent now, and charges it if so.
    package mutating func admits(cost: Int = SpareBudget.fullCost, isForLaggard: Bool) -> Bool {
        if isForLaggard {
            reached(.spareForLaggard)
            return true
        }
        guard credit >= min(cost, limit) else {
            reached(.spareOverBudget)
            return false
        }
        credit -= cost
        return true
    }
}
