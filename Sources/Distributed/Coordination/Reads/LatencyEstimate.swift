/// Estimates latency percentiles from the last few hundred requests.
///
/// A pure value. Each shard has one per table.
package struct LatencyEstimate: Sendable {
    private static let sampleCount = 256
    /// The number of new samples after which the sorted copy is rebuilt.
    private static let resortInterval = 32

    private var samples: [UInt64] = []
    private var next = 0
    private var sorted: [UInt64] = []
    private var newCount = 0

    package init() {}

    /// - Parameter isBounded: whether it counts as at most twice the median plus 25 ms. A scan is no sample of its replica's
    ///   health, so one that has stalled must not raise the percentile until no later stall is noticed.
    package mutating func add(_ measured: UInt64, isBounded: Bool = false) {
        var nanoseconds: UInt64 = measured
        if isBounded { nanoseconds = min(measured, 2 &* (percentile(50) ?? 0) &+ 25_000_000) }
        if samples.count < LatencyEstimate.sampleCount {
            samples.append(nanoseconds)
        } else {
            samples[next] = nanoseconds
            next = (next + 1) % LatencyEstimate.sampleCount
        }
        newCount += 1
    }

    /// Returns a latency percentile in nanoseconds, or nil if there are too few samples.
    package mutating func percentile(_ percent: Double) -> UInt64? {
        if newCount >= LatencyEstimate.resortInterval {
            sorted = samples.sorted()
            newCount = 0
        }
        guard !sorted.isEmpty else { return nil }
        let index = Int((Double(sorted.count) * percent / 100).rounded(.down))
        return sorted[min(max(0, index), sorted.count - 1)]
    }
}
