import Synchronization

/// A callback that is set later and called from any thread.
///
/// A plain `Mutex` of a function does not work: each `withLock` makes the compiler wrap the stored function in two more
/// closures, until a call overflows the stack. Generic code does not see that it is a function and leaves it unchanged.
package final class Hook<Function: Sendable>: Sendable {
    private let stored = Mutex<Function?>(nil)

    package init() {}

    package var function: Function? { stored.withLock { $0 } }

    package func set(_ function: Function?) {
        stored.withLock { $0 = function }
    }

    /// Removes and returns the function, so that only the first caller gets it.
    package func take() -> Function? {
        stored.withLock { $0.take() }
    }
}
