import Logging
import NodeRuntime

extension NodeStart {
    /// Creates the initial superuser if needed, and warns about ports that allow unauthenticated access.
    func setUpAccessControl(_ services: Node.Services) async throws {
        try await InitialSuperuser(
            configuration: configuration, metadata: services.metadata, host: host, log: logs.logger("access")
        ).begin()
        let reasons: [String] = services.unprotectedPorts.messages
        if reasons.isEmpty { return }
        log.warning(
            "This node accepts unauthenticated access",
            metadata: ["reason": "\(reasons.joined(separator: " "))"])
    }
}
