import Environment
import NodeRuntime
import Query

extension Node.Services {
    /// How long to wait for in-flight client requests.
    private static let finishTimeout: Duration = .milliseconds(500)

    /// Stops reading requests, waits for those in flight, and closes all client connections.
    package func drainClients() async {
        onSessions { $0.pauseAll() }
        _ = try? await host.time.poll(every: .milliseconds(10), within: Node.Services.finishTimeout) {
            var busyCount = 0
            for (index, shard) in sessions.enumerated() {
                let service: StatementService = statements[index]
                busyCount += await host.loops[index].value {
                    service.closingCount += 1
                    service.endWaits()
                    return shard.busyCount + service.sessionlessCount
                }
            }
            return busyCount == 0
        }
        onSessions { $0.closeAll() }
    }

    /// Starts recording requests that take at least `slow_query_log_timeout`.
    func startSlowRequestLog(_ requests: SlowRequests, from configuration: NodeConfiguration) {
        let threshold: Duration = configuration[.slowQueryLogTimeout]
        changeStatements { $0.recordSlowRequests(requests, from: threshold) }
    }

    package func setSlowThreshold(_ configuration: NodeConfiguration) {
        let threshold: Duration = configuration[.slowQueryLogTimeout]
        changeStatements { service in
            if let requests = service.slowRequests { service.recordSlowRequests(requests, from: threshold) }
        }
    }

    private func changeStatements(_ change: @escaping @Sendable (StatementService) -> Void) {
        for (index, (service, shard)) in zip(statements, sessions).enumerated() {
            host.loops[index].execute {
                change(service)
                shard.follow(service)
            }
        }
    }

    private func onSessions(_ body: @escaping @Sendable (any ClientSessions) -> Void) {
        for (index, shard) in sessions.enumerated() { host.loops[index].execute { body(shard) } }
    }
}
