import Glibc
import Synchronization

/// Writes log lines on a thread of its own, so that a file on a hung disk or a full pipe does not stop the caller's loop.
///
/// The caller still waits for its line, so that nothing is lost in a crash. Once a line has taken too long, nobody waits until
/// the thread has caught up. Lines that exceed the queue are dropped and counted.
package final class LogThread: Sendable {
    private struct State {
        var queuedByteCount = 0
        var isBehind = false
        var droppedCount = 0
    }

    /// `Sendable` is unchecked because the semaphore synchronizes itself.
    private final class Completion: @unchecked Sendable {
        let semaphore: UnsafeMutablePointer<sem_t> = .allocate(capacity: 1)

        init() { sem_init(semaphore, 0, 0) }

        deinit {
            sem_destroy(semaphore)
            semaphore.deallocate()
        }

        /// Returns false after 200 ms.
        func wait() -> Bool {
            var limit = timespec()
            clock_gettime(CLOCK_REALTIME, &limit)
            let (seconds, rest): (Int, Int) = (limit.tv_nsec + 200_000_000).quotientAndRemainder(
                dividingBy: 1_000_000_000)
            (limit.tv_sec, limit.tv_nsec) = (limit.tv_sec + seconds, rest)
            return retrying { sem_timedwait(semaphore, &limit) } == 0
        }
    }

    private static let queueByteLimit = 4 << 20

    private let thread = BlockingThreadPool(limit: 1)
    private let output: @Sendable (String) -> Void
    private let state = Mutex(State())

    package init(_ output: @escaping @Sendable (String) -> Void) {
        self.output = output
    }

    package func write(_ line: String) {
        let waits: Bool? = state.withLock { state in
            guard state.queuedByteCount < LogThread.queueByteLimit else {
                state.droppedCount += 1
                return nil
            }
            state.queuedByteCount += line.utf8.count
            return !state.isBehind
        }
        guard let waits else { return }
        let completion = Completion()
        thread.submit { [self] in
            output(line)
            finish(line)
            withExtendedLifetime(completion) { _ = sem_post(completion.semaphore) }
        }
        if waits, !withExtendedLifetime(completion, completion.wait) {
            state.withLock { $0.isBehind = $0.queuedByteCount > 0 }
        }
    }

    private func finish(_ line: String) {
        let droppedCount: Int = state.withLock { state in
            state.queuedByteCount -= line.utf8.count
            guard state.queuedByteCount == 0 else { return 0 }
            state.isBehind = false
            return exchange(&state.droppedCount, with: 0)
        }
        if droppedCount > 0 {
            output("\(droppedCount) lines were dropped, because the log could not be written in time\n")
        }
    }
}
