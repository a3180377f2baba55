package import Cluster
package import DataModel
package import Environment
package import Primitives
package import Storage

/// The coordinators of one shard, which execute statements on both the fast and the general path.
///
/// Confined to its loop; `Sendable` is unchecked for that reason.
public final class ShardCoordination: @unchecked Sendable {
    public let view: ClusterView
    /// This node as a replica, on this shard.
    public let replica: ReplicaShard
    public let writes: WriteCoordinator
    package let reads: ReadCoordinator
    public let rowReads: RowReads
    package let counters: CounterCoordinator
    package let batches: BatchCoordinator

    init(
        _ writes: WriteCoordinator, _ batches: BatchCoordinator, node: NodeReplica,
        host: Host, generation: Int32
    ) {
        let view: ClusterView = writes.view
        let loop: any Loop = writes.replica.store.loop
        self.view = view
        self.replica = writes.replica
        self.writes = writes
        self.batches = batches
        self.reads = ReadCoordinator(view: view, node: node, host: host, loop: loop)
        self.rowReads = RowReads(view: view, replica: writes.replica)
        self.counters = CounterCoordinator(
            view: view, replica: writes.replica, writes: writes, host: host, generation: generation)
    }
}

/// This node as a replica and as a coordinator, over all its shards.
///
///     statements ─▶ ShardCoordination ─┬─▶ ReplicaShard of this node
///                                      └─▶ messages ─▶ ReplicaVerbs of other nodes
package final class NodeCoordination: Sendable {
    package let incomplete: IncompleteNodes = IncompleteNodes()
    /// The services that coordination depends on.
    package struct Services: Sendable {
        package var host: Host
        package var local: NodeID
        package var liveness: Liveness
        package var messages: MessageService
        package var clock: HybridClock
        package var hints: HintStore
        package var truncations: TruncationTimes
        package var batches: BatchTable
        /// Notified of dropped hints.
        package var missed: MissedWrites?
        package var repairWatermark: ReplicaShard.RepairWatermark
        /// The write stages that will be bound to each replica shard.
        package var stages: WriteStages
        /// The cluster metadata epoch that this node has applied.
        package var applied: AppliedEpoch
        package var additive: AdditiveEdits
        /// This node's generation, which is greater than at any earlier start.
        package var generation: Int32

        package init(
            host: Host, local: NodeID, liveness: Liveness, messages: MessageService, clock: HybridClock,
            hints: HintStore, truncations: TruncationTimes, batches: BatchTable, missed: MissedWrites?,
            repairWatermark: @escaping ReplicaShard.RepairWatermark, stages: WriteStages,
            applied: AppliedEpoch = AppliedEpoch(), additive: AdditiveEdits = AdditiveEdits(), generation: Int32 = 0
        ) {
            self.host = host
            self.local = local
            self.liveness = liveness
            self.messages = messages
            self.clock = clock
            self.hints = hints
            self.truncations = truncations
            self.batches = batches
            self.missed = missed
            self.repairWatermark = repairWatermark
            self.stages = stages
            self.applied = applied
            self.additive = additive
            self.generation = generation
        }

        func replica(
            _ store: ShardStore, _ view: ClusterView, writeTimeout: Duration, counterWriteTimeout: Duration
        ) -> ReplicaShard {
            ReplicaShard(
                store: store, host: host, view: view, truncations: truncations, missed: missed,
                repairWatermark: repairWatermark, stages: stages, writeTimeout: writeTimeout,
                counterWriteTimeout: counterWriteTimeout)
        }

        package func makeHintWriter(_ replica: ReplicaShard) -> any HintSink {
            ShardHintWriter(store: hints, replica: replica, missed: missed)
        }
    }

    package let services: Services
    package let replica: NodeReplica
    package let shards: [ShardCoordination]
    /// Resolves table IDs for messages from other nodes and for batchlog replay.
    package let tables: TableDirectory
    package let batchLog: BatchLog
    package let truncation: TruncationCoordinator
    package let lag: MetadataLag
    private let verbs: [ReplicaVerbs]
    private let rowVerbs: [RowReadVerb]

    /// - Parameters:
    ///   - writeTimeout: how long a write waits for the local commit log; counters use `counterWriteTimeout`.
    ///   - batchLog: the batchlog replay options, except for the age at which batches become stale.
    package init(
        _ services: Services, engine: StorageEngine, topology: Topology, writeTimeout: Duration = .seconds(2),
        counterWriteTimeout: Duration = .seconds(5), batchLog: BatchLog.Options = BatchLog.Options()
    ) {
        let host: Host = services.host
        let views: [ClusterView] = services.messages.shards.map { messages in
            ClusterView(
                local: services.local, topology: topology, liveness: services.liveness, messages: messages,
                clock: services.clock)
        }
        let replicas: [ReplicaShard] = zip(engine.shards, views).map { store, view in
            services.replica(store, view, writeTimeout: writeTimeout, counterWriteTimeout: counterWriteTimeout)
        }
        let writers: [WriteCoordinator] = zip(views, replicas).map { view, shard in
            WriteCoordinator(view: view, replica: shard, hints: services.makeHintWriter(shard))
        }
        let tables = TableDirectory()
        let replica = NodeReplica(
            shards: replicas, host: host,
            handover: zip(views, replicas).map { view, shard in
                HandoverWrites(view: view, tables: { tables.find($0) }, hints: services.makeHintWriter(shard))
            }, tables: { tables.find($0) })
        let writes = PartitionWrites(node: replica, writers: writers)
        var batchOptions: BatchLog.Options = batchLog
        batchOptions.writeTimeout = writeTimeout
        let truncations: TruncationTimes = services.truncations
        let log = BatchLog(
            table: services.batches, node: replica, writes: writes, clock: services.clock, host: host,
            options: batchOptions,
            tables: { tables.find($0) }, truncatedAt: { truncations.time(of: $0) })
        (self.services, self.replica, self.tables, self.batchLog) = (services, replica, tables, log)
        let lag: MetadataLag = MetadataLag(services, fences: replicas.map(\.admission.fence))
        self.lag = lag
        self.truncation = TruncationCoordinator(
            local: services.local, engine: engine, times: truncations, clock: services.clock,
            messenger: services.messages,
            liveness: services.liveness, host: host)
        self.shards = writers.map { writer in
            let loop: any Loop = writer.replica.store.loop
            let batches = BatchCoordinator(view: writer.view, loop: loop, log: log, writes: writes, host: host)
            return ShardCoordination(writer, batches, node: replica, host: host, generation: services.generation)
        }
        self.verbs = ReplicaVerbs.register(on: services.messages.shards, replica, host)
        self.rowVerbs = RowReadVerb.register(on: services.messages.shards, replica)
        register()
    }

    /// Registers the replica-side handlers for everything except plain reads and writes.
    private func register() {
        let replica: NodeReplica = self.replica
        let tables: TableDirectory = self.tables
        CounterVerbs.register(
            on: services.messages.shards, replica, shards.map(\.counters), views: shards.map(\.view),
            tables: { tables.find($0) }, services.host)
        BatchVerbs.register(on: services.messages.shards, batchLog, services.host)
        truncation.register()
        let view: ClusterView = shards[0].view
        let transfer = HintTransfer(store: services.hints, missed: services.missed, node: replica) { node in
            view.topology.member(node) != nil
        }
        HintReceiver.register(on: services.messages, local: services.local, transfer: transfer) { _, hint in
            try await replica.apply(hint)
        }
        services.messages.onEpochBehind { [lag] in lag.observe($0) }
    }

    /// Records the schema's recreated tables as truncations, for hints, batches and Paxos state. Called before
    /// statements see the schema.
    package func prepare(for schema: Schema) async throws {
        let shared: [TableDefinition] = schema.sortedKeyspaces.filter { !$0.isLocal }.flatMap(\.sortedTables)
        let services: Services = self.services
        try await LoopWork("note a schema", on: services.host.loops[0], of: services.host) {
            try await services.truncations.noteRecreations(shared, clock: services.clock)
        }.value()
    }

    /// Switches all shards to a new topology, and returns once they have.
    package func update(_ topology: Topology) async throws {
        for (index, shard) in shards.enumerated() {
            try await replica.run(on: index) { _ in shard.view.update(topology) }
        }
    }

    /// Discards the truncation records of dropped tables.
    package func forget(_ tables: [UUID]) async {
        let truncations: TruncationTimes = services.truncations
        let dropped: [UUID] = tables.filter { self.tables.find($0) == nil }
        let work = LoopWork("forget tables", on: services.host.loops[0], of: services.host) {
            try await truncations.forget(dropped)
        }
        do {
            try await work.value()
        } catch {
            // A leftover entry is harmless: a table that reuses the ID gets a later time.
        }
    }
}
