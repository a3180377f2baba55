import Environment
import Logging
import Query
import Synchronization

extension NodeStart {
    /// Logs violations, and starts checking the guardrails that are not tied to a request.
    func watchGuardrails(_ parts: Node.Parts) {
        let log: Logger = logs.logger("storage")
        let violations: GuardrailLog = GuardrailLog(log: parts.log, time: host.time)
        parts.group.guardrails.listen { violations.note($0) }
        let works: [any BackgroundWork] = [
            DiskUsageWatch(parts: parts, log: log).begin(), SSTableWatch(parts: parts, log: log).begin(),
        ]
        open.add(.guardrails) {
            for work in works { work.cancel() }
            for work in works { await work.wait() }
        }
    }
}

/// Logs guardrail violations, rate-limited separately for each guardrail's warnings and failures.
private final class GuardrailLog: Sendable {
    private let limiters: Mutex<[String: LogLimiter]> = Mutex([:])
    private let log: Logger
    private let time: any TimeSource

    init(log: Logger, time: any TimeSource) {
        self.log = log
        self.time = time
    }

    func note(_ violation: GuardrailViolation) {
        let (key, now): (String, UInt64) = ("\(violation.guardrail) \(violation.isFailure)", time.monotonicNanoseconds)
        guard let suppressed = limiters.withLock({ $0[key, default: LogLimiter()].admits(now) }) else { return }
        log.warning(
            "A guardrail was violated",
            metadata: ["reason": "\(violation.message.prefix(1_024))", "suppressed": "\(suppressed)"])
    }
}
