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
        /// The replica ranges of each keyspace.
        var ranges: [String: ReplicaRanges]
        var scopes: [String: WatermarkScope]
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

    /// Called if the previous run may have ended with unwritten hints. Their ranges are unknown, so all ranges are
    /// verified ahead of other repairs that are due.
    package func hintsWereLost() {
        missed.noteUnknownLoss()
        missed.spread(over: currentState?.tables.map(\.id) ?? [])
    }

    // MARK: The schema

    /// The shared tables and current members; nil before the node has found its cluster. The first call in an epoch
    /// also invalidates the watermarks that do not hold for the new replicas.
    private var currentState: EpochState? {
        guard let current = metadata.current else { return nil }
        return known.withLock { known in
            if let known, known.epoch >= current.epoch { return known }
            let topology = Topology(current, local: local)
            var tables: [RepairTable] = []
            var ranges: [String: ReplicaRanges] = [:]
            var scopes: [String: WatermarkScope] = [:]
            var unstreamed: [UUID: TokenRanges] = [:]
            let isStreaming: Bool = !current.changes.contains { $0.mode != .strict }
            for keyspace in current.schema.sortedKeyspaces {
                // A keyspace without a valid placement is never repaired.
                let placement: Placement? = try? topology.placement(
                    forKeyspace: keyspace.name, replication: keyspace.replication)
                let isReplicated: Bool = placement?.distinctSets.contains { $0.count > 1 } ?? false
                ranges[keyspace.name] = placement.map { ReplicaRanges(of: local, in: $0) }
                ranges[keyspace.name]?.expectOlderRows(in: current.handovers, of: keyspace.name)
                scopes[keyspace.name] = placement.map { WatermarkScope($0, local: local, isStreaming: isStreaming) }
                let voided: TokenRanges = scopes[keyspace.name]?.voided(since: known?.scopes[keyspace.name]) ?? .all
                let foreign: TokenRanges = scopes[keyspace.name]?.voided(since: nil) ?? .all
                let kept: TokenRanges = current.handovers.unstreamed(of: keyspace.name)
                let bypassed: TokenRanges = placement.map { tokensMoving(without: current.lostNodes, in: $0) } ?? .none
                for table in keyspace.sortedTables {
                    for tokens in bypassed.runs { missed.note(table.id, tokens: tokens) }
                    if !kept.isEmpty { unstreamed[table.id] = kept }
                    watermarks.setForeign(table.id, foreign)
                    watermarks.forget(table.id, voided)
                    tables.append(NodeRepair.table(table, keyspace.replication, isReplicated: isReplicated))
                }
            }
            let isUnchanged: Bool =
                known?.placementEpoch == current.placementEpoch && known?.handovers == current.handovers
            watermarks.setProvisional(unstreamed, mayHaveReturned: !isUnchanged)
            let result: EpochState = EpochState(
                epoch: current.epoch, placementEpoch: current.placementEpoch, handovers: current.handovers,
                topology: topology, tables: tables, ranges: ranges, scopes: scopes)
            known = result
            return result
        }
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
        guard let known = currentState, let table = known.tables.first(where: { $0.id == id }) else { return .final }
        do throws(ReplicationError) {
            let placement: Placement = try known.topology.placement(
                forKeyspace: table.keyspace, replication: table.replication)
            // A ring change can leave the node as the only replica of some ranges. The rest must not appear complete.
            let owned: [ReplicaSet] = placement.distinctSets.filter { $0.containsNatural(local) }
            let isAlone: Bool = !owned.isEmpty && owned.allSatisfy { $0.natural.count == 1 && !$0.omitsDead }
            return isAlone ? .final : .healable
        } catch {
            return .final
        }
    }

    /// Returns the replicas of a token range; nil if they differ within the range or are about to change.
    private func owners(of table: UUID, _ tokens: ClosedRange<Token>) -> Set<NodeID>? {
        guard let placement = placement(of: table) else { return nil }
        guard tokens.lowerBound == tokens.upperBound else { return RepairPlan.owners(of: tokens, in: placement) }
        // Called for each repaired partition, so it must not scan the ring.
        let set: ReplicaSet = placement.replicas(of: tokens.lowerBound)
        return set.isSettled ? Set(set.natural) : nil
    }

    private func isReplica(of table: UUID, _ tokens: ClosedRange<Token>) -> Bool {
        // Storage itself rejects an unknown table.
        guard let placement = placement(of: table) else { return true }
        if tokens.lowerBound == tokens.upperBound {
            return placement.replicas(of: tokens.lowerBound).position(of: local) != nil
        }
        return placement.scanRanges.allSatisfy {
            $0.range.tokens?.overlaps(tokens) != true || $0.replicas.position(of: local) != nil
        }
    }

    private func placement(of table: UUID) -> Placement? {
        guard let known = currentState, let table = known.tables.first(where: { $0.id == table }) else { return nil }
        return try? known.topology.placement(forKeyspace: table.keyspace, replication: table.replication)
    }

    /// When the tombstones of a table may be purged, and in which ranges that depends on other replicas.
    package func purge(of definition: TableDefinition) -> (rule: TombstonePurge, ranges: ReplicaRanges) {
        if let known = currentState, let table = known.tables.first(where: { $0.id == definition.id }) {
            return (table.purge, known.ranges[table.keyspace] ?? .everywhere)
        }
        // A node-local table.
        let grace = Int64(definition.options.gcGraceSeconds)
        return (TombstonePurge(definition.options.tombstoneGC, graceSeconds: grace, isReplicated: false), .local)
    }

    /// The rule that storage consults before it purges a table's tombstones.
    package var purgeRule: PurgeRule {
        { [self] definition in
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
                tables().first { $0.id == id }?.purge.purgedBefore(nowSeconds: time.wallSeconds) ?? .min
            }, isReplica: { [self] in isReplica(of: $0, $1) }, owners: { [self] in owners(of: $0, $1) }
        ).register(on: messages)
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
                didVerify: { table, tokens, cut in
                    guard let current = metadata.current,
                        let definition = current.schema.table(table.keyspace, table.name)
                    else { return }
                    NodeChanges.announceRepair(of: definition, tokens, cutSeconds: cut, to: current, messages)
                }))
        let continuous = ContinuousRepair(
            ContinuousRepair.Services(
                host: host, local: local, messenger: messages, liveness: liveness, watermarks: watermarks,
                missed: missed, tables: { [weak self] in self?.tables() ?? [] },
                topology: { [weak self] in self?.topology() }), options)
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
