import AntiEntropy
import Environment
import Synchronization

/// Counts and throttles the bytes of one task.
final class TransferMeter: Sendable {
    private let time: any TimeSource
    private let throttle: Mutex<StreamThrottle>
    private let counts: Mutex<BackupProgress> = Mutex(BackupProgress())

    init(bytesPerSecond: Int, time: any TimeSource) {
        self.time = time
        self.throttle = Mutex(StreamThrottle(bytesPerSecond: bytesPerSecond))
    }

    var progress: BackupProgress { counts.withLock { $0 } }

    func expect(_ byteCount: Int) { counts.withLock { $0.totalByteCount &+= byteCount } }

    /// Counts bytes as done, once the throttle allows them.
    func pay(_ byteCount: Int) async throws {
        var left: Int = byteCount
        while left > 0 {
            try Task.checkCancellation()
            let count: Int = throttle.withLock { $0.limit(left) }
            let wait: Duration? = throttle.withLock { $0.pay(count, now: time.monotonicNanoseconds) }
            if wait != .zero { try await time.sleep(for: wait ?? .seconds(1)) }
            guard wait != nil else { continue }
            left -= count
            counts.withLock { progress in
                progress.doneByteCount += count
                progress.totalByteCount = max(progress.totalByteCount, progress.doneByteCount)
            }
        }
    }
}
