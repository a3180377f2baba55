package import CQL
package import Coordination
package import Environment
package import Logging
package import NodeCore
package import NodeRuntime
package import Query

/// The admin port. It opens before the node starts and closes after the node stops.
package final class AdminPort: NodeManagement {
    let administration: LiveAdministration
    /// Nil if the admin port is disabled.
    private let server: AdminServer?
    /// Nil unless operators authenticate with CQL roles.
    private let roles: AdminRoles?
    /// Nil if the probe port is disabled.
    private let probes: AdminServer?

    package var address: SocketAddress? { server?.address }
    package var certificates: NodeCertificates { administration.certificates }
    package var stalls: LoopStalls { administration.stalls }
    package var slowRequests: SlowRequests { administration.slowRequests }

    private init(
        _ administration: LiveAdministration, _ server: AdminServer?, _ probes: AdminServer?, _ roles: AdminRoles?
    ) {
        self.roles = roles
        self.administration = administration
        self.server = server
        self.probes = probes
    }

    package static func open(
        _ configuration: NodeConfiguration, _ memory: (@Sendable () -> (resident: Int, machine: Int))?,
        cpu: CPUProbe?, on host: Host, _ log: Logger
    ) async throws -> AdminPort {
        let administration = LiveAdministration(configuration, host, memory: memory, cpu: cpu)
        let roles: AdminRoles? = try roles(configuration)
        let server: AdminServer? = try await openServer(configuration, administration, roles, on: host, log)
        do {
            return AdminPort(
                administration, server, try await openProbes(configuration, administration, on: host, log), roles)
        } catch {
            await server?.stop()
            throw error
        }
    }

    private static func openServer(
        _ configuration: NodeConfiguration, _ administration: LiveAdministration, _ roles: AdminRoles?,
        on host: Host, _ log: Logger
    ) async throws -> AdminServer? {
        let port: Int = configuration[.adminPort]
        if port < 0 { return nil }
        let bindAddress: SocketAddress = try await address(configuration, port, host)
        let ports = PortSecurity(configuration, host, log, administration.certificates)
        let security: (any TransportSecurity)? = try await ports.admin()
        let server: AdminServer
        do {
            server = try await AdminServer.start(
                at: bindAddress,
                with: AdminRoutes(administration, access: try await access(configuration, host), roles: roles),
                security: security, on: host)
        } catch NetworkError.addressInUse {
            throw ConfigurationError(
                "The admin address \(bindAddress) is in use: another node may be running. Change admin_address or "
                    + "admin_port.")
        }
        log.info(
            "Starting listening for operators",
            metadata: ["admin.address": "\(server.address)", "admin.tls": "\(security != nil)"])
        return server
    }

    /// Opens the port for monitors, load balancers and orchestrators. It may be remote and needs no password.
    private static func openProbes(
        _ configuration: NodeConfiguration, _ administration: LiveAdministration, on host: Host, _ log: Logger
    ) async throws -> AdminServer? {
        let port: Int = configuration[.probePort]
        if port < 0 { return nil }
        let name: String = configuration[.probeAddress]
        let bindAddress: SocketAddress = try await NodeAddresses.resolve(
            name.isEmpty ? configuration[.listenAddress] : name, port, host)
        do {
            let probes: AdminServer = try await AdminServer.start(
                at: bindAddress, with: .probes(administration), on: host)
            log.info("Starting listening for probes", metadata: ["probe.address": "\(probes.address)"])
            return probes
        } catch NetworkError.addressInUse {
            throw ConfigurationError(
                "The probe address \(bindAddress) is in use. Change probe_address or probe_port.")
        }
    }

    package func attach(_ authenticator: Authenticator, catchUp: @escaping @Sendable () async -> StaleMetadata?) {
        roles?.attach(authenticator)
        roles?.refuseWhileStale(catchUp)
    }

    package var liveSettings: @Sendable () -> [String: String] {
        { [settings = administration.settings] in settings.current.shown }
    }

    package var liveRows: @Sendable (_ table: String) async throws -> [NodeStateTables.Row] {
        { [views = administration.views] table in try await views.viewRows(table) }
    }

    package func started(_ services: Node.Services, _ logs: NodeLog) async throws {
        try await administration.started(services, logs)
    }

    package func startHistory(of services: Node.Services, in tasks: TaskSet) {
        HistoryRecorder(services, store: administration.history, sampler: administration.sampler).start(in: tasks)
    }

    package func schemaChanged(_ change: SchemaChange) {
        administration.history.note(change)
    }

    package func expireSnapshots(on host: Host) async { await administration.snapshots.expire(on: host) }

    package func nodeWillStop() {
        administration.nodeWillStop()
    }

    package func close() async {
        administration.nodeWillStop()
        await server?.stop()
        await probes?.stop()
    }

    private static func roles(_ configuration: NodeConfiguration) throws(ConfigurationError) -> AdminRoles? {
        guard configuration[.adminRoles] else { return nil }
        guard configuration[.adminPasswordFile].isEmpty else {
            throw ConfigurationError(
                "admin_roles and admin_password_file cannot be combined.")
        }
        guard try !configuration.access().methods.isEmpty else {
            throw ConfigurationError(
                "admin_roles does not work with AllowAllAuthenticator: set authenticator to "
                    + "PasswordAuthenticator.")
        }
        return AdminRoles()
    }

    /// Loads the password file. Returns nil if none is configured, in which case anyone who can connect has access.
    private static func access(_ configuration: NodeConfiguration, _ host: Host) async throws -> AdminAccess? {
        let path: String = configuration[.adminPasswordFile]
        if path.isEmpty { return nil }
        let bytes: [UInt8] = try await SettingFile("admin_password_file", path).read(host)
        return try AdminAccess(text: String(decoding: bytes, as: UTF8.self))
    }

    /// Returns the address to bind. A non-loopback address requires both authentication and TLS.
    private static func address(_ configuration: NodeConfiguration, _ port: Int, _ host: Host) async throws
        -> SocketAddress
    {
        let text: String = configuration[.adminAddress]
        if !text.isEmpty {
            let bindAddress = try await NodeAddresses.resolve(text, port, host)
            if bindAddress.isLoopback { return bindAddress }
            var required: [SettingKey<String>] = [.adminTLSCertificate, .adminTLSKey]
            if !configuration[.adminRoles] { required.append(.adminPasswordFile) }
            let missing: [String] = required.filter { configuration[$0].isEmpty }.map(\.name)
            if missing.isEmpty { return bindAddress }
            throw ConfigurationError(
                "The admin_address \(text) is reachable from other machines, which requires encryption and "
                    + "authentication: also set \(missing.joined(separator: ", ")), or use a loopback address.")
        }
        let listen = try await NodeAddresses.resolve(configuration[.listenAddress], port, host)
        return listen.isLoopback ? listen : .loopback(port: listen.port)
    }
}
