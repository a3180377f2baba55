import AdminProtocol
import Backup
import Cluster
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
    private let source: PartsSource<any SwitchParts>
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
        self.source = PartsSource(lifecycle) { $0 }
        self.settings = settings
        self.operations = operations
        self.certificates = certificates
        self.draining = draining
    }

    var routes: [AdminRoute] {
        clientSwitches + [
            .get("/gossip") { (_) throws(AdminFailure) in
                .record(["running": .boolean(await self.gossips(try self.source.current().parts))])
            },
            .change("/gossip/enable") { (_) throws(AdminFailure) in try self.serving().gossip.start() },
            .change("/gossip/disable") { (_) throws(AdminFailure) in await (try self.serving()).gossip.stop() },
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
                let batchLog: BatchLog = try self.serving().coordination.batchLog
                return self.operations.begin("replaybatchlog") { _ in
                    await batchLog.replay()
                    return .record(["batches_left": .integer(batchLog.batchCount)])
                }
            },
        ]
    }

    private func gossips(_ parts: any SwitchParts) async -> Bool { await parts.gossip.isGossipRunning() }

    /// Returns the node's components. Throws once a drain has started.
    private func serving() throws(AdminFailure) -> any SwitchParts {
        let parts: any SwitchParts = try source.current().parts
        try draining.requireNotDraining()
        return parts
    }

    /// Startup opens the native transport once the node has its ranges, overriding any toggle. Repair starts last.
    private func requireStarted(_ parts: any SwitchParts) async throws(AdminFailure) {
        if await parts.clientListener.isOpen || parts.repair.current != nil { return }
        throw .unavailable(parts.staleRowsWait ?? "The node is starting or joining the ring.")
    }

    // MARK: Clients

    private var clientSwitches: [AdminRoute] {
        [
            .get("/binary") { (_) throws(AdminFailure) in
                .record(["running": .boolean(await (try self.source.current()).parts.clientListener.isOpen)])
            },
            .change("/binary/enable") { (_) throws(AdminFailure) in
                await self.transportChanges.enter()
                defer { self.transportChanges.leave() }
                let parts: any SwitchParts = try self.serving()
                try await self.requireStarted(parts)
                if parts.metadata.current?.member(NodeID(parts.local.hostID))?.state == .left {
                    throw AdminFailure.unavailable("The node has left the ring and cannot accept clients.")
                }
                try await withAdminFailure { try await parts.clientListener.open() }
                parts.gossip.publish(.nativeReady, "true")
                parts.log.notice("Native transport enabled")
            },
            .change("/binary/disable") { (_) throws(AdminFailure) in
                await self.transportChanges.enter()
                defer { self.transportChanges.leave() }
                let parts: any SwitchParts = try self.serving()
                try await self.requireStarted(parts)
                parts.gossip.publish(.nativeReady, "false")
                await parts.clientListener.close()
                await parts.drainClients()
                parts.log.notice("Native transport disabled")
            },
        ]
    }

    // MARK: Compaction

    private func automaticCompaction(_ request: HTTPRequest) async throws(AdminFailure) -> JSONValue {
        let engine: StorageEngine = try source.current().parts.engine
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
        let engine: StorageEngine = try source.current().parts.engine
        let ids: [UUID] = try source.chosenTables(request).map(\.id)
        try await withAdminFailure { try await engine.setAutoCompactionEnabled(isEnabled, tables: ids) }
    }

    // MARK: Draining

    /// Disconnects from clients and peers and flushes everything, so that the next startup has nothing to replay. The
    /// process keeps serving its admin port until it is stopped.
    private func drain() async throws(AdminFailure) -> Operation {
        await transportChanges.enter()
        defer { transportChanges.leave() }
        let parts: any SwitchParts = try source.current().parts
        try await requireStarted(parts)
        guard draining.begin() else { throw .unavailable("The node is already draining or drained.") }
        return operations.begin("drain") { [self] operation in
            operation.note("clients")
            await parts.clientListener.close()
            await parts.drainClients()
            operation.note("the other nodes")
            await parts.views.stopBackgroundWork()
            await parts.coordination.stopReplays()
            await parts.gossip.stop()
            await parts.delivery.stop()
            await parts.metadata.stop()
            await parts.messages.service.stop()
            await parts.backups.archiver.stop()
            operation.note("hints and memtables")
            await parts.hints.close()
            try await parts.engine.flush()
            draining.finish()
            parts.log.notice("Drained")
            return .object([])
        }
    }
}

/// The parts of a node that `SwitchRoutes` uses.
protocol SwitchParts: Sendable {
    var views: NodeViews { get }
    var backups: BackupService { get }
    var local: LocalNode { get }
    var repair: NodeRepair { get }
    var messages: NodeMessages { get }
    var metadata: MetadataLog { get }
    var engine: StorageEngine { get }
    var coordination: NodeCoordination { get }
    var gossip: GossipLoop { get }
    var hints: HintStore { get }
    var delivery: HintDelivery { get }
    var clientListener: any ClientListener { get }
    var log: Logger { get }
    var staleRowsWait: String? { get }
    func drainClients() async
}

extension Node.Parts: SwitchParts {}
