/// A shared/exclusive lock on a table's SSTables. Compactions share it.
///
/// A waiter for exclusive access blocks new compactions, and resumable compactions stop at their next opportunity
/// (`isAwaited`).
///
/// `Sendable` is unchecked because it is used only on the event loop of the shard that owns the table.
final class MergeGate: @unchecked Sendable {
    private var sharerCount = 0
    private var isTaken = false
    private var waiting: [UnsafeContinuation<Void, Never>] = []
    /// Called when blocked compactions may start again.
    private let whenOpen: () -> Void

    init(whenOpen: @escaping () -> Void) {
        self.whenOpen = whenOpen
    }

    /// Whether a compaction may start.
    var isOpen: Bool { !isTaken && !isAwaited }

    /// Whether a task is waiting for exclusive access.
    var isAwaited: Bool { !waiting.isEmpty }

    /// Acquires shared access. Returns false if exclusive access is held or awaited.
    func share() -> Bool {
        if !isOpen { return false }
        sharerCount += 1
        return true
    }

    func endSharing() {
        sharerCount -= 1
        admitNext()
    }

    /// Waits for exclusive access. `leave` or `beginSharing` must follow.
    func enter() async {
        if !isTaken, sharerCount == 0, !isAwaited {
            isTaken = true
            return
        }
        await withUnsafeContinuation { waiting.append($0) }
    }

    func leave() {
        isTaken = false
        admitNext()
        if isOpen { whenOpen() }
    }

    /// Downgrades exclusive access to shared access. `endSharing` must follow.
    func beginSharing() {
        isTaken = false
        sharerCount += 1
        if isOpen { whenOpen() }
    }

    private func admitNext() {
        guard sharerCount == 0, !isTaken, isAwaited else { return }
        isTaken = true
        waiting.removeFirst().resume()
    }
}
