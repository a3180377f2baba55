package import Primitives
import Synchronization

/// The clock of a node's change feeds, in microseconds since 1970. It follows `DataClock.agreed` and is monotonic.
///
/// As a coordinator, the node *holds* the time of each change until all replicas have responded, and readers cannot
/// pass it. As a replica, it accepts no change at a time that a reader has *closed*. See docs/decisions/changes.md.
package final class ChangeClock: Sendable {
    private struct State {
        var last: Int64 = 0
        var closed: Int64 = 0
        var holdCounts: [Int64: Int] = [:]
        var horizons: [UUID: Int64] = [:]
    }

    private let state: Mutex<State> = Mutex(State())

    /// A change enters them before its hold ends.
    package let gaps: ChangeGaps = ChangeGaps()

    package init() {}

    /// Returns a time later than any issued or observed so far.
    ///
    /// - Parameter isHeld: whether to hold the time until `release`.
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
            invariant(state.holdCounts[time] != nil, "the time of a change is released by its holder")
            if let count = state.holdCounts.removeValue(forKey: time), count > 1 { state.holdCounts[time] = count - 1 }
        }
    }

    /// Advances the clock to at least `time`. This node has no change up to `settled` in flight, and will send none.
    package func advance(to time: Int64) -> (now: Int64, settled: Int64) {
        state.withLock { state in
            state.last = max(state.last, time)
            return (state.last, min(state.last, (state.holdCounts.keys.min() ?? .max) - 1))
        }
    }

    /// Returns whether a change may be stored at `time`. The caller must store it in the same loop iteration.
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

    /// For each change log, the latest time up to which this node may have deleted changes.
    package var horizons: [UUID: Int64] {
        get { state.withLock { $0.horizons } }
        set { state.withLock { $0.horizons = newValue } }
    }
}
