package import AntiEntropy
import ChangeFeeds
package import Cluster
package import Coordination
package import DataModel
package import Environment
package import Primitives
import Query
package import Storage
import Synchronization

/// A node's anti-entropy components: the repair state of its ranges, repairs started by operators, and continuous
/// repair.
package final class NodeRepair: Sendable {
    package let watermarks: RepairWatermarks
    package let missed: MissedWrites
    package let directory: String
    private let local: NodeID
    private let metadata: MetadataLog
    private let time: any TimeSource
    private let running = Mutex<Running?>(nil)
    private let known = Mutex<EpochState?>(nil)

    /// The components that exist once the node can coordinate.
    package struct Running: Sendable {
        package let coordinator: RepairCoordinator
        package let continuous: ContinuousRepair
    }

    /// The state derived from one metadata epoch.
    private struct EpochState {
        var epoch: UInt64
        var placementEpoch: UInt64
        var handovers: Handovers
        var topology: Topology
        var tables: [RepairTable]
        var tableIndexes: [UUID: Int]
        var keyspaces: [String: KeyspaceState]

        func table(_ id: UUID) -> RepairTable? { tableIndexes[id].map { tables[$0] } }
    }

    /// What follows from one placement. It takes a visit of the whole ring, so keyspaces and epochs share it.
    private final class PlacementState: Sendable {
        let placement: Placement
        let isStreaming: Bool
        let isReplicated: Bool
        let ranges: ReplicaRanges
        let scope: WatermarkScope
        /// The tokens that this node does not replicate.
        let foreign: TokenRanges

        init(_ placement: Placement, local: NodeID, isStreaming: Bool) {
            (self.placement, self.isStreaming) = (placement, isStreaming)
            self.isReplicated = placement.distinctSets.contains { $0.count > 1 }
            self.ranges = ReplicaRanges(of: local, in: placement)
            self.scope = WatermarkScope(placement, local: local, isStreaming: isStreaming)
            self.foreign = scope.voided(since: nil)
        }
    }

    private struct KeyspaceState {
        let placed: PlacementState
        let ranges: ReplicaRanges
    }

    private init(
        _ watermarks: RepairWatermarks, _ missed: MissedWrites, _ local: NodeID, _ metadata: MetadataLog,
        _ time: any TimeSource, directory: String
    ) {
        self.directory = directory
        self.time = time
        self.watermarks = watermarks
        self.missed = missed
        self.local = local
        self.metadata = metadata
    }

    /// Loads the repair state persisted by earlier runs.
    package static func open(directory: String, host: Host, local: NodeID, metadata: MetadataLog) async throws
        -> NodeRepair
    {
        try await LoopWork("open what is known of repairs", on: host.loops[0], of: host) {
            NodeRepair(
                await RepairWatermarks.open(directory: directory, disk: host.disk),
                await MissedWrites.open(directory: directory, host: host), local, metadata, host.time,
                directory: directory)
        }.value()
    }

    /// Called if hints of any range may have been lost. All ranges are verified ahead of other repairs that are due.
    package func hintsWereLost() {
        missed.noteUnknownLoss()
        missed.spread(over: tables().map(\.id))
    }

    /// Called after an unclean shutdown. The node may have lost its own last writes, and those that it was sending.
    ///
    /// - Parameter coordinated: the tables that may have had writes or hints for other replicas in flight.
    package func noteCrash(coordinated: Set<UUID>) {
        guard let known = currentState else { return }
        let logs: Set<[String]> = Set(
            known.tables.filter { coordinated.contains($0.id) }.map {
                [$0.keyspace, $0.name + TableDefinition.changeLogSuffix]
            })
        for table in known.tables {
            let ranges: ReplicaRanges = known.keyspaces[table.keyspace]?.ranges ?? .everywhere
            let wasWritten: Bool = coordinated.contains(table.id) || logs.contains([table.keyspace, table.name])
            missed.noteCrash(table.id, in: wasWritten ? .all : ranges.shared.union(ranges.pending))
        }
    }

    /// Stores the marks of missed writes, and returns whether that has succeeded. On loop 0.
    package func saveMarks(report: (any Error) -> Void) async -> Bool {
        missed.spread(over: tables().map(\.id))
        do {
            try await missed.save()
            return true
        } catch {
            report(error)
            return false
        }
    }

    // MARK: The schema

    /// The shared tables and current members; nil before the node has found its cluster. The first call in an epoch
    /// also invalidates the watermarks that do not hold for the new replicas.
    private var currentState: EpochState? {
        guard let current = metadata.current else { return nil }
        return known.withLock { known in
            if let known, known.epoch >= current.epoch { return known }
            let state: EpochState = state(of: current, after: known)
            followWatermarks(from: known, to: state, current)
            known = state
            return state
        }
    }

    private func state(of current: ClusterMetadata, after known: EpochState?) -> EpochState {
        var state = EpochState(
            epoch: current.epoch, placementEpoch: current.placementEpoch, handovers: current.handovers,
            topology: Topology(current, local: local), tables: [], tableIndexes: [:], keyspaces: [:])
        let isStreaming: Bool = !current.changes.contains { $0.mode != .strict }
        var placements: [ObjectIdentifier: PlacementState] = [:]
        for placed in known?.keyspaces.values.map(\.placed) ?? [] where placed.isStreaming == isStreaming {
            placements[ObjectIdentifier(placed.placement)] = placed
        }
        for keyspace in current.schema.sortedKeyspaces {
            // A keyspace without a valid placement is never repaired.
            if let placement = try? state.topology.sharedPlacement(of: keyspace.name, replication: keyspace.replication)
            {
                let placed: PlacementState =
                    placements[ObjectIdentifier(placement)]
                    ?? PlacementState(placement, local: local, isStreaming: isStreaming)
                placements[ObjectIdentifier(placement)] = placed
                var ranges: ReplicaRanges = placed.ranges
                ranges.expectOlderRows(in: current.handovers, of: keyspace.name)
                state.keyspaces[keyspace.name] = KeyspaceState(placed: placed, ranges: ranges)
            }
            let isReplicated: Bool = state.keyspaces[keyspace.name]?.placed.isReplicated ?? false
            for table in keyspace.sortedTables {
                state.tableIndexes[table.id] = state.tables.count
                state.tables.append(NodeRepair.table(table, keyspace.replication, isReplicated: isReplicated))
            }
        }
        return state
    }

    private func followWatermarks(from known: EpochState?, to state: EpochState, _ current: ClusterMetadata) {
        var unstreamed: [UUID: TokenRanges] = [:]
        var changes: [[ObjectIdentifier?]: (voided: TokenRanges, bypassed: TokenRanges)] = [:]
        for keyspace in current.schema.sortedKeyspaces where !keyspace.tables.isEmpty {
            let old: PlacementState? = known?.keyspaces[keyspace.name]?.placed
            let new: PlacementState? = state.keyspaces[keyspace.name]?.placed
            let key: [ObjectIdentifier?] = [old, new].map { $0.map(ObjectIdentifier.init) }
            let (voided, bypassed): (TokenRanges, TokenRanges) =
                changes[key] ?? (
                    old === new && new != nil ? .none : new?.scope.voided(since: old?.scope) ?? .all,
                    new.map { tokensMoving(without: current.lostNodes, in: $0.placement) } ?? .none
                )
            changes[key] = (voided, bypassed)
            let kept: TokenRanges = current.handovers.unstreamed(of: keyspace.name)
            for table in keyspace.sortedTables {
                for tokens in bypassed.runs { missed.note(table.id, tokens: tokens) }
                if !kept.isEmpty { unstreamed[table.id] = kept }
                if voided.isEmpty, old === new, known?.table(table.id)?.keyspace == keyspace.name { continue }
                watermarks.setForeign(table.id, new?.foreign ?? .all)
                watermarks.forget(table.id, voided)
            }
        }
        let isUnchanged: Bool = known?.placementEpoch == current.placementEpoch && known?.handovers == current.handovers
        watermarks.setProvisional(unstreamed, mayHaveReturned: !isUnchanged)
    }

    /// Returns this node's tokens that change replicas without waiting for a lost replica. If that replica returns, it
    /// may have the only copy of acknowledged writes, so the tokens are marked for repair.
    private func tokensMoving(without lost: Set<NodeID>, in placement: Placement) -> TokenRanges {
        if lost.isEmpty { return .none }
        let moving: [PlacedRange] = placement.ranges.filter { placed in
            let set: ReplicaSet = placed.replicas
            return !set.isSettled && set.position(of: local) != nil && set.natural.contains(where: lost.contains)
        }
        return TokenRanges(moving.map(\.range))
    }

    private static func table(
        _ table: TableDefinition, _ replication: [String: String], isReplicated: Bool
    ) -> RepairTable {
        var purge = TombstonePurge(
            table.options.tombstoneGC, graceSeconds: Int64(table.options.gcGraceSeconds), isReplicated: isReplicated)
        purge.grace.floorMicroseconds = table.options.graceFloorMicroseconds
        var result: RepairTable = RepairTable(
            id: table.id, keyspace: table.keyspace, name: table.name, replication: replication, purge: purge)
        result.isSystem = SystemKeyspaceNames.isSystem(table.keyspace)
        return result
    }

    /// Records the current placement. Called for each placement before the node applies it: a replica that was never
    /// seen as pending would count as having joined without data.
    package func followPlacement() { _ = currentState }

    /// Returns all tables that the cluster shares.
    package func tables() -> [RepairTable] { currentState?.tables ?? [] }

    package func topology() -> Topology? { currentState?.topology }

    /// Classifies the consequence of losing a table's writes from the commit log.
    package func logLoss(of id: UUID) -> LogLoss {
        if id == SystemTables.paxos.id { return .healable }
        if SystemTables.isNodeLocal(id) { return .tolerable }
        guard let placement = placement(of: id) else { return .final }
        // A ring change can leave the node as the only replica of some ranges. The rest must not appear complete.
        let owned: [ReplicaSet] = placement.distinctSets.filter { $0.containsNatural(local) }
        let isAlone: Bool = !owned.isEmpty && owned.allSatisfy { $0.natural.count == 1 && !$0.omitsDead }
        return isAlone ? .final : .healable
    }

    /// Returns the replicas of a token range; nil if they differ within the range or are about to change.
    private func owners(of table: UUID, _ tokens: ClosedRange<Token>) -> Set<NodeID>? {
        placement(of: table).flatMap { RepairPlan.owners(of: tokens, in: $0) }
    }

    private func isReplica(of table: UUID, _ tokens: ClosedRange<Token>) -> Bool {
        // Storage itself rejects an unknown table.
        placement(of: table)?.replicas(in: tokens).allSatisfy { $0.position(of: local) != nil } ?? true
    }

    private func placement(of table: UUID) -> Placement? {
        guard let known = currentState, let table = known.table(table) else { return nil }
        return known.keyspaces[table.keyspace]?.placed.placement
    }

    /// When the tombstones of a table may be purged, and in which ranges that depends on other replicas.
    package func purge(of definition: TableDefinition) -> (rule: TombstonePurge, ranges: ReplicaRanges) {
        if let known = currentState, let table = known.table(definition.id) {
            return (table.purge, known.keyspaces[table.keyspace]?.ranges ?? .everywhere)
        }
        // A node-local table.
        let grace = Int64(definition.options.gcGraceSeconds)
        return (TombstonePurge(definition.options.tombstoneGC, graceSeconds: grace, isReplicated: false), .local)
    }

    /// The rule that storage consults before it purges a table's tombstones.
    package var purgeRule: PurgeRule {
        { [self] definition in
            // A dropped table compacts until its snapshot is taken, and nothing shows that other replicas have its tombstones.
            guard currentState?.table(definition.id) != nil || SystemKeyspaceNames.isSystem(definition.keyspace) else {
                return { _, _ in .min }
            }
            let (rule, ranges): (TombstonePurge, ReplicaRanges) = purge(of: definition)
            return rule.start(definition.id, watermarks, in: ranges, nowSeconds: time.wallSeconds)
        }
    }

    /// Looks up the watermark of one token, as replicas do for hints and Paxos requests.
    package var tokenWatermark: ReplicaShard.RepairWatermark {
        { [watermarks] in watermarks.watermark(table: $0, tokens: $1...$1) }
    }

    // MARK: Lifecycle

    /// Registers the replica-side repair handlers. Must be called before messages arrive.
    package func register(
        _ coordination: NodeCoordination, _ engine: StorageEngine, _ messages: MessageService, _ host: Host
    ) {
        RepairReplica(
            node: coordination.replica, engine: engine, watermarks: watermarks, missed: missed, host: host,
            purgedBefore: { [self] id in
                currentState?.table(id)?.purge.purgedBefore(nowSeconds: time.wallSeconds) ?? .min
            }, isReplica: { [self] in isReplica(of: $0, $1) }, owners: { [self] in owners(of: $0, $1) }
        ).register(on: messages)
        messages.handle(.repairMissed) { [self] incoming in
            guard let continuous = current?.continuous else { throw ContinuousRepair.notRunning }
            return try await continuous.receiveMissed(incoming.body)
        }
    }

    /// Starts the repair coordinator and continuous repair, once all components exist.
    package func begin(
        _ messages: MessageService, _ liveness: Liveness, _ host: Host, _ options: ContinuousRepair.Options
    ) {
        let metadata: MetadataLog = self.metadata
        let coordinator = RepairCoordinator(
            RepairCoordinator.Services(
                host: host, local: local, messenger: messages, liveness: liveness, missed: missed,
                name: { NodeRepair.name(of: $0, in: metadata.current) },
                isPaused: { metadata.current?.repairPolicy.isPaused ?? false },
                didVerify: { table, tokens, cut in
                    guard let current = metadata.current,
                        let definition = current.schema.table(table.keyspace, table.name)
                    else { return }
                    NodeChanges.announceRepair(of: definition, tokens, cutSeconds: cut, to: current, messages)
                }))
        var services = ContinuousRepair.Services(
            host: host, local: local, messenger: messages, liveness: liveness, watermarks: watermarks, missed: missed,
            tables: { [weak self] in self?.tables() ?? [] }, topology: { [weak self] in self?.topology() })
        services.policy = { metadata.current?.repairPolicy ?? RepairPolicy() }
        let continuous = ContinuousRepair(services, options)
        running.withLock { $0 = Running(coordinator: coordinator, continuous: continuous) }
        continuous.start()
    }

    /// Returns a node's display name: its address, with the port if several nodes share the address.
    package static func name(of node: NodeID, in metadata: ClusterMetadata?) -> String {
        guard let metadata, let address = metadata.member(node)?.internode else { return node.description }
        let sameCount: Int = metadata.members.count { $0.state != .left && $0.internode.host == address.host }
        return sameCount > 1 ? address.description : address.hostText
    }

    /// Nil before the node has started.
    package var current: Running? { running.withLock { $0 } }

    package func stop() async {
        guard let running = current else { return }
        running.coordinator.stop()
        await running.continuous.stop()
    }
}
