import Environment

/// The timers that close a session whose handshake takes too long, or that is idle.
struct SessionTimers {
    let hasIdleTimeout: Bool
    var handshake: (any LoopTimer)?
    var idle: (any LoopTimer)?
    /// The monotonic time of the last traffic; maintained only if there is an idle timeout.
    private var lastActiveNanoseconds: UInt64 = 0

    init(_ limits: SessionLimits) {
        self.hasIdleTimeout = limits.idleTimeout > .zero
    }

    mutating func noteActivity(at nanoseconds: UInt64) { lastActiveNanoseconds = nanoseconds }

    func idleDuration(at nanoseconds: UInt64) -> Duration {
        .nanoseconds(Int64(clamping: nanoseconds &- lastActiveNanoseconds))
    }

    mutating func handshakeCompleted() { handshake.take()?.cancel() }

    mutating func cancel() {
        handshake.take()?.cancel()
        idle.take()?.cancel()
    }
}
