/// A shared/exclusive lock on a table's SSTables. Compactions share it.
///
/// A waiter for exclusive access blocks new compactions, and resumable compactions stop at their next opportunity
/// (`asksToYield`). While a holder keeps the waiter out anyway, the compactions that writes depend on may overtake it.
///
/// `Sendable` is unchecked because it is used only on the event loop of the shard that owns the table.
final class CompactionLock: @unchecked Sendable {
    private var sharerCount = 0
    /// Those of the sharers that have overtaken a waiter.
    private var overtakerCount: Int = 0
    private var isLockedExclusively = false
    private var waiting: [UnsafeContinuation<Void, Never>] = []
    /// Called when blocked compactions may start again.
    private let whenOpen: () -> Void

    init(whenOpen: @escaping () -> Void) {
        self.whenOpen = whenOpen
    }

    /// Whether a compaction may start.
    var isOpen: Bool { !isLockedExclusively && !isAwaited }

    /// Whether a task is waiting for exclusive access.
    var isAwaited: Bool { !waiting.isEmpty }

    /// Acquires shared access. Returns false if exclusive access is held or awaited.
    func tryLockShared() -> Bool {
        if !isOpen { return false }
        sharerCount += 1
        return true
    }

    /// Overtakers alone never admit another, so the waiter's turn comes.
    var mayBeOvertaken: Bool { isAwaited && sharerCount > overtakerCount }

    /// Whether a resumable compaction should stop. An overtaker continues while another holder keeps the waiter out.
    func asksToYield(overtaking: Bool) -> Bool { isAwaited && !(overtaking && mayBeOvertaken) }

    /// Acquires shared access ahead of a waiter. `unlockShared(overtaking: true)` must follow.
    func tryOvertake() -> Bool {
        if !mayBeOvertaken { return false }
        sharerCount += 1
        overtakerCount += 1
        return true
    }

    func unlockShared(overtaking: Bool = false) {
        if overtaking { overtakerCount -= 1 }
        sharerCount -= 1
        admitNext()
    }

    /// Waits for exclusive access. `unlockExclusive` or `downgradeToShared` must follow.
    func lockExclusive() async {
        if !isLockedExclusively, sharerCount == 0, !isAwaited {
            isLockedExclusively = true
            return
        }
        await withUnsafeContinuation { waiting.append($0) }
    }

    func unlockExclusive() {
        isLockedExclusively = false
        admitNext()
        if isOpen { whenOpen() }
    }

    /// Downgrades exclusive access to shared access. `unlockShared` must follow.
    func downgradeToShared() {
        isLockedExclusively = false
        sharerCount += 1
        whenOpen()
    }

    private func admitNext() {
        guard sharerCount == 0, !isLockedExclusively, isAwaited else { return }
        isLockedExclusively = true
        waiting.removeFirst().resume()
    }
}
