import AdminProtocol
import Backup
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Logging
import NodeCore
import NodeRuntime
import Primitives
import Query
import Storage
import Views

/// The routes that enable and disable services at run time, and that drain the node.
struct SwitchRoutes: Sendable {
    private let source: ServiceSource<any SwitchServices>
    private let settings: LiveSettings
    private let operations: Operations
    private let certificates: NodeCertificates
    private let draining: DrainState
    /// Held on loop 0 while the native transport is toggled or a drain starts, so that their steps do not interleave.
    private let transportChanges: SerialGate = SerialGate()

    init(
        _ lifecycle: NodeLifecycle, settings: LiveSettings, operations: Operations, certificates: NodeCertificates,
        draining: DrainState
    ) {
        self.source = ServiceSource(lifecycle) { $0 }
        self.settings = settings
        self.operations = operations
        self.certificates = certificates
        self.draining = draining
    }

    var routes: [AdminRoute] {
        clientSwitches + [
            .get("/gossip") { (_) throws(AdminFailure) in
                .record(["running": .boolean(try await self.source.current().services.gossip.isGossipRunning())])
            },
            .change("/gossip/enable") { (_) throws(AdminFailure) in try self.servicesUnlessDraining().gossip.start() },
            .change("/gossip/disable") { (_) throws(AdminFailure) in
                await (try self.servicesUnlessDraining()).gossip.stop()
            },
            .get("/backup") { (_) throws(AdminFailure) in
                .record(["running": .boolean(self.settings.current[.incrementalBackups])])
            },
            .get("/autocompaction") { (request) throws(AdminFailure) in try await self.automaticCompaction(request) },
            .change("/autocompaction/enable") { (request) throws(AdminFailure) in
                try await self.setAutomaticCompaction(true, request)
            },
            .change("/autocompaction/disable") { (request) throws(AdminFailure) in
                try await self.setAutomaticCompaction(false, request)
            },
            .change("/certificates/reload") { (_) throws(AdminFailure) in
                guard try await withAdminFailure({ try await self.certificates.reload() }) else {
                    throw .invalid("No port of this node has a certificate.")
                }
            },
            .work("/drain") { (_) throws(AdminFailure) in try await self.drain() },
            .work("/replaybatchlog") { (_) throws(AdminFailure) in
                let batchLog: BatchLog = try self.servicesUnlessDraining().coordination.batchLog
                return self.operations.begin("replaybatchlog") { _ in
                    await batchLog.replay()
                    return .record(["batches_left": .integer(batchLog.batchCount)])
                }
            },
        ]
    }

    /// Throws once a drain has started.
    private func servicesUnlessDraining() throws(AdminFailure) -> any SwitchServices {
        let services: any SwitchServices = try source.current().services
        try draining.requireNotDraining()
        return services
    }

    /// Rejects a toggle during startup, which would override it by opening the native transport. Repair starts last, so
    /// it marks the end of startup.
    private func requireStarted(_ services: any SwitchServices) async throws(AdminFailure) {
        if await services.clientListener.isOpen || services.repair.current != nil { return }
        throw .unavailable(services.staleRowsWaitReason ?? "The node is starting or joining the ring.")
    }

    private var clientSwitches: [AdminRoute] {
        [
            .get("/binary") { (_) throws(AdminFailure) in
                .record(["running": .boolean(await (try self.source.current()).services.clientListener.isOpen)])
            },
            .change("/binary/enable") { (_) throws(AdminFailure) in
                await self.transportChanges.enter()
                defer { self.transportChanges.leave() }
                let services: any SwitchServices = try self.servicesUnlessDraining()
                try await self.requireStarted(services)
                if services.metadata.current?.member(NodeID(services.local.hostID))?.state == .left {
                    throw AdminFailure.unavailable("The node has left the ring and cannot accept clients.")
                }
                try await withAdminFailure { try await services.clientListener.open() }
                services.gossip.publish(.nativeReady, "true")
                services.log.notice("Native transport enabled")
            },
            .change("/binary/disable") { (_) throws(AdminFailure) in
                await self.transportChanges.enter()
                defer { self.transportChanges.leave() }
                let services: any SwitchServices = try self.servicesUnlessDraining()
                try await self.requireStarted(services)
                services.gossip.publish(.nativeReady, "false")
                await services.clientListener.close()
                await services.drainClients()
                services.log.notice("Native transport disabled")
            },
        ]
    }

    private func automaticCompaction(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let engine: StorageEngine = try source.current().services.engine
        let tables: [TableDefinition] = try source.chosenTables(request)
        let running: [UUID] = try await withAdminFailure { try await engine.tablesWithAutoCompaction(tables.map(\.id)) }
        let all: [JSONValue] = tables.map { table in
            .record([
                "keyspace": .string(table.keyspace), "table": .string(table.name),
                "running": .boolean(running.contains(table.id)),
            ])
        }
        return .record(["running": .boolean(running.count == tables.count), "tables": .array(all)])
    }

    private func setAutomaticCompaction(_ isEnabled: Bool, _ request: HTTPRequest) async throws(AdminFailure) {
        let engine: StorageEngine = try source.current().services.engine
        let ids: [UUID] = try source.chosenTables(request).map(\.id)
        try await withAdminFailure { try await engine.setAutoCompactionEnabled(isEnabled, tables: ids) }
    }

    /// Disconnects from clients and peers and flushes everything, so that the next startup has nothing to replay. The
    /// process keeps serving its admin port until it is stopped.
    private func drain() async throws(AdminFailure) -> Job {
        await transportChanges.enter()
        defer { transportChanges.leave() }
        let services: any SwitchServices = try source.current().services
        try await requireStarted(services)
        guard draining.begin() else { throw .unavailable("The node is already draining or drained.") }
        return operations.begin("drain") { [self] operation in
            operation.note("clients")
            await services.clientListener.close()
            await services.drainClients()
            operation.note("the other nodes")
            await services.views.stopBackgroundWork()
            await services.coordination.batchLog.stop()
            await services.group.consensus.transactions.sweeper.stop()
            await services.gossip.stop()
            await services.delivery.stop()
            await services.metadata.stop()
            let failedRemoval: (any Error)? = await services.schema.finishRemovals()
            await services.messages.service.stop()
            await services.backups.archiver.stop()
            operation.note("hints and memtables")
            await services.hints.close()
            try await services.engine.flush()
            if let failedRemoval {
                throw AdminFailure.unavailable(
                    "All memtables are flushed, but a dropped table could not be saved and removed. Check the disk, and "
                        + "then stop the node, which tries again. \(StorageFailure.message(failedRemoval))")
            }
            draining.finish()
            services.log.notice("Drained")
            return .object([])
        }
    }
}

/// The node services that `SwitchRoutes` uses.
protocol SwitchServices: Sendable {
    var views: NodeViews { get }
    var backups: BackupService { get }
    var local: LocalNode { get }
    var repair: NodeRepair { get }
    var messages: NodeMessages { get }
    var metadata: MetadataLog { get }
    var engine: StorageEngine { get }
    var coordination: NodeCoordination { get }
    var group: ShardGroup { get }
    var gossip: GossipLoop { get }
    var hints: HintStore { get }
    var delivery: HintDelivery { get }
    var schema: LiveSchema { get }
    var clientListener: any ClientListener { get }
    var log: Logger { get }
    var staleRowsWaitReason: String? { get }
    func drainClients() async
}

extension Node.Services: SwitchServices {}
