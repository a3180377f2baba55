import Glibc
import Synchronization

/// A file descriptor shared by several threads. It is closed only after `close` is called and the last use has ended,
/// so a late use never sees a number that was reused for another file.
final class Descriptor: Sendable {
    let number: Int32
    /// Bit 0: close requested; bit 1: closed; the remaining bits count active uses.
    private let state = Atomic<UInt64>(0)

    init(number: Int32) {
        self.number = number
    }

    deinit {
        if state.load(ordering: .relaxed) & 2 == 0 { Glibc.close(number) }
    }

    /// Starts a use, which must be ended with `endUse`. Returns false instead if `close` has been called.
    func beginUse() -> Bool {
        let before: UInt64 = state.wrappingAdd(4, ordering: .acquiring).oldValue
        if before & 1 == 0 { return true }
        endUse()
        return false
    }

    func endUse() {
        let after: UInt64 = state.wrappingSubtract(4, ordering: .acquiringAndReleasing).newValue
        if after == 1 { closeOnce() }
    }

    /// Closes the descriptor once all active uses have ended.
    func close() {
        let after: UInt64 = state.bitwiseOr(1, ordering: .acquiringAndReleasing).newValue
        if after == 1 { closeOnce() }
    }

    var isCloseRequested: Bool { state.load(ordering: .relaxed) & 1 != 0 }

    private func closeOnce() {
        let exchange = state.compareExchange(expected: 1, desired: 3, ordering: .acquiringAndReleasing)
        if exchange.exchanged { Glibc.close(number) }
    }
}
