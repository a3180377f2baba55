import Environment
import Logging
import NodeRuntime
import Query

extension NodeStart {
    /// Logs violations, and starts checking the guardrails that are not tied to a request.
    func watchGuardrails(_ services: Node.Services) {
        let log: Logger = logs.logger("storage")
        let violations: GuardrailLog = GuardrailLog(log: services.log, time: host.time)
        services.group.guardrails.listen { violations.note($0) }
        let tasks: [any BackgroundWork] = [
            DiskUsageWatch(services: services, log: log).begin(), SSTableWatch(services: services, log: log).begin(),
        ]
        shutdownSequence.add(.guardrails) {
            for work in tasks { work.cancel() }
            for work in tasks { await work.wait() }
        }
    }
}
