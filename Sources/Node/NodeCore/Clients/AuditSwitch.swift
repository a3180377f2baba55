import Environment
import Logging
package import NodeRuntime
import Synchronization

/// Enables and disables audit logging, and distributes the current `AuditLog` to all shards.
package final class AuditSwitch: Sendable {
    private let current = Mutex<AuditLog?>(nil)
    private let statements: [StatementService]
    private let sessions: [any ClientSessions]
    private let node: String
    private let host: Host
    private let logs: NodeLog
    private let log: Logger

    /// - Parameter address: this node's internode address.
    init(
        _ statements: [StatementService], _ sessions: [any ClientSessions], at address: SocketAddress, on host: Host,
        _ logs: NodeLog
    ) {
        self.statements = statements
        self.sessions = sessions
        self.node = address.description
        self.host = host
        self.logs = logs
        self.log = logs.logger("audit")
    }

    /// The current audit log; nil while auditing is disabled.
    package var audit: AuditLog? { current.withLock { $0 } }

    /// - Throws: an error with a message for the operator if the options cannot be applied. The current audit log then
    ///   stays in use.
    package func configure(_ configuration: NodeConfiguration) async throws {
        let options = try AuditOptions(configuration)
        guard options.isEnabled else {
            if audit != nil { log.notice("Audit logging is disabled") }
            return await install(nil)
        }
        if options == audit?.options { return }
        do throws(DiskError) {
            await install(try await AuditLog(options, node: node, on: host, logs))
        } catch {
            throw ConfigurationError(
                "Cannot use the audit log directory: \(error). Choose another with audit_logging_options.audit_logs_dir."
            )
        }
        log.notice(
            "Audit logging is enabled",
            metadata: [
                "audit.directory": "\(options.destination == .files ? options.directory : "")",
                "audit.logger": "\(configuration[.auditLogger])",
            ])
    }

    /// Writes the queued entries and disables auditing.
    package func close() async {
        await install(nil)
    }

    private func install(_ next: AuditLog?) async {
        let previous: AuditLog? = current.withLock { exchange(&$0, with: next) }
        // Each shard reads the current value when it runs, so the later of two concurrent changes wins on all shards.
        for (loop, (service, shard)) in zip(host.loops, zip(statements, sessions)) {
            await loop.value { [self] in
                service.audit = audit
                shard.follow(service)
            }
        }
        await previous?.close()
    }
}
