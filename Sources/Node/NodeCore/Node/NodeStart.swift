import AntiEntropy
import Backup
import CQL
import ChangeFeeds
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Logging
import NodeRuntime
import Primitives
import Query
import RingChanges
import Storage
import Views

/// The startup sequence of a node.
struct NodeStart {
    let configuration: NodeConfiguration
    let host: Host
    let logs: NodeLog
    let log: Logger
    /// Called when the node needs to be restarted.
    let requestRestart: (@Sendable () -> Void)?
    let storage: StorageWatch
    /// The components opened so far.
    let shutdownSequence = ShutdownSequence()
    /// The periodic work that belongs to no component.
    let watches: TaskSet

    /// How long a node looks for its cluster before startup fails.
    private static let joinTimeout: Duration = .seconds(60)

    /// Terminates the process; nil if the node does not have its own process.
    let die: (@Sendable () -> Void)?

    init(
        _ configuration: NodeConfiguration, _ host: Host, _ logs: NodeLog,
        requestRestart: (@Sendable () -> Void)? = nil,
        die: (@Sendable () -> Void)? = nil
    ) {
        self.requestRestart = requestRestart
        self.die = die
        self.configuration = configuration
        self.host = host
        self.logs = logs
        self.log = logs.logger("node")
        self.storage = StorageWatch(logs.logger("storage"), host.time)
        self.watches = TaskSet(host)
        shutdownSequence.add(.watches) { [watches] in await watches.stop() }
    }

    /// - Parameter admin: notified when the node has started.
    func run(_ admin: any NodeManagement, _ makeTransport: ClientTransport.Factory) async throws -> Node {
        admin.stalls.watch(host, log)
        do {
            return try await start(admin, makeTransport)
        } catch {
            await shutdownSequence.close()
            throw error
        }
    }

    private func start(_ admin: any NodeManagement, _ makeTransport: ClientTransport.Factory) async throws -> Node {
        let folder: String = configuration.dataDirectory
        logStartup(folder)
        let access: AccessOptions = try configuration.access()
        let ports = PortSecurity(configuration, host, log, admin.certificates)
        let security: (any TransportSecurity)? = try await ports.clients()
        try await lockDataDirectory(folder)
        let local = try await identity(folder)
        let membership = try await joinCluster(local, folder, ports)
        let repair = try await NodeRepair.open(
            directory: folder + "/metadata", host: host, local: NodeID(local.hostID), metadata: membership.metadata)
        let (schema, engine, staging) = try await openTables(local, membership, repair)
        let catalog = Catalog(schema, localDatacenter: local.dataCenter, functions: configuration.functionCatalog)
        let data = try await coordinate(local, membership, engine, repair)
        try await startFeeds(data.changes, schema)
        let views: NodeViews = try await startViews(data, schema)
        let streams: NodeStreams = makeStreams(local, membership, data, engine, repair)
        let ring = makeRing(local, membership, data, streams, repair, views)
        let authenticator = Authenticator(access, datacenter: local.dataCenter, on: host, logs.logger("access"))
        admin.attach(authenticator) { [lag = data.coordination.lag, host] in await lag.catchUp(of: host) }
        let transport: any ClientTransport = makeTransport(configuration, authenticator, host, logs)
        let sessions: [any ClientSessions] = transport.sessions
        let watch = ClusterWatch(
            local: NodeID(local.hostID), time: host.time, notifyClients: NodeStart.eventBroadcaster(sessions, host))
        let context = try await makeContext(local, membership, data, watch, sessions, authenticator, admin)
        let group = ShardGroup(
            engine: engine, host: host, node: context, catalog: catalog, coordination: data.coordination,
            consensus: data.consensus, limits: configuration.execution)
        let statements: [StatementService] = makeStatements(group, authenticator)
        try await watchLogs(of: group)
        streams.yield(toClientsOf: group)
        let live = LiveSchema(
            catalog: catalog, localDatacenter: local.dataCenter, group: group, removals: membership.metadata.removals,
            notifyClients: schemaChangeBroadcaster(sessions, admin))
        finishRemovalsAtShutdown(live)
        let backups: BackupService = try await openBackups(membership, data, streams, repair, staging)
        await membership.follower.attach(
            MetadataFollower.Services(
                coordination: data.coordination, gossip: data.gossip, hints: data.hints, delivery: data.delivery,
                schema: live, storage: engine, watch: watch, ring: ring, seeds: membership.seeds, views: views,
                changes: data.changes,
                access: NodeAccess(authenticator, statements, sessions, on: host), backups: backups,
                repair: repair))
        try await watchIdentity(membership, data, engine, repair)
        // Create the healer before gossip, so that no peer sees this node as up without seeing that it is incomplete.
        let healer: RangeHealer = makeHealer(streams, data, repair, views, ring.confidence)
        await beginGossip(data, membership, watch)
        let clocks = try await watchClocks(local, membership, data.condition)
        let services = Node.Services(
            host: host, configuration: configuration, local: local, messages: membership.messages,
            metadata: membership.metadata, engine: engine, coordination: data.coordination, gossip: data.gossip,
            hints: data.hints, delivery: data.delivery, schema: live, repair: repair, clocks: clocks, watch: watch,
            condition: data.condition, ring: ring, streams: streams, healer: healer, views: views,
            group: group, authenticator: authenticator, statements: statements, sessions: sessions,
            clientListener: transport.makeListener(
                at: membership.configuredNative, security: security, statements: statements),
            audit: AuditSwitch(statements, sessions, at: membership.internode, on: host, logs),
            backups: startJobs(of: backups), log: log)
        return try await serve(services, membership, admin, context, data.changes)
    }

    private func startFeeds(_ changes: NodeChanges, _ schema: Schema) async throws {
        shutdownSequence.add(.changes) { changes.stop() }
        try await changes.start(schema)
    }

    /// Acquires the node's token ranges, and starts accepting clients.
    private func serve(
        _ services: Node.Services, _ membership: ClusterMembership, _ admin: any NodeManagement, _ context: NodeContext,
        _ changes: NodeChanges
    )
        async throws -> Node
    {
        addShutdownSteps(of: services)
        let clock: DataClock = services.coordination.services.clock.data
        try await services.engine.setAgreedSeconds { clock.replacement.map { $0 / 1_000_000 } }
        try await services.audit.configure(configuration)
        try await connectAdmin(admin, services, context)
        try await acquireRanges(membership, services, changes)
        try await openClientPort(services, membership)
        watchStorage(services)
        return begin(services, membership, admin)
    }

    private func logStartup(_ folder: String) {
        log.info(
            "Starting",
            metadata: [
                "data.directory": "\(folder)", "shards": "\(host.loops.count)",
                "release.version": "\(ServerVersions.release)", "martlet.release": "\(Release.name)",
            ])
    }

    /// Locks the data directory, before anything is written to it or sent to peers under its identity.
    private func lockDataDirectory(_ folder: String) async throws {
        if folder.isEmpty {
            throw ConfigurationError(
                "data_file_directories (--data-dir) is empty: set it to the node's data directory.")
        }
        try await host.disk.createDirectory(folder)
        try await host.disk.lockDirectory(folder)
        shutdownSequence.add(.dataDirectory) { [host] in await host.disk.unlockDirectory(folder) }
        await SpaceReserve(in: folder, disk: host.disk).release()
        try await NodeEncryption(configuration, on: host).prepare(log)
        if configuration[.timestampsWithoutZone] == "local" {
            LocalZone.use { [time = host.time] in time.secondsAheadOfUTC(whenShowing: $0) }
        }
    }

    private func addShutdownSteps(of services: Node.Services) {
        shutdownSequence.add(.clients) {
            await services.clientListener.close()
            await services.drainClients()
        }
        shutdownSequence.add(.audit) { await services.audit.close() }
        shutdownSequence.add(.repair) { await services.repair.stop() }
        shutdownSequence.add(.ring) { await services.ring.stop() }
        shutdownSequence.add(.healer) { await services.healer.stop() }
        shutdownSequence.add(.streams) { await services.streams.stop() }
    }

    private func acquireRanges(_ membership: ClusterMembership, _ services: Node.Services, _ changes: NodeChanges)
        async throws
    {
        try await waitUntilStaleRowsAreGone(services)
        healWhileJoining(services)
        try await acquireTokens(services.local, membership, services.ring, changes)
        try await fillGainedRanges(services)
        try await beginViews(services)
    }

    /// Starts the background tasks that run for the life of the node.
    private func begin(_ services: Node.Services, _ membership: ClusterMembership, _ admin: any NodeManagement) -> Node
    {
        services.repair.begin(
            membership.messages.service, services.gossip.liveness, host, configuration.continuousRepair)
        let seedWatch = SeedWatch(
            metadata: membership.metadata, liveness: services.gossip.liveness, seeds: membership.seeds, host: host,
            condition: services.condition, log: logs.logger("cluster"), requestRestart: requestRestart)
        log.info(
            "Startup complete",
            metadata: ["cluster.name": "\(services.local.clusterName)", "host.id": "\(services.local.hostID)"])
        let keyMigration = LegacyKeyMigration(group: services.group, host: host, log: log)
        let upgrades = UpgradeWatch(services, logs.logger("cluster"))
        let certificates = CertificateWatch(admin.certificates, host, log)
        let lag = MetadataLagWatch(
            lag: services.coordination.lag, metadata: membership.metadata, condition: services.condition, host: host)
        watches.start("publish the load") { await NodeLoad.publish(of: services) }
        watches.start("put keys in order") { await keyMigration.run() }
        watches.start("watch upgrades") { await upgrades.run() }
        watches.start("watch certificates") { await certificates.run() }
        watches.start("remove old snapshots") { await admin.expireSnapshots(on: services.host) }
        watches.start("watch seeds") { await seedWatch.run() }
        watches.start("watch metadata lag") { await lag.run() }
        DiskWatch(services).start(in: watches)
        return Node(services, admin, shutdownSequence)
    }

    /// Connects the admin service, so that operators can observe the node before it accepts clients.
    private func connectAdmin(_ admin: any NodeManagement, _ services: Node.Services, _ context: NodeContext)
        async throws
    {
        context.runBackup.bind { [backups = services.backups] plan, request in
            try await BackupCommands(backups, request.login?.principal).execute(plan, request.cancellation)
        }
        admin.slowRequests.setLogger(logs.logger("sessions"))
        services.startSlowRequestLog(admin.slowRequests, from: configuration)
        try await admin.started(services, logs)
        admin.startHistory(of: services, in: watches)
    }

    private func identity(_ folder: String) async throws -> LocalNode {
        try await requireNoRefusal()
        for case .corrupt(let path, let reason) in await DurableRecord.restoreCorrupt(
            in: folder + "/metadata", disk: host.disk)
        {
            log.warning(
                "Restored a corrupt file from its redundant copy",
                metadata: ["path": "\(path)", "reason": "\(reason)"])
        }
        var settings = LocalNode.Settings(
            clusterName: configuration[.clusterName], dataCenter: configuration[.dataCenter],
            rack: configuration[.rack], tokenCount: configuration[.numTokens])
        settings.tokens = try configuration.initialTokens()
        let hasData: Bool = try await StorageEngine.hasData(configuration.storage, on: host.disk)
        return try await LocalNodeFile(disk: host.disk, directory: folder + "/metadata")
            .start(settings, hasData: hasData, time: host.time, entropy: host.entropy)
    }

    // MARK: The cluster

    /// This node's addresses, messaging and metadata as a member of the cluster.
    struct ClusterMembership {
        let messages: NodeMessages
        let metadata: MetadataLog
        let follower: MetadataFollower
        let internode: SocketAddress
        let listen: SocketAddress
        let configuredNative: SocketAddress
        let native: SocketAddress
        let seeds: SeedDirectory
        let identity: IdentityWatch
    }

    private var founding: MetadataSettings.Founding {
        switch configuration[.foundCluster] {
        case "always": .immediately
        case "never": .never
        default: .afterWaitingForSeeds
        }
    }

    private var metadataSettings: MetadataLog.Settings {
        var settings: MetadataLog.Settings = MetadataLog.Settings()
        settings.foundingSchema = SystemTables.initialSchema
        settings.founding = founding
        settings.cloneName = configuration[.cloneName]
        return settings
    }

    private func joinCluster(_ local: LocalNode, _ folder: String, _ ports: PortSecurity) async throws
        -> ClusterMembership
    {
        let listenAddress = try await NodeAddresses.resolve(
            configuration[.listenAddress], configuration[.storagePort], host)
        let configuredNative = try await NodeAddresses.resolve(
            configuration[.rpcAddress], configuration[.nativeTransportPort], host)
        let settings = try await ports.secured(configuration.messages)
        let messages = try await NodeMessages(
            settings, local, at: listenAddress, directory: folder + "/metadata", host, logs.logger("internode"))
        let listen: SocketAddress
        do {
            listen = try await messages.start(local)
        } catch NetworkError.addressInUse(let address) {
            throw ConfigurationError(
                "The internode address \(address) is in use, possibly by another node; choose another with "
                    + "listen_address and storage_port.")
        }
        shutdownSequence.add(.messages) { await messages.service.stop() }
        let internode = try await NodeAddresses.reachable(
            listen, configuration[.broadcastAddress], setting: "broadcast_address", host)
        messages.identify(local, at: internode, clusterID: UUID(high: 0, low: 0))
        let native = try await self.native(configuredNative)
        let metadata = MetadataLog(
            host: host, messenger: messages.service, directory: folder + "/metadata",
            identity: MetadataLog.Identity(
                local, internode: internode, native: native, releaseVersion: ServerVersions.release,
                formats: configuration.formats, name: configuration[.nodeName]),
            settings: metadataSettings)
        shutdownSequence.add(.metadata) { await metadata.stop() }
        let follower = MetadataFollower(local, at: internode, messages, host, logs.logger("cluster"))
        await metadata.listen { [addresses = logs.addresses] in
            addresses.follow($0.members)
            await follower.follow($0)
        }
        messages.listen(metadata)
        let seeds = try SeedDirectory(configuration, host, logs.logger("cluster"))
        let skipsBootstrap: @Sendable (ClusterMetadata) -> Bool = try mayJoinWithoutBootstrap(NodeID(local.hostID))
        let hasData: Bool = try await StorageEngine.hasData(configuration.storage, on: host.disk)
        log.info("Looking for the cluster", metadata: ["seeds": "\(configuration[.seeds])"])
        let identity: IdentityWatch = try await claimIdentity(local, at: internode, messages, metadata, seeds)
        let found = try await metadata.start(
            seeds: { await seeds.resolve() }, timeout: NodeStart.joinTimeout, hasData: hasData,
            joins: skipsBootstrap,
            retries: { [log] in log.warning("The node cannot join yet; retrying", metadata: ["reason": "\($0)"]) })
        if found.member(NodeID(local.hostID)) != nil {
            // A peer that is behind the placement this node knew when it stopped has missed data movements.
            await messages.service.requirePlacement(of: found.placementEpoch)
        }
        warnAboutNodeName(found, NodeID(local.hostID))
        let hasFounded: Bool = await metadata.hasFounded
        log.info(
            hasFounded ? "The node has founded a new cluster" : "The node has found its cluster",
            metadata: [
                "cluster.id": "\(found.clusterID)", "epoch": "\(found.epoch)", "internode.address": "\(internode)",
            ])
        return ClusterMembership(
            messages: messages, metadata: metadata, follower: follower, internode: internode, listen: listen,
            configuredNative: configuredNative, native: native, seeds: seeds, identity: identity)
    }

    private func native(_ listening: SocketAddress) async throws -> SocketAddress {
        try await NodeAddresses.reachable(
            listening, configuration[.broadcastRPCAddress], setting: "broadcast_rpc_address", host)
    }

    /// The components that exchange data with peers.
    struct DataServices {
        let coordination: NodeCoordination
        let consensus: NodeConsensus
        let gossip: GossipLoop
        let hints: HintStore
        let delivery: HintDelivery
        let condition: HealthReporter
        let changes: NodeChanges
    }

    private func coordinate(
        _ local: LocalNode, _ membership: ClusterMembership, _ engine: StorageEngine, _ repair: NodeRepair
    ) async throws -> DataServices {
        let id = NodeID(local.hostID)
        let liveness = Liveness(local: id)
        await membership.metadata.follow(liveness)
        let hintLog: Logger = logs.logger("hints")
        let hints = try await HintStore.open(host: host, options: configuration.hints) { problem in
            hintLog.warning("Hints need attention", metadata: ["reason": "\(problem)"])
            switch problem {
            case .lost, .corrupt, .unreadable, .missing: repair.missed.noteUnknownLoss()
            default: break
            }
        } saveMarks: {
            await repair.saveMarks { hintLog.warning("Cannot record missed writes", metadata: ["reason": "\($0)"]) }
        }
        shutdownSequence.add(.hints) { await hints.close() }
        switch hints.loss {
        case .crash(let tables): repair.noteCrash(coordinated: tables)
        case .unknown: repair.hintsWereLost()
        case nil: break
        }
        guard let paxos = PaxosTable(SystemTables.paxos) else {
            throw ConfigurationError("The schema of system.paxos is not the one that this release expects.")
        }
        let truncations: TruncationTimes = membership.identity.exchange.truncations
        let coordination = NodeCoordination(
            NodeCoordination.Services(
                host: host, local: id, liveness: liveness, messages: membership.messages.service,
                clock: membership.messages.clock, hints: hints, truncations: truncations, batches: SystemTables.batches,
                missed: repair.missed,
                repairWatermark: repair.tokenWatermark,
                stages: [.feed, .views], applied: membership.follower.applied, additive: membership.metadata.additive,
                generation: local.generation),
            engine: engine,
            topology: membership.metadata.current.map { Topology($0, local: id) } ?? Topology(members: [], local: id),
            writeTimeout: configuration.execution.timeouts.write,
            counterWriteTimeout: configuration.execution.timeouts.counterWrite,
            batchLog: configuration.batchLog(reportingTo: log))
        repair.register(coordination, engine, membership.messages.service, host)
        let gossip = GossipLoop(
            local: id, generation: local.generation, host: host, messenger: membership.messages.service,
            liveness: liveness, settings: configuration.gossip)
        let delivery = HintDelivery(
            store: hints, host: host, messenger: membership.messages.service, liveness: liveness,
            metadata: membership.metadata, coordination: coordination, missed: repair.missed)
        return DataServices(
            coordination: coordination, consensus: NodeConsensus(coordination, table: paxos), gossip: gossip,
            hints: hints, delivery: delivery,
            condition: HealthReporter(gossip, log),
            changes: NodeChanges(coordination, directory: repair.directory, log: logs.logger("changes")))
    }

    /// Measures this node's clock skew against its peers before clients connect.
    private func watchClocks(
        _ local: LocalNode, _ membership: ClusterMembership, _ condition: HealthReporter
    ) async throws -> ClockSkewMonitor {
        let metadata: MetadataLog = membership.metadata
        let log: Logger = logs.logger("cluster")
        let watch = ClockSkewMonitor(
            clock: membership.messages.clock.data, local: NodeID(local.hostID), host: host,
            messenger: membership.messages.service, directory: configuration.dataDirectory + "/metadata",
            members: { metadata.current?.members.filter { $0.state != .left }.map(\.id) ?? [] },
            changed: { [service = membership.messages.service] skew in
                service.follow(skew)
                condition.note(.time, skew.fault)
                NodeStart.logClockSkew(skew, log)
            })
        shutdownSequence.add(.clocks) { await watch.stop() }
        try await watch.start()
        return watch
    }

    private static func logClockSkew(_ skew: ClockSkew, _ log: Logger) {
        for other in skew.skewedPeers {
            log.warning(
                "Clock skew between two nodes; synchronize the clocks, for example with NTP",
                metadata: [
                    "host.id": "\(other.node)", "its.clock": "\(ClockSkew.describeOffset(other.aheadMicroseconds))",
                ])
        }
        if skew.skewedPeers.isEmpty { log.notice("Node clocks are synchronized again") }
    }

    // MARK: Clients

    private func makeStatements(_ group: ShardGroup, _ authenticator: Authenticator) -> [StatementService] {
        let log: Logger = logs.logger("sessions")
        return group.executors.map { StatementService($0, authenticator, log, logs.addresses) }
    }

    private static func eventBroadcaster(_ sessions: [any ClientSessions], _ host: Host) -> @Sendable (Event) -> Void {
        { event in
            for (index, shard) in sessions.enumerated() {
                host.loops[index].execute { shard.broadcast(event) }
            }
        }
    }

    private func schemaChangeBroadcaster(
        _ sessions: [any ClientSessions], _ admin: any NodeManagement
    ) -> @Sendable (SchemaChange) -> Void {
        let log: Logger = logs.logger("schema")
        let notifyClients: @Sendable (Event) -> Void = NodeStart.eventBroadcaster(sessions, host)
        return { change in
            log.info("The schema changed", metadata: change.metadata)
            admin.schemaChanged(change)
            notifyClients(.schema(change))
        }
    }

    /// Opens the client port and gossips readiness. Closes the port again once the node has left the ring.
    private func openClientPort(_ services: Node.Services, _ membership: ClusterMembership) async throws {
        do {
            try await services.group.run(on: 0) { executor in try await executor.restoreStatements() }
        } catch {
            log.warning(
                "Prepared statements were invalidated; drivers prepare them again automatically",
                metadata: ["reason": "\(StorageFailure.message(error))"])
        }
        try await setUpAccessControl(services)
        let log: Logger = self.log
        services.ring.whenGone {
            log.warning("The node has left the ring and no longer accepts clients")
            await services.clientListener.close()
            await services.drainClients()
        }
        try await services.clientListener.open()
        log.info(
            "Starting listening for CQL clients", metadata: ["client.address": "\(services.clientListener.address)"])
        try await membership.metadata.setNativeAddress(at: try await native(services.clientListener.address))
        // An operator may have closed the port meanwhile.
        if await services.clientListener.isOpen { services.gossip.publish(.nativeReady, "true") }
    }
}
