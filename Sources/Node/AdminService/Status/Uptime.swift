import Environment

/// Measures the time since the start of node startup.
struct Uptime: Sendable {
    private let time: any TimeSource
    private let startedAtNanoseconds: UInt64

    init(_ time: any TimeSource) {
        self.time = time
        self.startedAtNanoseconds = time.monotonicNanoseconds
    }

    var nanoseconds: UInt64 { time.monotonicNanoseconds &- startedAtNanoseconds }
}
