package import DataModel
package import Environment

/// Lets one request at a time read a partition and write what follows from it; others wait, the oldest first.
///
/// Confined to one shard's loop. Plain writes take no lock: they depend on nothing that they read.
package final class PartitionLocks {
    /// A request that waits for its turn, or for the end of its patience.
    ///
    /// `Sendable` is unchecked because it is used on the loop of its locks only.
    private final class Turn: @unchecked Sendable {
        var since: Int64 = .max
        var continuation: UnsafeContinuation<Bool, Never>?
        var timer: (any LoopTimer)?

        func end(_ hasEntered: Bool) {
            timer?.cancel()
            timer = nil
            let waiting = continuation
            continuation = nil
            waiting?.resume(returning: hasEntered)
        }
    }

    private var waiting: [Token: [Turn]] = [:]

    package init() {}

    /// Waits for the partition, at most for `limit`; false when time was up first.
    ///
    /// - Parameter since: when the request began. A transaction then does not go to the back of each of its queues.
    package func enter(_ token: Token, since: Int64 = .max, within limit: Duration, on loop: any Loop) async -> Bool {
        if enterIfFree(token) { return true }
        let turn = Turn()
        turn.since = since
        return await withUnsafeContinuation { continuation in
            turn.continuation = continuation
            turn.timer = loop.schedule(after: limit) { turn.end(false) }
            let earlier: Int? = waiting[token]?.lastIndex { $0.since <= since }
            waiting[token]?.insert(turn, at: earlier.map { $0 + 1 } ?? 0)
        }
    }

    /// Takes the lock if nobody holds it.
    func enterIfFree(_ token: Token) -> Bool {
        guard waiting[token] == nil else { return false }
        waiting[token] = []
        return true
    }

    func isHeld(_ token: Token) -> Bool { waiting[token] != nil }

    /// Lets the next one in that is still waiting.
    package func leave(_ token: Token) {
        guard var queue = waiting.removeValue(forKey: token) else { return }
        while !queue.isEmpty {
            let next: Turn = queue.removeFirst()
            guard next.continuation != nil else { continue }
            waiting[token] = queue
            next.end(true)
            return
        }
    }
}
