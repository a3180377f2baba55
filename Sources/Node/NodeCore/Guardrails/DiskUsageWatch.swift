import Cluster
import DataModel
import Environment
import Logging
import Query

/// Checks this node's disk usage against its guardrail, gossips the result, and gives the shards all nodes' states.
struct DiskUsageWatch: Sendable {
    private typealias State = ReplicaDiskUsage.State

    private static let interval: Duration = .seconds(10)

    let services: Node.Services
    let log: Logger

    func run() async {
        var localState: State = .spacious
        var published: [NodeID: State] = [:]
        repeat {
            localState = await measure(after: localState)
            let states: [NodeID: State] = await states(localState: localState)
            // Publishing fails only when the node stops.
            if states != published, (try? await services.group.publish(diskUsage: states)) != nil {
                published = states
            }
        } while await services.host.time.tick(DiskUsageWatch.interval)
    }

    private func measure(after before: State) async -> State {
        let settings: GuardrailSettings = services.group.guardrails.settings
        var violation: GuardrailViolation?
        if settings.isSet(.diskUsage) {
            do {
                violation = settings.violation(.diskUsage, try await percentage(of: settings.diskByteCount), of: "")
            } catch {
                log.warning("Cannot measure disk usage for its guardrail", metadata: ["reason": "\(error)"])
                return before
            }
        }
        let state: State = violation.map { $0.isFailure ? .full : .stuffed } ?? .spacious
        guard state != before else { return state }
        services.gossip.publish(.diskUsage, state.rawValue)
        if let violation {
            services.group.guardrails.record(violation)
        } else {
            log.notice("Disk usage is within its guardrail again")
        }
        return state
    }

    /// The share of the space available to tables that they use, rounded up.
    private func percentage(of diskByteCount: Int?) async throws -> Int {
        let used: Int = await NodeLoad.byteCount(of: services.engine, services.metadata.current?.schema ?? Schema())
        let free: Int = try await services.host.disk.freeByteCount(services.configuration.dataDirectory)
        let total: Double = min(Double(used) + Double(free), Double(diskByteCount ?? .max))
        return Int(min(1_000, (100 * Double(used) / max(1, total)).rounded(.up)))
    }

    private func states(localState: State) async -> [NodeID: State] {
        var states: [NodeID: State] = [:]
        for endpoint in await services.gossip.endpoints() {
            states[endpoint.id] = endpoint[.diskUsage].flatMap { State(rawValue: $0) }
        }
        states[NodeID(services.local.hostID)] = localState
        return states.filter { $0.value != .spacious }
    }
}
