import Environment
import Synchronization

/// A task's progress: the bytes that have passed its throttle, out of the expected total.
final class TransferProgress: Sendable {
    private let throttle: ByteThrottle
    private let expectedByteCount: Mutex<Int> = Mutex(0)

    private let hasAdvanced: Atomic<Bool> = Atomic(false)

    init(of throttle: ByteThrottle) {
        self.throttle = throttle
    }

    /// Retries can transfer more than was expected. The total then grows with them.
    var current: BackupProgress {
        var progress: BackupProgress = BackupProgress()
        progress.doneByteCount = throttle.acquiredByteCount
        progress.totalByteCount = max(progress.doneByteCount, expectedByteCount.withLock { $0 })
        progress.hasAdvanced = hasAdvanced.load(ordering: .relaxed)
        return progress
    }

    func expect(_ byteCount: Int) {
        let done: Int = throttle.acquiredByteCount
        expectedByteCount.withLock { $0 = max($0, done) &+ byteCount }
    }

    func noteAdvance() { hasAdvanced.store(true, ordering: .relaxed) }
}
