import AntiEntropy
import ChangeFeeds
import Cluster
import Coordination
import DataModel
import Environment
import Logging
import NodeRuntime
import Primitives
import Query
package import Storage
import Synchronization

/// Self-healing: fetches from other replicas the data lost with corrupt or missing SSTables and commit log segments.
///
///     lost tokens ─▶ HealingPlan ─▶ a stream from each live replica ─▶ enough? ─▶ storage: complete again
///                                                                        └─▶ waits, and reports the reason
package final class RangeHealer: Sendable {
    struct Services: Sendable {
        let host: Host
        let local: NodeID
        let engine: StorageEngine
        let receiver: StreamReceiver
        let repair: NodeRepair
        let changes: NodeChanges
        let gossip: GossipLoop
        /// The nodes that an operator has declared dead.
        let declaredDead: @Sendable () -> Set<NodeID>
        /// Whether unresponsive nodes can be treated as down (see `LivenessConfidence`).
        let isLivenessKnown: @Sendable () -> Bool
        /// The nodes that retain unstreamed ranges of a keyspace.
        let formerOwners: @Sendable (_ keyspace: String) -> [HealingPlan.Holder]
        /// Whether the metadata still lists ranges that this node has missed (`MissedRangeMarker`).
        let hasMissedRanges: @Sendable () -> Bool
        let name: @Sendable (NodeID) -> String
        let log: Logger
    }

    /// A table on one shard. Its corrupt files are healed together.
    private struct TableShard: Hashable {
        let table: UUID
        let shard: Int

        init(_ file: QuarantinedSSTable) {
            self.table = file.table
            self.shard = file.shard
        }
    }

    /// What triggered a healing attempt.
    private enum Mode {
        /// Fetches nothing unless the available replicas can complete the data.
        case background
        /// Fetches what it can before accepting a loss in ranges that have no other replica.
        case scrub
        /// Declares the tokens complete with whatever can be fetched.
        case acceptingLoss
    }

    /// A reason to retry an attempt. Unlike a `HealingPlan.Obstacle`, it cannot be accepted as a loss.
    private struct Interruption: Error, CustomStringConvertible {
        let description: String
    }

    /// The accumulated results of one attempt's fetches.
    private struct Attempt {
        let mode: Mode
        var answers: [NodeID: SalvagedRanges] = [:]
        var lost = TokenRanges.none
        var unstreamed: TokenRanges = .none
        var tokensToRepair: [ClosedRange<Token>] = []
        var obstacle: (any Error)?
    }

    /// The responses of one fetch's sources, and the first failure among them.
    private struct Streams {
        var fetched: [NodeID: SalvagedRanges] = [:]
        var failure: (any Error)?
    }

    private struct State {
        /// The healing tasks, by file path.
        var tasks: [String: any BackgroundWork] = [:]
        /// The sites with an attempt in progress.
        var busy: Set<TableShard> = []
        /// Why the last attempt failed.
        var waitReasons: [TableShard: String] = [:]
        /// The sites that received rows from an incomplete replica, in this attempt or an earlier one.
        var tainted: Set<TableShard> = []
        var isStopped: Bool = false
    }

    private static let retryInterval: Duration = .seconds(5)
    private static let streamTitle: String = "Self-healing"
    private static let pollInterval: Duration = .milliseconds(20)
    /// An attempt may stream a lot, so while the cluster is unchanged the backoff grows to this multiple of `retryInterval`.
    private static let maximumBackoffFactor = 120

    private let services: Services
    private let state = Mutex(State())

    init(_ services: Services) {
        self.services = services
    }

    /// Starts healing a file in the background, unless that is already in progress.
    package func begin(_ file: QuarantinedSSTable) {
        state.withLock { state in
            guard state.tasks[file.path] == nil else { return }
            state.tasks[file.path] = services.host.background.run("fix a file", on: services.host.loops[0]) { [self] in
                await healWithRetries(file)
                self.state.withLock { $0.tasks[file.path] = nil }
            }
        }
    }

    package func stop() async {
        let running: [any BackgroundWork] = state.withLock { $0.tasks.sorted { $0.key < $1.key }.map(\.value) }
        for work in running { work.cancel() }
        // Streams run in tasks of the shards, which that cancellation does not reach.
        state.withLock { $0.isStopped = true }
        for stream in services.receiver.progress() where stream.title == RangeHealer.streamTitle {
            services.receiver.cancel(stream.id)
        }
        for work in running { await work.wait() }
    }

    /// Returns why the healing of a file is blocked; nil while it is streaming or has not started.
    package func waitReason(of file: QuarantinedSSTable) -> String? {
        state.withLock { $0.busy.contains(TableShard(file)) ? nil : $0.waitReasons[TableShard(file)] }
    }

    /// Makes one immediate attempt to heal a file, at an operator's request.
    package func healNow(_ file: QuarantinedSSTable, acceptsLoss: Bool) async -> LossOutcome {
        do {
            return try await attempt(file, acceptsLoss ? .acceptingLoss : .scrub)
        } catch HealingPlan.Obstacle.onlyReplica {
            do { try await recordLoss(of: file.table, in: file.incompleteRanges) } catch {
                return .pending(message(error))
            }
            return .lost
        } catch {
            return .pending(message(error))
        }
    }

    private func healWithRetries(_ file: QuarantinedSSTable) async {
        var backoffFactor = 1
        var loggedReason: String?
        while !Task.isCancelled {
            let before: [NodeID: String] = await clusterSnapshot()
            do {
                _ = try await attempt(file, .background)
                return
            } catch {
                let reason: String = message(error)
                if reason != loggedReason, !Task.isCancelled {
                    let isFinal: Bool = error as? HealingPlan.Obstacle == .onlyReplica
                    services.log.log(
                        level: isFinal ? .error : .warning, "Lost data cannot be restored from other replicas yet",
                        metadata: RangeHealer.metadata(file).merging(["reason": "\(reason)"]) { $1 })
                }
                loggedReason = reason
            }
            for _ in 0..<backoffFactor {
                do { try await services.host.time.sleep(for: RangeHealer.retryInterval) } catch { return }
                guard isQuarantined(file), await clusterSnapshot() == before else { break }
            }
            backoffFactor = min(backoffFactor * 2, RangeHealer.maximumBackoffFactor)
        }
    }

    /// Returns a snapshot for detecting cluster changes: the live nodes with their gossiped data condition, and the
    /// nodes declared dead. This node's entry also has the placement epoch and `isLivenessKnown`.
    private func clusterSnapshot() async -> [NodeID: String] {
        var found: [NodeID: String] = [:]
        for node in services.declaredDead() { found[node] = "given up" }
        for endpoint in await services.gossip.endpoints() where services.gossip.liveness.isAlive(endpoint.id) {
            found[endpoint.id] = endpoint[.condition].flatMap { NodeHealth($0)[.data] } ?? ""
        }
        found[services.local, default: ""] += "\(services.repair.topology()?.epoch ?? 0) \(services.isLivenessKnown())"
        return found
    }

    private func isQuarantined(_ file: QuarantinedSSTable) -> Bool {
        services.engine.health.quarantinedSSTables.contains { $0.path == file.path }
    }

    // MARK: One attempt

    private func attempt(_ file: QuarantinedSSTable, _ mode: Mode) async throws -> LossOutcome {
        let tableShard = TableShard(file)
        while !state.withLock({ $0.busy.insert(tableShard).inserted }) {
            try await services.host.time.sleep(for: .seconds(1))
        }
        defer { state.withLock { _ = $0.busy.remove(tableShard) } }
        do {
            let lossOutcome: LossOutcome = isQuarantined(file) ? try await heal(file, mode) : .healed
            state.withLock { state in
                state.waitReasons[tableShard] = nil
                state.tainted.remove(tableShard)
            }
            return lossOutcome
        } catch {
            let reason: String = message(error)
            state.withLock { $0.waitReasons[tableShard] = reason }
            throw error
        }
    }

    private func heal(_ file: QuarantinedSSTable, _ mode: Mode) async throws -> LossOutcome {
        let metadata: Logger.Metadata = RangeHealer.metadata(file)
        if SystemTables.isNodeLocal(file.table) {
            // The node works without this data, and no other node has it, so waiting would never end.
            try await services.engine.acceptLoss(file)
            services.log.warning(
                "A corrupt SSTable of a node-local table lost some data; the readable rows were written to a new SSTable",
                metadata: metadata)
            return .lost
        }
        if file.gainedSeconds != nil { try await waitUntilGainIsRecorded() }
        if mode != .acceptingLoss {
            // Fail early, before any preparation, if an obstacle is already known.
            let plan: HealingPlan = try plan(file.table, file.incompleteRanges)
            let alive: [NodeID] = plan.sources.map(\.node).filter { services.gossip.liveness.isAlive($0) }
            let expected: [NodeID: TokenRanges] = Dictionary(uniqueKeysWithValues: alive.map { ($0, TokenRanges.none) })
            if let found = obstacle(plan, expected, file.table), mode == .background || found != .onlyReplica {
                throw found
            }
        }
        let attempt = Mutex(Attempt(mode: mode))
        do {
            try await services.engine.heal(file) { [self] (lost, sources) throws(StorageError) in
                var progress: Attempt = attempt.withLock { $0 }
                let proof: HealingProof? = await fetch(lost, of: file, from: sources, &progress)
                attempt.withLock { [progress] in $0 = progress }
                guard let proof else { throw .cancelled }
                guard let obstacle = progress.obstacle else {
                    if mode != .acceptingLoss { try await keepIncomplete(progress.unstreamed, of: file) }
                    return proof
                }
                // A failed stream may succeed next time, so it is not a loss to accept.
                guard mode == .acceptingLoss, obstacle is HealingPlan.Obstacle else { throw .cancelled }
                do { try await recordLoss(of: file.table, in: lost) } catch {
                    attempt.withLock { $0.obstacle = error }
                    throw .cancelled
                }
                return proof
            }
        } catch {
            throw attempt.withLock { $0.obstacle } ?? error
        }
        let outcome: Attempt = attempt.withLock { $0 }
        // Mark the ranges for repair, so that any remaining differences are found soon.
        for tokens in outcome.lost.runs { services.repair.missed.note(file.table, tokens.lowerBound) }
        for tokens in outcome.tokensToRepair { services.repair.missed.note(file.table, tokens: tokens) }
        if mode != .acceptingLoss, !outcome.unstreamed.isEmpty {
            services.log.warning(
                "Restored the owned ranges of a corrupt SSTable; ranges that were never streamed stay incomplete",
                metadata: metadata)
            return .pending(message(HealingPlan.Obstacle.onlyReplica))
        }
        guard outcome.obstacle == nil, outcome.unstreamed.isEmpty else {
            services.log.warning(
                "An operator has accepted the loss of data that no replica could supply", metadata: metadata)
            return .accepted
        }
        services.log.notice("Restored the data of a corrupt SSTable from other replicas", metadata: metadata)
        return .healed
    }

    /// Marks the tokens that healing skips as incomplete, before the SSTable that records their loss is replaced.
    private func keepIncomplete(_ tokens: TokenRanges, of file: QuarantinedSSTable) async throws(StorageError) {
        if tokens.isEmpty { return }
        try await services.engine.markIncomplete(
            tokens, tables: [file.table], isGained: false,
            reason: "data was lost in a token range that this node has not streamed to its new owners")
    }

    private func waitUntilGainIsRecorded() async throws {
        for _ in 0..<Int(RangeHealer.retryInterval / RangeHealer.pollInterval) {
            guard services.hasMissedRanges() else { return }
            try await services.host.time.sleep(for: RangeHealer.pollInterval)
        }
        throw Interruption(description: "the cluster metadata cannot be changed; start a majority of its voters")
    }

    /// Withdraws this node's claim to have every old write in these tokens. Otherwise other replicas would rely on it
    /// to drop their own rows, and change feed readers would skip over the gap.
    private func recordLoss(of table: UUID, in tokens: TokenRanges) async throws {
        try await services.changes.recordLoss(in: table)
        let watermarks: RepairWatermarks = services.repair.watermarks
        watermarks.forget(table, tokens)
        try await LoopWork("save watermarks", on: services.host.loops[0], of: services.host) {
            try await watermarks.save()
        }.value()
    }

    /// Streams lost tokens from the live replicas, and records in `attempt` whether that was enough.
    ///
    /// - Returns: nil if no plan could be made, or the node is stopping.
    private func fetch(
        _ lost: TokenRanges, of file: QuarantinedSSTable, from sources: HealingProof.Sources, _ attempt: inout Attempt
    ) async -> HealingProof? {
        attempt.lost = lost
        let plan: HealingPlan
        do { plan = try self.plan(file.table, lost) } catch {
            attempt.obstacle = error
            return nil
        }
        let requests: [(node: NodeID, tokens: TokenRanges)] = plan.sources.map { node, all in
            if sources == .allReplicas { return (node, all) }
            return (node, TokenRanges(HealingPlan.complete(all, attempt.answers[node]?.lacking)))
        }
        var streams: Streams = Streams()
        let acceptsIncomplete: Bool = attempt.mode == .acceptingLoss || sources == .completeReplicas
        guard await stream(requests, of: file, acceptsIncomplete: acceptsIncomplete, into: &streams) else { return nil }
        var destroyed: TokenRanges = await destroyedTokens(of: file.table, streams.fetched)
        // An incomplete replica may send deleted rows, and only an attempt that succeeds removes them again.
        let expected: HealingPlan.Obstacle? = obstacle(
            plan, streams.fetched.mapValues(\.lacking), file.table, destroyed)
        if !acceptsIncomplete, expected == nil || attempt.mode == .scrub && expected == .onlyReplica {
            let skipped: [(node: NodeID, tokens: TokenRanges)] = requests.filter {
                streams.fetched[$0.node]?.lacking.isEmpty == false
            }
            guard await stream(skipped, of: file, acceptsIncomplete: true, into: &streams) else { return nil }
            destroyed = await destroyedTokens(of: file.table, streams.fetched)
        }
        for (node, earlier) in attempt.answers {
            let lacking: TokenRanges = streams.fetched[node]?.lacking ?? TokenRanges.none
            streams.fetched[node]?.lacking = lacking.union(earlier.lacking)
        }
        let (fetched, failure): ([NodeID: SalvagedRanges], (any Error)?) = (streams.fetched, streams.failure)
        // A source that lost ownership in the meantime may have cleaned up the tokens before it was asked.
        guard let later = try? self.plan(file.table, lost), later.hasSameSources(as: plan) else {
            attempt.obstacle = Interruption(description: "the ring changed while the data was being fetched")
            return nil
        }
        attempt.unstreamed = plan.unstreamed
        if sources == .allReplicas {
            attempt.answers = fetched
            attempt.tokensToRepair = plan.tokensToRepair(streamed: Set(fetched.keys))
            attempt.obstacle = obstacle(plan, fetched.mapValues(\.lacking), file.table, destroyed).map { failure ?? $0 }
        } else if let failure {
            attempt.obstacle = failure
        } else if requests.contains(where: { fetched[$0.node] == nil && !$0.tokens.isEmpty }) {
            attempt.obstacle = Interruption(description: "a replica went down while the data was being fetched")
        }
        let runs: [HealingProof.Run]? = table(file.table).map {
            plan.proof(
                fetched, of: $0, services.repair.watermarks,
                nowSeconds: services.host.time.wallSeconds)
        }
        return HealingProof(
            runs: runs ?? [], hadIncompleteSource: state.withLock { $0.tainted.contains(TableShard(file)) })
    }

    /// Streams from the live sources. Returns false if cancelled.
    ///
    /// - Parameter acceptsIncomplete: whether an incomplete source sends its rows, or only reports what it lacks.
    private func stream(
        _ requests: [(node: NodeID, tokens: TokenRanges)], of file: QuarantinedSSTable, acceptsIncomplete: Bool,
        into streams: inout Streams
    ) async -> Bool {
        let taint: IncompleteSourceHook = { [self] in
            state.withLock { _ = $0.tainted.insert(TableShard(file)) }
            try await services.engine.noteIncompleteSource(for: file)
        }
        for (node, tokens) in requests where !tokens.isEmpty {
            streams.fetched[node] = nil
            guard services.gossip.liveness.isAlive(node) else { continue }
            if state.withLock({ $0.isStopped }) { return false }
            do {
                streams.fetched[node] = try await services.receiver.salvage(
                    file.table, tokens, from: node, title: RangeHealer.streamTitle,
                    willAcceptIncomplete: acceptsIncomplete ? taint : nil)
            } catch {
                if Task.isCancelled || error as? StreamFailure == .cancelled { return false }
                streams.failure = streams.failure ?? error
            }
        }
        return true
    }

    // MARK: Sources

    private func table(_ id: UUID) -> RepairTable? { services.repair.tables().first { $0.id == id } }

    private func plan(_ id: UUID, _ lost: TokenRanges) throws -> HealingPlan {
        guard let topology = services.repair.topology() else { throw HealingPlan.Obstacle.onlyReplica }
        // No placement lists this node in that case, so nothing would appear to be missing.
        if topology.changes.contains(where: { $0.dead == services.local }) {
            throw Interruption(
                description: "this node is being removed or replaced, and heals only if that is aborted; "
                    + "see nodetool ringchanges")
        }
        // Paxos state covers the keys of all keyspaces.
        let tables: [RepairTable] = services.repair.tables().filter { id == SystemTables.paxos.id || $0.id == id }
        guard !tables.isEmpty || id == SystemTables.paxos.id else { throw HealingPlan.Obstacle.onlyReplica }
        var keyspaces: Set<String> = []
        let placements: [Placement] = try tables.filter { keyspaces.insert($0.keyspace).inserted }.map {
            try topology.placement(forKeyspace: $0.keyspace, replication: $0.replication)
        }
        var gained = TokenTimeMap()
        for file in services.engine.health.quarantinedSSTables where file.table == id {
            if let seconds = file.gainedSeconds { gained.raise(file.tokens, to: seconds) }
        }
        let own: [RepairTable] = tables.filter { $0.id == id && !SystemKeyspaceNames.isSystem($0.keyspace) }
        let formerOwners: [HealingPlan.Holder] = own.flatMap { services.formerOwners($0.keyspace) }
        let isLivenessKnown: Bool = services.isLivenessKnown()
        return HealingPlan(
            lost, placements, local: services.local, declaredDead: services.declaredDead(), formerOwners: formerOwners,
            gained: gained,
            in: topology, isAlive: { !isLivenessKnown || services.gossip.liveness.isAlive($0) })
    }

    /// Returns the tokens that this node or a source lacks, except those known to be merely gained without streaming.
    private func destroyedTokens(of table: UUID, _ fetched: [NodeID: SalvagedRanges]) async -> TokenRanges {
        if fetched.values.allSatisfy(\.lacking.isEmpty) { return .none }
        let filling: [NodeID] = await services.gossip.endpoints()
            .filter { NodeHealth($0[.condition] ?? "").isFilling }.map(\.id)
        let own: [QuarantinedSSTable] = services.engine.health.quarantinedSSTables.filter {
            $0.table == table && $0.gainedSeconds == nil
        }
        let remote: [ClosedRange<Token>] = fetched.filter { !filling.contains($0.key) }.flatMap(\.value.lacking.runs)
        return TokenRanges(own.flatMap(\.incompleteRanges.runs) + remote)
    }

    /// Paxos state, traces and the repair history wait for replicas that are down, but never for an operator.
    private func obstacle(
        _ plan: HealingPlan, _ lacking: [NodeID: TokenRanges], _ id: UUID, _ destroyed: TokenRanges = .none
    ) -> HealingPlan.Obstacle? {
        guard let found = plan.obstacle(lacking: lacking, destroyed: destroyed) else { return nil }
        if case .unavailable = found { return found }
        let isSystem: Bool =
            table(id).map { SystemKeyspaceNames.isSystem($0.keyspace) } ?? (id == SystemTables.paxos.id)
        return isSystem ? nil : found
    }

    // MARK: Messages

    private static func metadata(_ file: QuarantinedSSTable) -> Logger.Metadata {
        ["sstable.path": "\(file.path)", "table.name": "\(file.name)"]
    }

    private func message(_ error: any Error) -> String {
        switch error as? HealingPlan.Obstacle {
        case .unavailable(let nodes)?:
            "replicas are down: \(nodes.map(services.name).joined(separator: ", ")); start or replace them, or continue "
                + "without their data with nodetool scrub --accept-loss"
        case .noCompleteReplica?:
            "all replicas have lost data in the same token range; keep what is left with nodetool scrub --accept-loss"
        case .onlyReplica?: "there is no other replica; nodetool scrub keeps the readable data and discards the rest"
        case nil: StorageFailure.message(error)
        }
    }
}
