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
        watches.start("watch disk usage") { await DiskUsageWatch(services: services, log: log).run() }
        watches.start("check SSTables against guardrails") { await SSTableWatch(services: services, log: log).run() }
    }
}
