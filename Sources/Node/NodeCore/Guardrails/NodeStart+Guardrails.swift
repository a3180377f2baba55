import Environment
import Logging
import NodeRuntime
import Query

extension NodeStart {
    /// Logs violations, and starts checking the guardrails that are not tied to a request.
    func watchGuardrails(_ parts: Node.Parts) {
        let log: Logger = logs.logger("storage")
        let violations: GuardrailLog = GuardrailLog(log: parts.log, time: host.time)
        parts.group.guardrails.listen { violations.note($0) }
        let tasks: [any BackgroundWork] = [
            DiskUsageWatch(parts: parts, log: log).begin(), SSTableWatch(parts: parts, log: log).begin(),
        ]
        open.add(.guardrails) {
            for work in tasks { work.cancel() }
            for work in tasks { await work.wait() }
        }
    }
}
