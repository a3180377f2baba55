import Cluster
import Environment
import Logging
import NodeRuntime
import Query

extension NodeStart {
    /// Creates the initial superuser if needed, and warns about ports that allow unauthenticated access.
    func beginAccess(_ parts: Node.Parts) async throws {
        try await InitialSuperuser(
            configuration: configuration, metadata: parts.metadata, host: host, log: logs.logger("access")
        ).begin()
        let reasons: [String] = parts.unprotectedPorts.messages
        if reasons.isEmpty { return }
        log.warning(
            "This node accepts unauthenticated access",
            metadata: ["reason": "\(reasons.joined(separator: " "))"])
    }
}
