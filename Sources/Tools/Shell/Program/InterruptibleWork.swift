import Environment
import Synchronization

/// What the shell does for a person until they press Ctrl-C.
///
/// It runs on the last loop, which has no connections when there are others, because commands may wait for input.
final class InterruptibleWork: Sendable {
    private struct State {
        var work: (any BackgroundWork)?
        var isInterrupted = false
    }

    /// Carries a value out of background work.
    private final class ValueHolder<Value: Sendable>: Sendable {
        let value = Mutex<Value?>(nil)
    }

    private let state = Mutex(State())

    /// Does `body`, which is cancelled when it is interrupted.
    func run<Value: Sendable>(
        on host: Host, _ body: @escaping @Sendable () async -> Value
    ) async -> (value: Value?, isInterrupted: Bool) {
        let holder = ValueHolder<Value>()
        let work: any BackgroundWork = host.background.run("shell", on: host.loops[host.loops.count - 1]) {
            let value: Value = await body()
            holder.value.withLock { $0 = value }
        }
        let isLate: Bool = state.withLock { state in
            state.work = work
            return state.isInterrupted
        }
        if isLate { work.cancel() }
        await work.wait()
        let isInterrupted: Bool = state.withLock { state in
            defer { state = State() }
            return state.isInterrupted
        }
        return (holder.value.withLock { $0 }, isInterrupted)
    }

    /// Whether Ctrl-C came while nothing ran. Unless it is taken, it cancels the next work.
    func takeInterrupt() -> Bool {
        state.withLock { exchange(&$0.isInterrupted, with: false) }
    }

    /// Cancels what runs; false when that was done before.
    func interrupt() -> Bool {
        let (work, isFirst): ((any BackgroundWork)?, Bool) = state.withLock { state in
            defer { state.isInterrupted = true }
            return (state.work, !state.isInterrupted)
        }
        work?.cancel()
        return isFirst
    }
}
