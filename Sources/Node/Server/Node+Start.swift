import AdminService
package import Environment
import NativeTransport
package import NodeCore

extension Node {
    /// Starts a node with the native transport and the admin server; returns when clients can connect.
    ///
    /// - Parameters:
    ///   - logs: where it writes what happens to it; nowhere when nil.
    ///   - startAgain: is told when the node is to be stopped and started again: it has founded a cluster alone, and its
    ///     seeds have another one that it can join then.
    ///   - memory: what the process has in use and what the machine has, in bytes, for operators.
    ///   - cpu: the CPU time of the process, in nanoseconds, for the dashboard.
    ///   - die: ends the process, soon: for `commit_failure_policy: die`.
    package static func start(
        _ configuration: NodeConfiguration, on host: Host, logs: NodeLog? = nil,
        startAgain: (@Sendable () -> Void)? = nil,
        memory: (@Sendable () -> (resident: Int, machine: Int))? = nil, cpu: (@Sendable () -> UInt64)? = nil,
        die: (@Sendable () -> Void)? = nil
    ) async throws -> Node {
        let logs: NodeLog = logs ?? .silent(host.time)
        try await DataDirectoryCheck.run(configuration.dataDirectory, on: host.disk, logs.logger("storage"))
        let admin = try await AdminPort.open(configuration, memory, cpu: cpu, on: host, logs.logger("admin"))
        do {
            return try await start(
                configuration, on: host, logs: logs, admin: admin, transport: { CQLTransport($0, $1, on: $2, $3) },
                startAgain: startAgain, die: die)
        } catch {
            await admin.close()
            throw error
        }
    }
}
