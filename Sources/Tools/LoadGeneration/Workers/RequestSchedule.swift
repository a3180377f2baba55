/// The intended send times of one worker's requests, independent of earlier responses.
///
/// Latency measured from the intended time includes the wait of requests that a slow server delayed. Measuring from the
/// actual send time would omit exactly the slow periods (coordinated omission).
///
/// Hot: once for every request.
package struct RequestSchedule: Sendable {
    private let startNanoseconds: UInt64
    private let requestsPerSecond: Double
    /// The change of the rate per second; negative for a falling rate.
    private let growth: Double
    private var takenCount: UInt64 = 0

    /// - Parameters:
    ///   - startNanoseconds: when the first request is due.
    ///   - requestsPerSecond: the initial rate of this worker.
    ///   - last: for a ramp, the final rate and the time after which it is reached.
    package init(
        startNanoseconds: UInt64, requestsPerSecond: Double, last: (requestsPerSecond: Double, after: Duration)? = nil
    ) {
        self.startNanoseconds = startNanoseconds
        self.requestsPerSecond = max(1e-6, requestsPerSecond)
        self.growth = last.map { ($0.requestsPerSecond - requestsPerSecond) / max(1e-9, $0.after / .seconds(1)) } ?? 0
    }

    /// When the next request is due.
    package var nextNanoseconds: UInt64 {
        let count = Double(takenCount)
        if growth == 0 { return startNanoseconds &+ UInt64(min(9e18, count * 1e9 / requestsPerSecond)) }
        // By time t, r t + g t² / 2 requests are due. A rate that falls to zero may never reach `count`.
        let root: Double = requestsPerSecond * requestsPerSecond + 2 * growth * count
        guard root > 0 else { return .max }
        return startNanoseconds &+ UInt64(min(9e18, 2e9 * count / (requestsPerSecond + root.squareRoot())))
    }

    /// Takes the next request if it is due, and returns its intended time.
    package mutating func take(at now: UInt64) -> UInt64? {
        let due: UInt64 = nextNanoseconds
        guard due <= now else { return nil }
        takenCount &+= 1
        return due
    }

    /// Returns the number of requests that are due but not yet sent.
    package func backlog(at now: UInt64) -> Int {
        guard now >= startNanoseconds else { return 0 }
        let seconds: Double = Double(now &- startNanoseconds) / 1e9
        let due: Double = (seconds * (requestsPerSecond + growth * seconds / 2)).rounded(.down) + 1
        return max(0, Int(min(9e15, max(0, due))) - Int(clamping: takenCount))
    }
}
