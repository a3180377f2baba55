package import Environment
import Synchronization

/// The metadata epoch that this node has applied: its coordinators route by it, and its storage has its tables.
///
/// A node applies an epoch shortly after it learns it, or much later if storage cannot carry out the change. Safe to
/// use from any loop.
package final class AppliedEpoch: Sendable {
    private struct Waiter {
        let epoch: UInt64
        let continuation: UnsafeContinuation<Bool, Never>
    }

    private struct State {
        var epoch: UInt64 = 0
        /// A human-readable reason why the node has not applied a later epoch.
        var failure: String?
        var waiters: [UInt64: Waiter] = [:]
        var waitCount: UInt64 = 0
    }

    private let state = Mutex(State())

    package init() {}

    /// The node has applied this epoch or a later one.
    package var epoch: UInt64 { state.withLock(\.epoch) }

    /// Why the last attempt to apply an epoch failed, or nil if it succeeded.
    package var failure: String? { state.withLock(\.failure) }

    /// Returns why the node has not yet applied an epoch that it has learned, or nil if it has.
    package func pendingReason(to epoch: UInt64) -> String? {
        state.withLock { state in
            state.epoch >= epoch ? nil : state.failure ?? "the node is still starting"
        }
    }

    package func reached(_ epoch: UInt64) {
        let ready: [Waiter] = state.withLock { state in
            guard epoch > state.epoch else { return [] }
            state.epoch = epoch
            state.failure = nil
            let numbers: [UInt64] = state.waiters.filter { $0.value.epoch <= epoch }.keys.sorted()
            return numbers.compactMap { state.waiters.removeValue(forKey: $0) }
        }
        for waiter in ready { waiter.continuation.resume(returning: true) }
    }

    package func failed(_ failure: String) {
        state.withLock { $0.failure = failure }
    }

    /// Waits until the node has applied an epoch. Returns false if `limit` passes first. Must be called on `loop`.
    package func wait(for epoch: UInt64, within limit: Duration, on loop: any Loop) async -> Bool {
        let number: UInt64? = state.withLock { state in
            guard state.epoch < epoch else { return nil }
            state.waitCount += 1
            return state.waitCount
        }
        guard let number else { return true }
        var timer: (any LoopTimer)?
        let isReached: Bool = await withUnsafeContinuation { continuation in
            let isReached: Bool = state.withLock { state in
                guard state.epoch < epoch else { return true }
                state.waiters[number] = Waiter(epoch: epoch, continuation: continuation)
                return false
            }
            if isReached { return continuation.resume(returning: true) }
            // Schedule the timer only after registering, or it could fire without finding the waiter.
            timer = loop.schedule(after: limit) { [self] in timeOut(number) }
        }
        timer?.cancel()
        return isReached
    }

    private func timeOut(_ number: UInt64) {
        let ended: Waiter? = state.withLock { $0.waiters.removeValue(forKey: number) }
        ended?.continuation.resume(returning: false)
    }
}
