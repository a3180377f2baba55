import Primitives

/// Finds the stream rate that client requests leave free, from the latency that they see. A pure value.
///
/// Latency reflects whatever is scarce: a CPU, a disk or the network, here or on the receiver. Its baseline is measured
/// at the least rate, in the first half second of every ten by the wall clock, so that all sources slow down together.
struct StreamPacer {
    static let interval: Duration = .milliseconds(250)
    /// With fewer requests in an interval, the node counts as idle.
    private static let leastRequestCount: UInt64 = 5
    /// After this many such intervals, earlier clients count as gone.
    private static let stallCount: Int = 8
    /// The p99 may be twice the baseline, and this much more.
    private static let slackNanoseconds: UInt64 = 500_000

    private let leastRate: Int
    private var rate: Int
    private var baseline: UInt64?
    /// For how many intervals the least rate has applied, including the current one.
    private var probeCount: Int = 1
    private var quietCount: Int = 0
    private var seen: LogHistogram

    /// The first interval must have the least rate.
    ///
    /// - Parameter latencies: of all requests since the node started, in nanoseconds.
    init(leastRate: Int, latencies: LogHistogram) {
        (self.leastRate, self.rate, self.seen) = (leastRate, 4 * leastRate, latencies)
    }

    /// Ends an interval, and returns the bytes per second for the next, or 0 for no limit.
    mutating func nextRate(latencies: LogHistogram, sentByteCount: Int, wallMilliseconds: Int64) -> Int {
        let sentRate: Int = sentByteCount * Int(.seconds(1) / StreamPacer.interval)
        guard let latency = p99(of: latencies) else {
            (probeCount, quietCount) = (0, quietCount + 1)
            // Clients that were active a moment ago may be stalled by the streams.
            return baseline == nil || quietCount > StreamPacer.stallCount ? 0 : leastRate
        }
        quietCount = 0
        if probeCount > 0 {
            baseline = probeCount == 1 ? latency : min(latency, baseline ?? latency)
        } else if let baseline, latency > 2 * baseline + StreamPacer.slackNanoseconds {
            rate = max(leastRate, rate / 4 * 3)
        } else if sentRate > rate / 2 {
            rate += rate / 4
        }
        probeCount = baseline == nil || wallMilliseconds % 10_000 < 500 ? probeCount + 1 : 0
        return probeCount > 0 ? leastRate : rate
    }

    private mutating func p99(of latencies: LogHistogram) -> UInt64? {
        defer { seen = latencies }
        var recent: LogHistogram = LogHistogram()
        for (bucket, count) in latencies.filledBuckets {
            let earlier: UInt64 = seen.count(inBuckets: bucket..<(bucket + 1))
            if count > earlier { recent.record(LogHistogram.lowerBound(of: bucket), times: count - earlier) }
        }
        return recent.count < StreamPacer.leastRequestCount ? nil : recent.percentile(0.99)
    }
}
