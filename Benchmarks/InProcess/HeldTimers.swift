import Environment
import Synchronization

/// Clocks whose long sleeps do not end while they are held.
///
/// A node's periodic work follows real time, which passes a hundred times faster than its requests under callgrind. In a step
/// with few requests, the share of that work for each request would depend on the speed of the machine.
final class HeldTimers: TimeSource {
    /// Requests themselves sleep only for shorter times.
    private static let shortestPeriod: Duration = .milliseconds(50)

    private let base: any TimeSource
    /// Nil unless the timers are held.
    private let sleepers: Mutex<[CheckedContinuation<Void, Never>]?> = Mutex(nil)

    init(_ base: any TimeSource) {
        self.base = base
    }

    var wallMicroseconds: Int64 { base.wallMicroseconds }
    var monotonicNanoseconds: UInt64 { base.monotonicNanoseconds }

    func sleep(for duration: Duration) async throws(CancellationError) {
        try await base.sleep(for: duration)
        guard duration >= HeldTimers.shortestPeriod else { return }
        await withCheckedContinuation { (sleeper: CheckedContinuation<Void, Never>) in
            if sleepers.withLock({ $0?.append(sleeper) }) == nil { sleeper.resume() }
        }
    }

    func hold() { sleepers.withLock { $0 = [] } }

    func release() {
        for sleeper in sleepers.withLock({ $0.take() }) ?? [] { sleeper.resume() }
    }
}
