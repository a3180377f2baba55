package import Environment
package import Logging
import Synchronization

/// Counts and logs event loop stalls, by the name of the work that blocked the shard.
package final class LoopStalls: Sendable {
    package struct Count: Sendable {
        package var count: UInt64 = 0
        package var nanoseconds: UInt64 = 0
    }

    /// Stalls of at least this length are noticeable to clients, and are logged.
    private static let logThresholdNanoseconds: UInt64 = 50_000_000

    /// The time that one kind of work took within an interval.
    package struct Share: Sendable {
        package let name: String
        package let nanoseconds: UInt64
    }

    private struct Stall {
        let name: String
        let shard: Int
        let start: UInt64
        let end: UInt64
    }

    /// Enough to cover the duration of the slowest requests.
    private static let keptCount = 256

    private struct State {
        var counts: [String: Count] = [:]
        var recent: [Stall] = []
        var limiter = LogLimiter()
    }

    private let state = Mutex(State())

    package init() {}

    package func watch(_ host: Host, _ log: Logger) {
        for loop in host.loops {
            let shard: Int = loop.index
            loop.watchStalls { [self] name, duration in
                note("\(name)", duration, shard: shard, at: host.time.monotonicNanoseconds, log)
            }
        }
    }

    package func note(_ name: String, _ duration: Duration, shard: Int, at now: UInt64, _ log: Logger) {
        let nanoseconds = UInt64(clamping: Int64(duration / .nanoseconds(1)))
        let suppressed: Int? = state.withLock { state in
            state.counts[name, default: Count()].count += 1
            state.counts[name, default: Count()].nanoseconds &+= nanoseconds
            state.recent.append(Stall(name: name, shard: shard, start: now &- nanoseconds, end: now))
            if state.recent.count > LoopStalls.keptCount { state.recent.removeFirst(LoopStalls.keptCount / 2) }
            return nanoseconds < LoopStalls.logThresholdNanoseconds ? nil : state.limiter.admits(now)
        }
        guard let suppressed else { return }
        log.warning(
            "Event loop stalled",
            metadata: [
                "work": "\(name)", "shard": "\(shard)", "milliseconds": "\(nanoseconds / 1_000_000)",
                "suppressed": "\(suppressed)",
            ])
    }

    /// Returns the work that stalled a shard within an interval, longest first.
    package func shares(shard: Int, from start: UInt64, to end: UInt64) -> [Share] {
        var sums: [String: UInt64] = [:]
        let recent: [Stall] = state.withLock { $0.recent }
        for stall in recent where stall.shard == shard && stall.end > start && stall.start < end {
            sums[stall.name, default: 0] &+= min(end, stall.end) &- max(start, stall.start)
        }
        return sums.map { Share(name: $0.key, nanoseconds: $0.value) }
            .sorted { ($1.nanoseconds, $0.name) < ($0.nanoseconds, $1.name) }
    }

    /// Sorted by name.
    package var counts: [(name: String, count: Count)] {
        state.withLock { state in state.counts.sorted { $0.key < $1.key }.map { ($0.key, $0.value) } }
    }
}
