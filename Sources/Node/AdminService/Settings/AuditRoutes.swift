import AdminProtocol
import DataModel
import Environment
import NodeCore
import NodeRuntime

/// Enables and disables audit logging. Changes last until the node restarts.
struct AuditRoutes: AdminAuditing {
    private let source: ServiceSource<any AuditServices>
    private let settings: LiveSettings

    init(_ lifecycle: NodeLifecycle, settings: LiveSettings) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.settings = settings
    }

    var routes: [AdminRoute] {
        [
            .get("/auditlog") { (_) throws(AdminFailure) in self.auditReport },
            .post("/auditlog/enable") { (request) throws(AdminFailure) in
                try await self.changeAudit { (configuration) throws(ConfigurationError) in
                    for parameter in request.query {
                        try configuration.set(Settings.auditPrefix + parameter.name, parameter.value)
                    }
                    try configuration.set(Setting.auditEnabled.name, "true")
                }
            },
            .post("/auditlog/disable") { (_) throws(AdminFailure) in
                try await self.changeAudit { (configuration) throws(ConfigurationError) in
                    try configuration.set(Setting.auditEnabled.name, "false")
                }
            },
        ]
    }

    /// Applies a change to the startup configuration, so options that are not given revert to their startup values.
    private func changeAudit(
        _ change: (inout NodeConfiguration) throws(ConfigurationError) -> Void
    ) async throws(AdminFailure) -> JSONValue {
        let services: any AuditServices = try source.current().services
        await settings.changes.enter()
        defer { settings.changes.leave() }
        var next: NodeConfiguration = settings.current
        do throws(ConfigurationError) {
            for setting in Settings.audit { try next.set(setting.name, services.configuration.text(of: setting)) }
            try change(&next)
            _ = try AuditOptions(next)
        } catch {
            throw .invalid(error.description)
        }
        try await withAdminFailure { try await services.audit.configure(next) }
        settings.update(next)
        return auditReport
    }

    private var auditReport: JSONValue {
        var members: [JSONValue.Member] = Settings.audit.map { setting in
            let text: String = settings.current.text(of: setting)
            let isBoolean: Bool = text == "true" || text == "false"
            return JSONValue.Member(
                name: String(setting.name.dropFirst(Settings.auditPrefix.count)),
                value: isBoolean ? .boolean(text == "true") : .string(text))
        }
        if let options = try? AuditOptions(settings.current) {
            members = members.map { member in
                member.name == "audit_logs_dir" ? .init(name: member.name, value: .string(options.directory)) : member
            }
        }
        let audit: AuditLog? = (try? source.current())?.services.audit.audit
        members.append(JSONValue.Member(name: "dropped_entries", value: .integer(audit?.droppedCount ?? 0)))
        return .object(members)
    }

    func willChange(_ request: HTTPRequest, by user: String?, from address: SocketAddress?) {
        (try? source.current())?.services.audit.audit?.noteChange(request, by: user, from: address)
    }

    func didRejectLogin(_ user: String?, from address: SocketAddress?) {
        (try? source.current())?.services.audit.audit?.noteLogin(
            role: user ?? AuditEntry.anonymous, address: address, succeeded: false,
            reason: "The admin port username or password is incorrect.")
    }

    func didForbid(_ request: HTTPRequest, by user: String?, from address: SocketAddress?) {
        (try? source.current())?.services.audit.audit?.noteUnauthorizedAttempt(
            role: user, address: address, operation: request.path)
    }
}

/// The node services that `AuditRoutes` uses.
protocol AuditServices: Sendable {
    var configuration: NodeConfiguration { get }
    var audit: AuditSwitch { get }
}

extension Node.Services: AuditServices {}
