import Cluster
import Environment
import Logging
import Query

extension NodeStart {
    /// Gives statements access to the node's clients, access rules, role changes and tombstone log.
    func connect(
        _ context: NodeContext, _ sessions: [any ClientSessions], _ authenticator: Authenticator,
        _ metadata: MetadataLog,
        _ liveness: Liveness
    ) {
        context.clients = { sessions.flatMap(\.descriptions) }
        context.access = { authenticator.rules }
        context.roleChanges = RoleChanges(
            log: metadata, host: host, timeout: configuration.execution.timeouts.other, liveness: liveness)
        let tombstones = TombstoneLog(logs.logger("storage"), host.time)
        context.noteTombstones = { tombstones.note($0) }
    }

    /// Creates the initial superuser if needed, and warns about ports that allow unauthenticated access.
    func beginAccess(_ parts: Node.Parts) async throws {
        try await FirstRole(
            configuration: configuration, metadata: parts.metadata, host: host, log: logs.logger("access")
        ).begin()
        let reasons: [String] = parts.openDoors.sentences
        if reasons.isEmpty { return }
        log.warning(
            "This node accepts unauthenticated access",
            metadata: ["reason": "\(reasons.joined(separator: " "))"])
    }
}
