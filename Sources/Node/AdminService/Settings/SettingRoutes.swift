import AdminProtocol
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import NodeCore
import NodeRuntime
import Query
import Storage

/// Reads and changes settings at run time.
struct SettingRoutes: Sendable {
    private let source: ServiceSource<Node.Services>
    private let settings: LiveSettings
    private let logs: DeferredLog

    init(_ lifecycle: NodeLifecycle, settings: LiveSettings, logs: DeferredLog) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.settings = settings
        self.logs = logs
    }

    var routes: [AdminRoute] {
        [
            .get("/settings") { (request) throws(AdminFailure) in
                let names: [String] = request.parameters("name")
                for name in names where Settings.named(name) == nil {
                    throw .invalid("There is no setting \(name).\(Settings.suggestion(on: name))")
                }
                let chosen: [Setting] = Settings.all.filter { names.isEmpty || names.contains($0.name) }
                return .record(["settings": .array(chosen.map { self.json($0) })])
            },
            .post("/settings") { (request) throws(AdminFailure) in
                guard let name = request.parameter("name"), let value = SettingRoutes.value(for: name, request) else {
                    throw .invalid("The parameters name and value are required.")
                }
                return try await self.change(name, value)
            },
            .get("/guardrails") { (_) throws(AdminFailure) in self.guardrailReport(Settings.guardrails) },
            .post("/guardrails") { (request) throws(AdminFailure) in try await self.changeGuardrails(request.query) },
            .get("/logging") { (_) throws(AdminFailure) in
                let levels: LogLevels = self.logs.current.levels
                var members: [JSONValue.Member] = [
                    JSONValue.Member(name: "root", value: .string(levels.defaultLevel.rawValue))
                ]
                for component in LogLevels.components {
                    members.append(
                        JSONValue.Member(name: component, value: .string(levels.level(of: component).rawValue)))
                }
                return .record(["levels": .object(members)])
            },
            .change("/logging") { (request) throws(AdminFailure) in try self.setLogLevel(request) },
            .get("/datapaths") { (_) throws(AdminFailure) in self.dataPaths() },
            .get("/seeds") { (_) throws(AdminFailure) in
                let seeds: [String] = self.settings.current[.seeds].split(separator: ",").map {
                    String($0.filter { $0 != " " })
                }
                return .record(["seeds": .texts(seeds)])
            },
            .get("/traceprobability") { (_) throws(AdminFailure) in
                .record(["trace_probability": .decimal(try self.source.current().services.group.traceProbability)])
            },
            .change("/traceprobability") { (request) throws(AdminFailure) in
                guard let text = request.parameter("value"), let value = Double(text), value >= 0, value <= 1 else {
                    throw .invalid("Trace probability must be between 0 and 1.")
                }
                let group: ShardGroup = try self.source.current().services.group
                group.traceProbability = value
            },
        ]
    }

    private func json(_ setting: Setting) -> JSONValue {
        .record([
            "name": .string(setting.name), "value": .string(settings.current.shown[setting.name] ?? ""),
            "default": .string(setting.defaultValue), "meaning": .string(setting.meaning),
            "changeable": .boolean(LiveSettings.effects[setting] != nil),
        ])
    }

    /// An empty value counts as missing, except that it clears the list of a guardrail.
    private static func value(for name: String, _ request: HTTPRequest) -> String? {
        guard Settings.guardrailListSettings.contains(name) else { return request.parameters("value").last }
        return request.query.last { $0.name == "value" }?.value
    }

    /// Changes a setting until the node restarts, and returns its report.
    func change(_ name: String, _ value: String) async throws(AdminFailure) -> JSONValue {
        guard let setting = Settings.named(name) else {
            throw .invalid("There is no setting \(name).\(Settings.suggestion(on: name))")
        }
        guard let effect = LiveSettings.effects[setting] else {
            throw .invalid(
                "The setting \(name) is read only at startup: change it in the configuration file and restart the node."
            )
        }
        try await change([HTTPRequest.Parameter(name, value)], effect)
        return json(setting)
    }

    /// Changes several guardrails together, since a warn threshold must be consistent with its fail threshold.
    private func changeGuardrails(_ changes: [HTTPRequest.Parameter]) async throws(AdminFailure) -> JSONValue {
        if changes.isEmpty { throw .invalid("Give each guardrail setting to change as a parameter, with its value.") }
        for change in changes where !Settings.guardrails.contains(where: { $0.name == change.name }) {
            throw .invalid("There is no guardrail setting \(change.name).")
        }
        try await change(changes, LiveSettings.guardrails)
        return guardrailReport(Settings.guardrails.filter { setting in changes.contains { $0.name == setting.name } })
    }

    private func guardrailReport(_ chosen: [Setting]) -> JSONValue {
        let reports: [JSONValue] = chosen.map { setting in
            let disabled: JSONValue = setting.disabledGuardrail.map { .string($0) } ?? .null
            return .object(json(setting).members + [JSONValue.Member(name: "disabled_value", value: disabled)])
        }
        return .record(["settings": .array(reports)])
    }

    private func change(_ changes: [HTTPRequest.Parameter], _ effect: @escaping LiveSettings.Effect)
        async throws(AdminFailure)
    {
        let services: Node.Services = try source.current().services
        await settings.changes.enter()
        defer { settings.changes.leave() }
        var next: NodeConfiguration = settings.current
        do throws(ConfigurationError) {
            for change in changes { try next.set(change.name, change.value) }
            _ = try next.guardrails()
        } catch {
            throw .invalid(error.description)
        }
        let before: NodeConfiguration = settings.current
        try await withAdminFailure { try await effect(next, services) }
        settings.update(next)
        for change in changes {
            let previous: String = Settings.named(change.name).map(before.text(of:)) ?? ""
            services.log.notice(
                "A setting was changed",
                metadata: [
                    "setting": "\(change.name)", "value": "\(change.value)", "before": "\(previous)",
                ])
        }
    }

    private func setLogLevel(_ request: HTTPRequest) throws(AdminFailure) {
        guard let level = request.parameter("level") else { return logs.current.resetLevels() }
        guard let parsedLevel = LogLevels.level(ofWord: level) else {
            throw .invalid(
                "There is no log level \(level): use one of \(LogLevels.names.joined(separator: ", ")).")
        }
        let component: String = request.parameter("part") ?? "root"
        if component == "root" || component == "ROOT" { return logs.current.setLevel(parsedLevel, of: nil) }
        guard LogLevels.components.contains(component) else {
            throw .invalid(
                "There is no component \(component): use one of root, \(LogLevels.components.joined(separator: ", ")).")
        }
        logs.current.setLevel(parsedLevel, of: component)
    }

    private func dataPaths() -> JSONValue {
        let configuration: NodeConfiguration = settings.current
        return .record([
            "data": .string(configuration.dataDirectory),
            "commitlog": .string(configuration.storage.commitLogDirectory),
            "hints": .string(configuration.hints.directory),
            "snapshots": .string(configuration.dataDirectory + "/snapshots"),
        ])
    }
}
