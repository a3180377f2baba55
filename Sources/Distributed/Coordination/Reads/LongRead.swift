import Environment

/// Accounts for a scan or a search in the `SpareBudget`. Their cost depends on the statement, so they earn and pay in time.
/// Otherwise many cheap reads would pay for a copy of each expensive one.
///
/// Confined to its loop.
final class LongRead {
    private let view: ClusterView
    private let time: any TimeSource
    private let startNanoseconds: UInt64
    /// How long the read had taken when its spare was charged, and what part of the read that spare repeats.
    private var spare: (waited: Int64, share: Double)?

    init(_ view: ClusterView, _ time: any TimeSource) {
        (self.view, self.time, startNanoseconds) = (view, time, time.monotonicNanoseconds)
    }

    var elapsedNanoseconds: Int64 { Int64(clamping: time.monotonicNanoseconds &- startNanoseconds) }

    /// Returns whether a spare may be sent now, and charges it if so.
    func admitsSpare(share: Double = 1, isForLaggard: Bool) -> Bool {
        if isForLaggard { return view.spares.admits(isForLaggard: true) }
        let waited: Int64 = elapsedNanoseconds
        guard view.spares.admits(nanoseconds: Int64(Double(waited) * share)) else { return false }
        spare = (waited, share)
        return true
    }

    /// - Parameter hasSpareAnswered: if not, the spare counts as long as the whole read.
    func end(hasSpareAnswered: Bool = false) {
        let elapsed: Int64 = elapsedNanoseconds
        let uncharged: Double? = spare.map { Double(elapsed - (hasSpareAnswered ? 2 : 1) * $0.waited) * $0.share }
        view.spares.earn(nanoseconds: elapsed, uncharged: Int64(uncharged ?? 0))
    }
}
