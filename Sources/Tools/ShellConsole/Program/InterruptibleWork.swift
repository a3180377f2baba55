package import Environment
import Synchronization

/// Runs shell work that the user can cancel with Ctrl-C.
///
/// It runs on the last event loop, which has no connections if there are several, because commands may block on input.
package final class InterruptibleWork: Sendable {
    private struct State {
        var work: (any BackgroundWork)?
        var isInterrupted = false
    }

    /// Passes a value out of background work.
    private final class ValueHolder<Value: Sendable>: Sendable {
        let value = Mutex<Value?>(nil)
    }

    private let state = Mutex(State())

    /// Runs `body`, and cancels it on an interrupt.
    package func run<Value: Sendable>(
        on host: Host, _ body: @escaping @Sendable () async -> Value
    ) async -> (value: Value?, isInterrupted: Bool) {
        let holder = ValueHolder<Value>()
        let work: any BackgroundWork = host.background.run("shell", on: host.loops[host.loops.count - 1]) {
            let value: Value = await body()
            holder.value.withLock { $0 = value }
        }
        let wasInterrupted: Bool = state.withLock { state in
            state.work = work
            return state.isInterrupted
        }
        if wasInterrupted { work.cancel() }
        await work.wait()
        let isInterrupted: Bool = state.withLock { state in
            defer { state = State() }
            return state.isInterrupted
        }
        return (holder.value.withLock { $0 }, isInterrupted)
    }

    /// Returns and clears an interrupt that arrived while idle. Otherwise it would cancel the next work.
    package func takeInterrupt() -> Bool {
        state.withLock { exchange(&$0.isInterrupted, with: false) }
    }

    /// Cancels the running work. Returns false if it was already interrupted.
    package func interrupt() -> Bool {
        let (work, isFirst): ((any BackgroundWork)?, Bool) = state.withLock { state in
            defer { state.isInterrupted = true }
            return (state.work, !state.isInterrupted)
        }
        work?.cancel()
        return isFirst
    }
}
