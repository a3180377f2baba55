import Synchronization

/// An auto-reset event: `wait` returns once it has been signaled since the previous wait. One waiter at a time.
package final class AsyncSignal: Sendable {
    private enum State {
        case idle
        case signaled
        case waiting(UnsafeContinuation<Void, Never>)
    }

    private let state = Mutex<State>(.idle)

    package init() {}

    /// Signals the event. Multiple signals before a wait are coalesced.
    package func signal() {
        let waiter: UnsafeContinuation<Void, Never>? = state.withLock { state in
            if case .waiting(let continuation) = state {
                state = .idle
                return continuation
            }
            state = .signaled
            return nil
        }
        waiter?.resume()
    }

    package func wait() async {
        await withUnsafeContinuation { (continuation: UnsafeContinuation<Void, Never>) in
            let wasSignaled: Bool = state.withLock { state in
                if case .signaled = state {
                    state = .idle
                    return true
                }
                state = .waiting(continuation)
                return false
            }
            if wasSignaled { continuation.resume() }
        }
    }
}
