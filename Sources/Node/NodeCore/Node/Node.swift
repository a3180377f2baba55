import AntiEntropy
package import Backup
package import Cluster
package import Coordination
package import Environment
package import Logging
package import NodeRuntime
package import Query
package import RingChanges
package import Storage
package import Views

/// A running node: its storage, cluster membership, statement execution and client connections.
///
///     start: identity ─▶ messaging ─▶ cluster metadata ─▶ storage (commit log replayed) ─▶ coordinators
///            ─▶ gossip and hints ─▶ statements ─▶ clients
package final class Node: Sendable {
    /// The components of a started node.
    package struct Services: Sendable {
        package var host: Host
        package var configuration: NodeConfiguration
        package var local: LocalNode
        package var messages: NodeMessages
        package var metadata: MetadataLog
        package var engine: StorageEngine
        package var coordination: NodeCoordination
        package var gossip: GossipLoop
        package var hints: HintStore
        package var delivery: HintDelivery
        package var schema: LiveSchema
        package var repair: NodeRepair
        var clocks: ClockSkewMonitor
        var watch: ClusterWatch
        package var condition: HealthReporter
        package var ring: RingOperations
        package var streams: NodeStreams
        package var healer: RangeHealer
        package var views: NodeViews
        package var group: ShardGroup
        package var authenticator: Authenticator
        package var statements: [StatementService]
        package var sessions: [any ClientSessions]
        package var clientListener: any ClientListener
        package var audit: AuditSwitch
        package var backups: BackupService
        package var log: Logger
    }

    package let services: Services
    private let admin: any NodeManagement
    private let shutdownSequence: ShutdownSequence

    init(_ services: Services, _ admin: any NodeManagement, _ shutdownSequence: ShutdownSequence) {
        self.services = services
        self.admin = admin
        self.shutdownSequence = shutdownSequence
    }

    package var engine: StorageEngine { services.engine }

    package var clientAddress: SocketAddress { services.clientListener.address }

    package var internodeAddress: SocketAddress? { services.messages.service.address }

    /// Nil if the admin port is disabled.
    package var adminAddress: SocketAddress? { admin.address }

    /// The probability, from 0 to 1, of tracing a request whose client did not ask for it. 0 at startup.
    package var traceProbability: Double {
        get { services.group.traceProbability }
        set { services.group.traceProbability = newValue }
    }

    /// Starts a node with the given admin service and client transport. Returns once clients can connect.
    ///
    /// A started node closes `admin` when it stops. If this method throws, the caller must close it.
    package static func start(
        _ configuration: NodeConfiguration, on host: Host, logs: NodeLog, admin: any NodeManagement,
        transport: ClientTransport.Factory, requestRestart: (@Sendable () -> Void)?, die: (@Sendable () -> Void)?
    ) async throws -> Node {
        // Contradictory guardrails must stop a node before it joins a cluster.
        _ = try configuration.guardrails()
        let host: Host = try await NodeEncryption(configuration, on: host).hostWithKeys()
        return try await NodeStart(configuration, host, logs, requestRestart: requestRestart, die: die).run(
            admin, transport)
    }

    /// Reloads the certificates for new connections. On failure, logs an error and keeps the old ones.
    package func reloadCertificates() async {
        do {
            let hasAny: Bool = try await admin.certificates.reload()
            services.log.notice("Reloaded files", metadata: ["certificates": "\(hasAny)"])
        } catch {
            services.log.error(
                "Cannot reload certificates; the previous ones remain in use", metadata: ["reason": "\(error)"])
        }
    }

    /// Announces the shutdown to peers and clients, waits for work in flight, and flushes the memtables.
    package func stop() async {
        services.log.info("Stopping")
        admin.nodeWillStop()
        await shutdownSequence.close()
        await admin.close()
        services.log.info("Stopped")
    }

    /// Frees the block caches of a stopped node, for a process that keeps running.
    package func releaseCaches() async {
        await services.engine.releaseCaches()
    }
}
