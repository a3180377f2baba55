/// The write rate limit while memtable memory is low, designed so that memory never runs out.
///
///     0 ────────── throttle ────────────── limit
///       unlimited      twice the flush rate, falling with the square of free memory
///
/// Memory is freed only when an entire memtable has been flushed. If writes ran at full speed until memory was
/// exhausted, all of them would stall for the rest of that flush. Instead, each waits a little. Free memory falls as
/// 1/t, so some remains even if a flush takes many times longer than earlier ones.
///
/// A pure value.
package struct MemtableBackpressure: Sendable {
    /// The memory usage at which the largest memtable is flushed.
    package let flushByteCount: Int
    /// Writes are unthrottled below `throttleByteCount` and rejected from `limitByteCount`.
    package let throttleByteCount: Int
    package let limitByteCount: Int
    /// The rate at which a running flush frees memory. The initial value is a guess.
    private var flushedBytesPerSecond: Double = 64e6

    private static let minimumBytesPerSecond: Double = 65_536

    /// - Parameter flushThreshold: the share of the limit at which a memtable is flushed.
    package init(limitByteCount limit: Int, flushThreshold: Double) {
        self.limitByteCount = limit
        self.flushByteCount = Int(Double(limit) * min(max(flushThreshold, 0.01), 1))
        self.throttleByteCount = flushByteCount + (limit - flushByteCount) / 3
    }

    package mutating func memtableWritten(byteCount: Int, nanoseconds: UInt64) {
        // The duration of a small flush is dominated by its syncs, so it does not predict that of a large one.
        guard byteCount >= min(1 << 20, flushByteCount / 4), nanoseconds > 0 else { return }
        flushedBytesPerSecond = (flushedBytesPerSecond + Double(byteCount) * 1e9 / Double(nanoseconds)) / 2
    }

    /// Returns the admitted rate in mutation bytes per second, or nil if it is unlimited.
    package func bytesPerSecond(usedByteCount used: Int) -> Double? {
        guard used >= throttleByteCount else { return nil }
        let free: Double = Double(max(0, limitByteCount - used)) / Double(max(1, limitByteCount - throttleByteCount))
        return max(MemtableBackpressure.minimumBytesPerSecond, 2 * flushedBytesPerSecond * free * free)
    }
}
