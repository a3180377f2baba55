package import Environment
package import Logging
package import Query
import Synchronization

/// Logs guardrail violations, rate-limited separately for each guardrail's warnings and failures.
package final class GuardrailLog: Sendable {
    /// Their reasons can quote a partition key, so `system_views.system_logs` shows most roles only the guardrail's name.
    private static let namingKeys: [ThresholdGuardrail] = [
        .partitionSize, .partitionTombstones, .collectionSize, .itemsPerCollection,
    ]

    private let limiters: Mutex<[String: LogLimiter]> = Mutex([:])
    private let log: Logger
    private let time: any TimeSource

    package init(log: Logger, time: any TimeSource) {
        self.log = log
        self.time = time
    }

    package func note(_ violation: GuardrailViolation) {
        let (key, now): (String, UInt64) = ("\(violation.guardrail) \(violation.isFailure)", time.monotonicNanoseconds)
        guard let suppressed = limiters.withLock({ $0[key, default: LogLimiter()].admits(now) }) else { return }
        var metadata: Logger.Metadata = ["reason": "\(violation.message.prefix(1_024))", "suppressed": "\(suppressed)"]
        if GuardrailLog.namingKeys.contains(where: { $0.rawValue == violation.guardrail }) {
            metadata["table.guardrail"] = "\(violation.guardrail)"
        }
        log.warning("A guardrail was violated", metadata: metadata)
    }
}
