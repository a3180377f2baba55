/// Lets the main task wait for a signal. Raised from another thread, any number of times.
final class StopSignal: Sendable {
    enum Reason: Sendable {
        case stop
        /// Restart the node within this process.
        case restart
        /// A fatal error: the process must exit with a failure status.
        case failure
    }

    private let stream: AsyncStream<Reason>
    private let continuation: AsyncStream<Reason>.Continuation

    init() {
        (stream, continuation) = AsyncStream<Reason>.makeStream()
    }

    func raise(_ reason: Reason = .stop) {
        continuation.yield(reason)
    }

    func wait() async -> Reason {
        for await reason in stream { return reason }
        return .stop
    }
}
