package import Cluster
import Coordination

/// Decides which range this node verifies next, and when. A pure value.
///
/// The least recently verified range comes first. A range is due again after half the window, and due ranges are paced.
/// All ranges thus stay within the window even if some replicas are down for a while.
///
/// Preferred hours compress that cycle by their share of the day. Outside them, only ranges that would soon be overdue start.
package struct RepairSchedule: Sendable {
    /// A range that this node must keep verified.
    package struct Candidate: Sendable, Hashable {
        package var target: RepairTarget
        /// When the whole range was last verified, or `TokenTimeMap.never`.
        package var verifiedAtSeconds: Int64
        /// Whether all replicas are up.
        package var isPossible: Bool
        /// The earliest time for a retry after a recent failure.
        package var notBeforeSeconds: Int64
        /// When an attempt last ended without verifying the range.
        var failedAtSeconds: Int64?

        package init(
            target: RepairTarget, verifiedAtSeconds: Int64, isPossible: Bool = true, notBeforeSeconds: Int64 = .min
        ) {
            self.target = target
            self.verifiedAtSeconds = verifiedAtSeconds
            self.isPossible = isPossible
            self.notBeforeSeconds = notBeforeSeconds
        }
    }

    package let windowSeconds: Int64
    package let isPreferred: Bool
    /// The time in which all ranges are verified once.
    private let cycleSeconds: Int64

    package init(windowSeconds: Int64, hours: RepairPolicy.Hours? = nil, nowSeconds: Int64 = 0) {
        self.windowSeconds = max(2, windowSeconds)
        self.isPreferred = hours?.contains(seconds: nowSeconds) ?? true
        let preferred = Int64(Double(self.windowSeconds / 2) * (hours?.share ?? 1))
        self.cycleSeconds = max(1, isPreferred ? preferred : max(preferred / 2, windowSeconds / 24))
    }

    /// Returns the interval between two ranges, in seconds, at which all of them finish in one cycle.
    package func gapSeconds(candidateCount: Int) -> Double { Double(cycleSeconds) / Double(max(1, candidateCount)) }

    /// Returns the indexes of the next candidates, at most `count`.
    package func next(_ count: Int, of candidates: [Candidate], nowSeconds: Int64) -> [Int] {
        let ready: [Int] = candidates.indices.filter { index in
            let candidate: Candidate = candidates[index]
            return candidate.isPossible && candidate.notBeforeSeconds <= nowSeconds
                && age(candidate.verifiedAtSeconds, nowSeconds) ?? .max >= startAgeSeconds
        }
        return Array(ready.sorted { rank(of: candidates[$0]) < rank(of: candidates[$1]) }.prefix(count))
    }

    /// The pacing alone can delay a range by one cycle, and the sessions take time too.
    private var startAgeSeconds: Int64 { isPreferred ? cycleSeconds : windowSeconds - cycleSeconds * 3 / 2 }

    /// - Parameter createdAtSeconds: the time from which the age of a range that was never verified is counted.
    package func mayStart(_ verifiedAtSeconds: Int64, createdAtSeconds: Int64, _ nowSeconds: Int64) -> Bool {
        (age(verifiedAtSeconds, nowSeconds) ?? (isPreferred ? .max : nowSeconds - createdAtSeconds)) >= startAgeSeconds
    }

    /// The smallest rank goes first. A range that keeps failing stays the oldest, so it must not be ranked by age alone.
    /// It gets its next turn within a quarter of the window.
    func rank(of candidate: Candidate) -> Int64 {
        max(candidate.verifiedAtSeconds, candidate.failedAtSeconds.map { $0 - windowSeconds / 4 } ?? .min)
    }

    package func isDue(_ verifiedAtSeconds: Int64, _ nowSeconds: Int64) -> Bool {
        age(verifiedAtSeconds, nowSeconds).map { $0 >= windowSeconds / 2 } ?? true
    }

    /// Whether a range was not verified within the window.
    ///
    /// - Parameter createdAtSeconds: the time from which the age of a range that was never verified is counted.
    package func isOverdue(_ verifiedAtSeconds: Int64, createdAtSeconds: Int64, _ nowSeconds: Int64) -> Bool {
        (age(verifiedAtSeconds, nowSeconds) ?? nowSeconds - createdAtSeconds) > windowSeconds
    }

    /// Returns the seconds since a range was verified, or nil if it never was.
    package func age(_ verifiedAtSeconds: Int64, _ nowSeconds: Int64) -> Int64? {
        verifiedAtSeconds == TokenTimeMap.never ? nil : max(0, nowSeconds - verifiedAtSeconds)
    }
}

/// The repair status of one range of one table.
package struct RangeStatus: Sendable, Hashable {
    package enum State: String, Sendable {
        case current
        /// The range is waiting to be verified again.
        case due
        /// The range was not verified within the window.
        case overdue
        /// A replica has missed writes in the range.
        case missed
        case running
    }

    package var keyspace: String
    package var table: String
    package var range: RingRange
    /// Nil if the range was never verified.
    package var verifiedAtSeconds: Int64?
    /// All replicas have the tombstones from before this second. Nil if the range has no watermark.
    package var watermarkSeconds: Int64?
    package var isMissed: Bool
    /// Also true for an overdue range whose state is `missed` or `running`.
    package var isOverdue: Bool
    package var state: State
    /// The replicas that are down and block the verification.
    package var waitsFor: [NodeID]
}
