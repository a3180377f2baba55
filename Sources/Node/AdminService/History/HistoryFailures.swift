import Cluster
import Logging
import Query
import Synchronization

/// Logs the failures of recurring metric history steps. A step is logged again only after it has succeeded in between.
final class HistoryFailures: Sendable {
    enum Step: Hashable {
        case sample, compactionBacklog
        case freeDisk(path: String)
        case save(path: String)
        case fetch(mirror: NodeID)
    }

    private let failing: Mutex<Set<Step>> = Mutex([])

    /// Returns the result of `body`, or nil if it throws.
    @discardableResult
    func attempt<Value>(_ step: Step, _ log: Logger, _ body: () async throws -> Value?) async -> Value? {
        do {
            let value: Value? = try await body()
            failing.withLock { _ = $0.remove(step) }
            return value
        } catch {
            if failing.withLock({ $0.insert(step).inserted }) { Self.warn(step, error, log) }
            return nil
        }
    }

    private static func warn(_ step: Step, _ error: any Error, _ log: Logger) {
        var metadata: Logger.Metadata = ["reason": "\(StorageFailure.message(error))"]
        let message: Logger.Message
        switch step {
        case .sample: message = "Cannot sample the metrics; the dashboard shows a gap"
        case .compactionBacklog: message = "Cannot read the compaction backlog; the dashboard shows a gap"
        case .freeDisk(let path):
            metadata["path"] = "\(path)"
            message = "Cannot read the free disk space; the dashboard shows a gap"
        case .save(let path):
            metadata["path"] = "\(path)"
            message = "Cannot save the dashboard's history; a restart loses it unless a retry succeeds"
        case .fetch(let mirror):
            metadata["host.id"] = "\(mirror)"
            message = "Cannot fetch metric history from a mirror; the dashboard may show a gap"
        }
        log.warning(message, metadata: metadata)
    }
}
