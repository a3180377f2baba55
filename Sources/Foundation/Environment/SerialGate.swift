/// A FIFO mutex for `async` work.
///
/// Confined to one loop, so it needs no lock: nothing else runs on the loop between two suspension points.
///
/// `Sendable` is unchecked because every use is on the loop of the object that owns the gate.
package final class SerialGate: @unchecked Sendable {
    private var isLocked = false
    private var waiters: [UnsafeContinuation<Void, Never>] = []

    package init() {}

    /// Waits for all earlier callers. Must be followed by `leave`.
    package func enter() async {
        guard isLocked else {
            isLocked = true
            return
        }
        await withUnsafeContinuation { waiters.append($0) }
    }

    package func leave() {
        if waiters.isEmpty {
            isLocked = false
        } else {
            waiters.removeFirst().resume()
        }
    }
}
