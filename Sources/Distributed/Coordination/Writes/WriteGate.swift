import Environment

/// A `WriteWindow` with the clients' writes that wait for it.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
package final class WriteGate: @unchecked Sendable {
    package var window = WriteWindow()
    private let loop: any Loop
    private let time: any TimeSource
    /// Oldest first.
    private var waiters: ArraySlice<(deadline: UInt64, retry: () -> Void)> = []
    private var isRetrying = false

    init(_ loop: any Loop, _ time: any TimeSource) {
        (self.loop, self.time) = (loop, time)
    }

    /// Whether a client's write should call `wait` first.
    package var mustWait: Bool { window.isFull || !waiters.isEmpty && !isRetrying }

    /// Calls `retry` when it is the write's turn, or after its deadline.
    package func wait(until deadline: UInt64, _ retry: @escaping () -> Void) {
        loop.mustBeCurrent()
        if waiters.isEmpty { poll() }
        waiters.append((deadline, retry))
    }

    /// Suspends a task until it may start a write. Returns false at the deadline.
    package func wait(byteCount: Int, until deadline: UInt64) async -> Bool {
        guard mustWait else { return true }
        let turn = Awaited<Void>()
        wait(until: deadline) { [self] in
            // The space is held until the task runs. Otherwise all waiting tasks would find the window open.
            window.begin(byteCount: byteCount)
            turn.finish(())
        }
        await turn.wait()
        window.begin(byteCount: -byteCount)
        return time.monotonicNanoseconds < deadline
    }

    private func poll() {
        _ = loop.schedule(after: .milliseconds(1)) { [self] in
            let now: UInt64 = time.monotonicNanoseconds
            isRetrying = true
            while let first = waiters.first, !window.isFull || first.deadline <= now { waiters.removeFirst().retry() }
            isRetrying = false
            if waiters.isEmpty { waiters = [] } else { poll() }
        }
    }
}
