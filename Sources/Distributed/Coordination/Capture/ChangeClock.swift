package import Primitives
import Synchronization

/// The time of a node's change feeds, in microseconds since 1970. It follows `DataClock.agreed` and never goes back.
///
/// As a coordinator, the node *holds* the time of each change until all replicas have answered, and readers stay behind it.
/// As a replica, it accepts no change at a time that a reader has *closed*. See docs/decisions/changes.md.
package final class ChangeClock: Sendable {
    private struct State {
        var last: Int64 = 0
        var closed: Int64 = 0
        var holdCounts: [Int64: Int] = [:]
        var horizons: [UUID: Int64] = [:]
    }

    private let state: Mutex<State> = Mutex(State())

    package init() {}

    /// Returns a time after all that were given or seen.
    ///
    /// - Parameter isHeld: whether to hold it until `release`.
    package func next(atLeast wall: Int64, isHeld: Bool) -> Int64 {
        state.withLock { state in
            state.last = max(wall, state.last + 1)
            if isHeld { state.holdCounts[state.last, default: 0] += 1 }
            return state.last
        }
    }

    package func hold(_ time: Int64) { state.withLock { $0.holdCounts[time, default: 0] += 1 } }

    package func release(_ time: Int64) {
        state.withLock { state in
            if let count = state.holdCounts.removeValue(forKey: time), count > 1 { state.holdCounts[time] = count - 1 }
        }
    }

    /// Moves the clock to at least `time`. No change up to `settled` is on its way from this node, or will be.
    package func advance(to time: Int64) -> (now: Int64, settled: Int64) {
        state.withLock { state in
            state.last = max(state.last, time)
            return (state.last, min(state.last, (state.holdCounts.keys.min() ?? .max) - 1))
        }
    }

    /// Whether a change may be stored at a time. It has to be stored in the same turn of the loop.
    package func admits(_ time: Int64) -> Bool {
        state.withLock { state in
            state.last = max(state.last, time)
            return time > state.closed
        }
    }

    package func close(_ time: Int64) {
        state.withLock { state in (state.closed, state.last) = (max(state.closed, time), max(state.last, time)) }
    }

    package var closed: Int64 { state.withLock { $0.closed } }

    /// For each change log, the newest time of which this node may have deleted changes.
    package var horizons: [UUID: Int64] {
        get { state.withLock { $0.horizons } }
        set { state.withLock { $0.horizons = newValue } }
    }
}
