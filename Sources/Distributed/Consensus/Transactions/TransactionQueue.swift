import Coordination
import DataModel
import Environment
import Primitives
import Synchronization

/// Admits each of this node's transactions to all of its partitions atomically, oldest first.
///
/// A transaction that took its locks one by one would queue again for each, even behind younger ones. Instead, a waiter
/// that is the oldest in all of its partitions reserves them, and waits only for running transactions. Other waiters
/// reserve nothing, so waiting for one partition does not block their other partitions.
/// Transactions that only read a partition hold it together.
final class TransactionQueue: Sendable {
    /// `Sendable` is unchecked because it changes under the queue's mutex only.
    private final class Waiter: @unchecked Sendable {
        let tokens: [Token]
        let shared: Set<Token>
        let since: Int64
        var continuation: UnsafeContinuation<Bool, Never>?

        init(_ tokens: [Token], shared: Set<Token>, since: Int64) {
            (self.tokens, self.shared, self.since) = (tokens, shared, since)
        }
    }

    private struct State {
        /// The number of readers of each partition in use; zero for a writer.
        var held: [Token: Int] = [:]
        /// The oldest first; never empty.
        var waiting: [Token: [Waiter]] = [:]

        mutating func add(_ waiter: Waiter) {
            for token in waiter.tokens {
                let earlier: Int? = waiting[token]?.lastIndex { $0.since <= waiter.since }
                waiting[token, default: []].insert(waiter, at: earlier.map { $0 + 1 } ?? 0)
            }
        }

        mutating func remove(_ waiter: Waiter) -> UnsafeContinuation<Bool, Never>? {
            guard let continuation = waiter.continuation.take() else { return nil }
            for token in waiter.tokens {
                if let index = waiting[token]?.firstIndex(where: { $0 === waiter }) {
                    waiting[token]?.remove(at: index)
                }
                if waiting[token]?.isEmpty == true { waiting[token] = nil }
            }
            return continuation
        }

        /// For each of `tokens`, admits the oldest waiters that can run.
        mutating func admit(at tokens: [Token]) -> [UnsafeContinuation<Bool, Never>] {
            var admitted: [UnsafeContinuation<Bool, Never>] = []
            for token in tokens {
                while let first = waiting[token]?.first, isOpen(token, to: first),
                    let next = isOldest(first) && !first.shared.contains(token)
                        ? first : waiting[token]?.first(where: mayRun), mayRun(next),
                    let continuation = remove(next)
                {
                    take(next.tokens, shared: next.shared)
                    admitted.append(continuation)
                }
            }
            return admitted
        }

        mutating func take(_ tokens: [Token], shared: Set<Token>) {
            invariant(tokens.allSatisfy { isAvailable($0, shared: shared) }, "only readers share a partition")
            for token in tokens { held[token, default: 0] += shared.contains(token) ? 1 : 0 }
        }

        func isAvailable(_ token: Token, shared: Set<Token>) -> Bool {
            held[token].map { $0 > 0 && shared.contains(token) } ?? true
        }

        private func mayRun(_ waiter: Waiter) -> Bool { waiter.tokens.allSatisfy { isOpen($0, to: waiter) } }

        private func isOpen(_ token: Token, to waiter: Waiter) -> Bool {
            guard isAvailable(token, shared: waiter.shared), let first = waiting[token]?.first else { return false }
            return first === waiter || first.shared.contains(token) && waiter.shared.contains(token) || !isOldest(first)
        }

        private func isOldest(_ waiter: Waiter) -> Bool { waiter.tokens.allSatisfy { waiting[$0]?.first === waiter } }
    }

    private let state: Mutex<State> = Mutex(State())

    /// Acquires the partitions, waiting at most `limit`. Returns false on timeout; otherwise the caller must `leave`.
    ///
    /// - Parameters:
    ///   - tokens: must not contain duplicates.
    ///   - shared: those that are only read.
    func enter(_ tokens: [Token], shared: Set<Token> = [], since: Int64, within limit: Duration, on loop: any Loop)
        async -> Bool
    {
        if enterIfFree(tokens, shared: shared) { return true }
        let waiter: Waiter = Waiter(tokens, shared: shared, since: since)
        var timer: (any LoopTimer)?
        defer { timer?.cancel() }
        return await withUnsafeContinuation { continuation in
            change(at: tokens) { state in
                waiter.continuation = continuation
                state.add(waiter)
            }
            timer = loop.schedule(after: limit) { [self] in
                change(at: tokens) { $0.remove(waiter) }?.resume(returning: false)
            }
        }
    }

    func leave(_ tokens: [Token]) {
        change(at: tokens) { state in
            invariant(tokens.allSatisfy { state.held[$0] != nil }, "a transaction leaves partitions that it holds")
            for token in tokens { state.held[token] = state.held[token].flatMap { $0 > 1 ? $0 - 1 : nil } }
        }
    }

    private func enterIfFree(_ tokens: [Token], shared: Set<Token>) -> Bool {
        state.withLock { state in
            guard tokens.allSatisfy({ state.isAvailable($0, shared: shared) && state.waiting[$0] == nil }) else {
                return false
            }
            state.take(tokens, shared: shared)
            return true
        }
    }

    /// Changes the state for `tokens`, and admits the waiters that can then run.
    private func change<Value: Sendable>(at tokens: [Token], _ body: (inout State) -> Value) -> Value {
        let (value, admitted): (Value, [UnsafeContinuation<Bool, Never>]) = state.withLock { state in
            (body(&state), state.admit(at: tokens))
        }
        for continuation in admitted { continuation.resume(returning: true) }
        return value
    }
}
