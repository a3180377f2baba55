/// Generates strictly increasing write timestamps, even if the clock goes backward.
///
/// A client's writes then take effect in the order in which it issued them, even if servers execute them concurrently
/// or have skewed clocks.
public struct WriteTimestamps: Sendable {
    private var last: Int64 = 0

    /// Creates a generator whose first timestamp is the clock's time.
    public init() {}

    /// - Parameter wallMicroseconds: the current time in microseconds since 1970.
    public mutating func next(wallMicroseconds: Int64) -> Int64 {
        last = max(last &+ 1, wallMicroseconds)
        return last
    }
}
