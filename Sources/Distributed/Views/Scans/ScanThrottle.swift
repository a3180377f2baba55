import AntiEntropy
import Environment

/// Limits the throughput of several scans together. Confined to loop 0; `Sendable` is unchecked for that reason.
final class ScanThrottle: @unchecked Sendable {
    private let time: any TimeSource
    private var bucket: StreamThrottle = StreamThrottle(bytesPerSecond: 0)
    /// The bytes that have been charged but not yet waited for.
    private var debt: Int = 0

    init(_ time: any TimeSource) {
        self.time = time
    }

    func setRate(bytesPerSecond: Int) { bucket = StreamThrottle(bytesPerSecond: bytesPerSecond) }

    func charge(_ byteCount: Int) { debt += byteCount }

    /// Waits until what has been charged is within the rate; false if the deadline, on the monotonic clock, comes first.
    @discardableResult
    func wait(until deadline: Duration? = nil) async throws -> Bool {
        await Task.yield()
        while deadline.map({ .nanoseconds(time.monotonicNanoseconds) < $0 }) ?? true {
            if debt == 0 { return true }
            let part: Int = bucket.limit(debt)
            let pause: Duration? = bucket.pay(part, now: time.monotonicNanoseconds)
            if pause != nil { debt -= part }
            let isPaid: Bool = debt == 0
            if pause != .zero { try await time.sleep(for: pause ?? .seconds(1)) }
            if isPaid { return true }
        }
        return false
    }
}
