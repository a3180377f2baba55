/// Allows one log line per interval and counts the rest, so that clients cannot flood the log.
package struct LogLimiter {
    private let intervalNanoseconds: UInt64
    private var nextNanoseconds: UInt64 = 0
    private var suppressedCount = 0

    package init(intervalNanoseconds: UInt64 = 10_000_000_000) {
        self.intervalNanoseconds = intervalNanoseconds
    }

    /// Returns nil if the line must be suppressed, or else the number suppressed since the last line.
    package mutating func admits(_ nowNanoseconds: UInt64) -> Int? {
        guard nowNanoseconds >= nextNanoseconds else {
            suppressedCount += 1
            return nil
        }
        defer { suppressedCount = 0 }
        nextNanoseconds = nowNanoseconds &+ intervalNanoseconds
        return suppressedCount
    }
}
