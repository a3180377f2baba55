import Environment
import Synchronization

/// Compares the bytes that have passed the throttle of a task with those that the task expects.
final class TransferProgress: Sendable {
    private let throttle: ByteThrottle
    private let expectedByteCount: Mutex<Int> = Mutex(0)

    init(of throttle: ByteThrottle) {
        self.throttle = throttle
    }

    /// Retries can transfer more than was expected. The total then grows with them.
    var current: BackupProgress {
        var progress: BackupProgress = BackupProgress()
        progress.doneByteCount = throttle.acquiredByteCount
        progress.totalByteCount = max(progress.doneByteCount, expectedByteCount.withLock { $0 })
        return progress
    }

    func expect(_ byteCount: Int) {
        let done: Int = throttle.acquiredByteCount
        expectedByteCount.withLock { $0 = max($0, done) &+ byteCount }
    }
}
