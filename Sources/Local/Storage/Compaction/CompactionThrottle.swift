package import Environment
import Synchronization

/// A rate limiter shared by all shards of a node, for example for compaction output (`compaction_throughput`).
///
/// Callers report the bytes they processed and sleep while the node is ahead of the rate. A single caller gets the full
/// rate.
package final class CompactionThrottle: Sendable {
    private struct State {
        var bytesPerSecond: Int
        /// The time at which the work reported so far would finish at the configured rate.
        var paidUntilNanoseconds: UInt64 = 0
    }

    private let state: Mutex<State>
    private let time: any TimeSource

    /// - Parameter bytesPerSecond: 0 for no limit.
    package init(bytesPerSecond: Int, time: any TimeSource) {
        self.state = Mutex(State(bytesPerSecond: max(0, bytesPerSecond)))
        self.time = time
    }

    package var bytesPerSecond: Int {
        get { state.withLock { $0.bytesPerSecond } }
        set { state.withLock { $0.bytesPerSecond = max(0, newValue) } }
    }

    /// Charges bytes to the limiter and returns when the rate allows more.
    package func spend(_ byteCount: Int) async throws(StorageError) {
        guard byteCount > 0 else { return }
        let now: UInt64 = time.monotonicNanoseconds
        let paidUntil: UInt64 = state.withLock { state in
            guard state.bytesPerSecond > 0 else { return now }
            let cost: Double = Double(byteCount) / Double(state.bytesPerSecond) * 1e9
            state.paidUntilNanoseconds = max(state.paidUntilNanoseconds, now) &+ UInt64(min(cost, 3.6e12))
            return state.paidUntilNanoseconds
        }
        // Skip very short sleeps. The debt accumulates until it is worth a timer.
        guard paidUntil > now &+ 5_000_000 else { return }
        do throws(CancellationError) {
            try await time.sleep(for: .nanoseconds(Int64(clamping: paidUntil - now)))
        } catch {
            throw .cancelled
        }
    }
}
