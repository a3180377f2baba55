import Primitives

/// Detects work that blocks a loop for too long.
final class StallDetector: Sendable {
    /// The stall threshold. It exceeds both a time slice and the time for which a busy machine deschedules a thread.
    private static let limitNanoseconds: UInt64 = 10_000_000

    private let report = Hook<@Sendable (StaticString, Duration) -> Void>()

    func start(_ report: @escaping @Sendable (StaticString, Duration) -> Void) {
        self.report.set(report)
    }

    /// Hot: after each job.
    @inline(__always)
    func check(_ name: StaticString, _ nanoseconds: UInt64) {
        if nanoseconds >= StallDetector.limitNanoseconds { reportStall(name, nanoseconds) }
    }

    @inline(never)
    private func reportStall(_ name: StaticString, _ nanoseconds: UInt64) {
        report.function?(name, .nanoseconds(Int64(clamping: nanoseconds)))
    }
}
