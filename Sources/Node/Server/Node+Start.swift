import AdminService
package import Environment
import NativeTransport
package import NodeCore
package import NodeRuntime

extension Node {
    /// Starts a node with the native transport and the admin server. Returns once clients can connect.
    ///
    /// - Parameters:
    ///   - logs: the node's log; nil discards it.
    ///   - requestRestart: called when the node must be restarted, because it founded a cluster on its own and its seeds
    ///     have another one that it can then join.
    ///   - memory: returns the resident memory of the process and the machine's total memory, in bytes, for operators.
    ///   - cpu: returns the CPU time of the process, in nanoseconds, for the dashboard.
    ///   - die: terminates the process promptly, for `commit_failure_policy: die`.
    package static func start(
        _ configuration: NodeConfiguration, on host: Host, logs: NodeLog? = nil,
        requestRestart: (@Sendable () -> Void)? = nil,
        memory: (@Sendable () -> (resident: Int, machine: Int))? = nil, cpu: (@Sendable () -> UInt64)? = nil,
        die: (@Sendable () -> Void)? = nil
    ) async throws -> Node {
        let logs: NodeLog = logs ?? .silent(host.time)
        try await DataDirectoryCheck.run(configuration.dataDirectory, on: host.disk, logs.logger("storage"))
        let admin = try await AdminPort.open(configuration, memory, cpu: cpu, on: host, logs.logger("admin"))
        do {
            return try await start(
                configuration, on: host, logs: logs, admin: admin, transport: { CQLTransport($0, $1, on: $2, $3) },
                requestRestart: requestRestart, die: die)
        } catch {
            await admin.close()
            throw error
        }
    }
}
