import Synchronization

/// A request to stop a benchmark early and report what it has measured so far.
package final class BenchStop: Sendable {
    private let count = Mutex(0)
    private let timedOut: Mutex<Bool> = Mutex(false)

    package init() {}

    /// - Returns: true if a stop was already requested. A second request means that the user does not want to wait.
    package func request() -> Bool {
        count.withLock { count in
            count += 1
            return count > 1
        }
    }

    /// Ends the run because no request has succeeded for too long.
    func timeOut() { timedOut.withLock { $0 = true } }

    var hasTimedOut: Bool { timedOut.withLock { $0 } }
    package var isRequested: Bool { hasTimedOut || count.withLock { $0 > 0 } }
}
