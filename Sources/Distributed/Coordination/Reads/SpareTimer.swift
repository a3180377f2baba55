import Environment

/// Tries to send a spare request once a response is late, and again until `SpareBudget` or the replica's lag allows it.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
final class SpareTimer: @unchecked Sendable {
    private let loop: any Loop
    private var timer: (any LoopTimer)?
    /// Returns whether it is done.
    private var attempt: (() -> Bool)?

    /// The first delay of a wait that has no latency estimate of its own. A lag takes this long to show.
    static let defaultDelay: Duration = .milliseconds(50)
    private static let retryInterval: Duration = .milliseconds(25)

    init(after delay: Duration = SpareTimer.defaultDelay, on loop: any Loop, _ attempt: @escaping () -> Bool) {
        self.loop = loop
        self.attempt = attempt
        schedule(after: delay)
    }

    func cancel() {
        timer.take()?.cancel()
        attempt = nil
    }

    private func schedule(after delay: Duration) {
        timer = loop.schedule(after: delay) { [self] in
            if attempt?() == false { schedule(after: SpareTimer.retryInterval) }
        }
    }
}
