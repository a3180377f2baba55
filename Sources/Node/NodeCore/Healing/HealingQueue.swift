import Storage
import Synchronization

/// Limits how many attempts to heal run at once. They go table by table, so that each serves reads as early as possible.
final class HealingQueue: Sendable {
    private struct State {
        /// Half of the streams that a source serves.
        var freeCount: Int = 8
        /// By table, in the order of arrival.
        var waiters: [(table: String, turns: [UnsafeContinuation<Void, Never>])] = []
    }

    private let state: Mutex<State> = Mutex(State())

    /// Waits for a turn. Must be followed by `leave`.
    func enter(for file: QuarantinedSSTable) async {
        await withUnsafeContinuation { (turn: UnsafeContinuation<Void, Never>) in
            state.withLock { state in
                if state.freeCount > 0 {
                    state.freeCount -= 1
                    turn.resume()
                } else if let index = state.waiters.firstIndex(where: { $0.table == file.name }) {
                    state.waiters[index].turns.append(turn)
                } else {
                    // Paxos state is small, and the transactions of all tables need it.
                    state.waiters.insert((file.name, [turn]), at: file.name == "system.paxos" ? 0 : state.waiters.count)
                }
            }
        }
    }

    func leave() {
        state.withLock { state in
            if state.waiters.isEmpty {
                state.freeCount += 1
                return
            }
            state.waiters[0].turns.removeFirst().resume()
            if state.waiters[0].turns.isEmpty { state.waiters.removeFirst() }
        }
    }
}
