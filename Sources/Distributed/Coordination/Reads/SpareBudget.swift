import Environment

/// Limits the spare requests that one shard sends because a response is late, so that they add no load when all replicas are.
///
/// Every request earns a fiftieth of a spare. A spare for a replica that is far behind it is free, because the next requests
/// no longer go to that replica. Scans and searches have an account of their own, in time (`LongRead`). A pure value.
package struct SpareBudget: Sendable {
    /// The credit that one spare costs; a request earns 1.
    package static var fullCost: Int { 50 }

    /// What can be saved for a burst. The shards of a node divide it, so that a large node does not send a larger burst.
    private let limit: Int
    private var credit: Int
    /// Negative until long reads have paid for their last spares.
    private var creditNanoseconds: Int64 = SpareBudget.limitNanoseconds

    private static var limitNanoseconds: Int64 { 100_000_000 }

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

    /// Like `admits(cost:isForLaggard:)`, for a spare that repeats about so much work.
    package mutating func admits(nanoseconds: Int64) -> Bool {
        guard creditNanoseconds > 0 || nanoseconds == 0 else {
            reached(.spareOverBudget)
            return false
        }
        creditNanoseconds -= nanoseconds
        return true
    }

    /// Records the end of a long read.
    ///
    /// - Parameter uncharged: what its spare has cost beyond the charge. Negative if that was too high.
    package mutating func earn(nanoseconds: Int64, uncharged: Int64 = 0) {
        creditNanoseconds = min(
            SpareBudget.limitNanoseconds, creditNanoseconds + nanoseconds / Int64(SpareBudget.fullCost) - uncharged)
    }
}
