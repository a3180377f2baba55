import Cluster

/// The recent waits of a node, and which of them explain a slow request. Times are monotonic nanoseconds.
///
/// Under load, some sync and some response are always pending. A request needs only a few of them in sequence, so they
/// count only if a single one lasted a good part of the request. A read may need any number of disk reads, so all of
/// those count, but only for time that other nodes do not explain.
struct WaitHistory {
    enum Cause: Hashable {
        case diskReads
        case commitLog
        case node(_ address: String, WaitingOperation)

        fileprivate var activity: String {
            switch self {
            case .diskReads: "while this node was reading from disk"
            case .commitLog: "waiting for this node's commit log sync"
            case .node(let address, _): "waiting for node \(address)"
            }
        }

        /// Returns nil if the operations do not wait for this cause. A cause gets only the time that lower ranks leave.
        fileprivate func rank(for operations: [WaitingOperation]) -> Int? {
            switch self {
            case .node(_, let operation): operations.contains(operation) ? 0 : nil
            case .diskReads: operations.contains(.read) ? 1 : nil
            // A read waits for the commit log only if it has seen a write that is not durable yet.
            case .commitLog: operations.contains(.write) ? 0 : operations.contains(.read) ? 2 : nil
            }
        }
    }

    struct Breakdown {
        /// Longest first. They overlap if replicas were awaited together.
        var shares: [LoopStalls.Share] = []
        /// The time that at least one share covers.
        var coveredNanoseconds: UInt64 = 0
    }

    /// Waits of similar length, so that a stream of short ones neither extends nor evicts a long one.
    private struct Series: Hashable {
        let cause: Cause
        /// The power of two above the length of each wait; `.max` for disk reads, whose length does not matter.
        let boundNanoseconds: UInt64
    }

    private static let seriesLimit: Int = 512
    private static let intervalLimit: Int = 128
    /// Overlapping waits are merged. Oldest first.
    private var intervals: [Series: [Range<UInt64>]] = [:]

    mutating func note(_ cause: Cause, during wait: Range<UInt64>) {
        let bound: UInt64 = 1 << (UInt64.bitWidth - (wait.upperBound - wait.lowerBound).leadingZeroBitCount)
        let series: Series = Series(cause: cause, boundNanoseconds: cause == .diskReads ? .max : bound)
        var known: [Range<UInt64>] = intervals.removeValue(forKey: series) ?? []
        // Waits that are still in progress return with the next sample.
        if intervals.count >= WaitHistory.seriesLimit { intervals.removeAll() }
        var merged: Range<UInt64> = wait
        // Consecutive samples are a few microseconds apart.
        while let last = known.last, last.upperBound &+ 1_000_000 >= merged.lowerBound {
            merged = min(last.lowerBound, merged.lowerBound)..<max(last.upperBound, merged.upperBound)
            known.removeLast()
        }
        if known.count >= WaitHistory.intervalLimit { known.removeFirst() }
        known.append(merged)
        intervals[series] = known
    }

    /// Omits causes that cover less than an eighth of the request.
    func breakdown(of request: Range<UInt64>, _ operations: [WaitingOperation]) -> Breakdown {
        let minimum: UInt64 = max(1, (request.upperBound - request.lowerBound) / 8)
        var ranks: [[String: RangeSet<UInt64>]] = [[:], [:], [:]]
        for (series, waits) in intervals where series.boundNanoseconds / 2 >= minimum {
            guard let rank = series.cause.rank(for: operations) else { continue }
            for wait in waits where wait.overlaps(request) {
                ranks[rank][series.cause.activity, default: RangeSet()].insert(contentsOf: wait.clamped(to: request))
            }
        }
        var shares: [LoopStalls.Share] = []
        var covered: RangeSet<UInt64> = RangeSet()
        for causes in ranks {
            let explained: RangeSet<UInt64> = covered
            for (activity, waits) in causes {
                let nanoseconds: UInt64 = WaitHistory.length(waits.subtracting(explained))
                guard nanoseconds >= minimum else { continue }
                shares.append(LoopStalls.Share(name: activity, nanoseconds: nanoseconds))
                covered.formUnion(waits)
            }
        }
        shares.sort { ($1.nanoseconds, $0.name) < ($0.nanoseconds, $1.name) }
        return Breakdown(shares: shares, coveredNanoseconds: WaitHistory.length(covered))
    }

    private static func length(_ times: RangeSet<UInt64>) -> UInt64 {
        times.ranges.reduce(0) { $0 &+ ($1.upperBound - $1.lowerBound) }
    }
}
