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
import RingChanges
package import Storage
import Synchronization

/// Self-healing: fills the incomplete ranges of this node from other replicas.
///
///     lost tokens ─▶ HealingPlan ─▶ differences from each live node ─▶ enough? ─▶ storage: complete again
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
        let metadata: MetadataLog
        let confidence: LivenessConfidence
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

    private struct State {
        /// The sites with an attempt in progress.
        var busy: Set<TableShard> = []
        /// Why the last attempt failed.
        var waitReasons: [TableShard: String] = [:]
        /// The last reason that was logged for each table.
        var loggedReasons: [UUID: String] = [:]
    }

    private static let retryInterval: Duration = .seconds(5)
    /// An attempt may stream a lot, so while the cluster is unchanged the backoff grows to this.
    private static let longestBackoff: Duration = .seconds(600)

    private let services: Services
    private let state = Mutex(State())
    /// By the path of the file.
    private let jobs: TaskSet
    private let queue: HealingQueue = HealingQueue()

    init(_ services: Services) {
        (self.services, self.jobs) = (services, TaskSet(services.host))
    }

    /// Starts healing a file in the background, unless that is already in progress.
    package func begin(_ file: QuarantinedSSTable) {
        jobs.startJob("self-healing", of: file.name, key: file.path) { [self] job in
            await healWithRetries(file, job)
            // The ranges may have become incomplete again just now.
            if let again = current(file), again.generation == nil { begin(again) }
        }
    }

    package func stop() async {
        jobs.close()
        // Streams run in tasks of the shards, which that cancellation does not reach.
        for stream in services.receiver.progress() where stream.title == HealingAttempt.streamTitle {
            services.receiver.cancel(stream.id)
        }
        await jobs.stop()
    }

    /// Returns why the last attempt to heal a file has failed, also while the next one runs.
    package func waitReason(of file: QuarantinedSSTable) -> String? {
        state.withLock { state in
            state.waitReasons[TableShard(file)].map {
                state.busy.contains(TableShard(file)) ? "a retry, after: \($0)" : $0
            }
        }
    }

    /// Makes one immediate attempt to heal a file, at an operator's request.
    package func healNow(_ file: QuarantinedSSTable, acceptsLoss: Bool) async -> LossOutcome {
        do {
            return try await attempt(file, acceptsLoss ? .acceptingLoss : .scrub)
        } catch HealingPlan.Obstacle.onlyReplica {
            do { try await services.recordLoss(of: file.table, in: file.incompleteRanges) } catch {
                return .pending(message(error))
            }
            return .lost
        } catch {
            return .pending(message(error))
        }
    }

    private func healWithRetries(_ file: QuarantinedSSTable, _ job: Job) async {
        var backoff = Backoff(from: RangeHealer.retryInterval, to: RangeHealer.longestBackoff)
        defer { state.withLock { $0.loggedReasons[file.table] = nil } }
        while !Task.isCancelled {
            let (before, pause): ([NodeID: String], Duration) = (await clusterSnapshot(), backoff.next())
            do {
                if case .pending = try await attempt(file, .background), current(file) != nil {
                    throw HealingPlan.Obstacle.onlyReplica
                }
                return
            } catch {
                let reason: String = message(error)
                job.note(error: reason)
                // Nodes that start together first find each other down.
                if file.kind == .lost || pause > RangeHealer.retryInterval * 2,
                    reason != state.withLock({ $0.loggedReasons.updateValue(reason, forKey: file.table) }),
                    !Task.isCancelled
                {
                    let isFinal: Bool = error as? HealingPlan.Obstacle == .onlyReplica
                    services.log.log(
                        level: isFinal ? .error : .warning, "Lost data cannot be restored from other replicas yet",
                        metadata: RangeHealer.metadata(file).merging(["reason": "\(reason)"]) { $1 })
                }
            }
            for _ in 0..<Int(pause / RangeHealer.retryInterval)
            where await services.host.time.tick(RangeHealer.retryInterval) {
                guard current(file) != nil, await clusterSnapshot() == before else { break }
            }
        }
    }

    /// Returns a snapshot for detecting cluster changes: the live nodes with their gossiped data condition, and the
    /// nodes declared dead. This node's entry also has the placement epoch and whether it can judge liveness.
    private func clusterSnapshot() async -> [NodeID: String] {
        var found: [NodeID: String] = [:]
        for node in services.metadata.current?.abandonedNodes ?? [] { found[node] = "given up" }
        for endpoint in await services.gossip.endpoints() where services.gossip.liveness.isAlive(endpoint.id) {
            found[endpoint.id] = endpoint[.condition].flatMap { NodeHealth($0)[.data] } ?? ""
        }
        found[services.local, default: ""] +=
            "\(services.repair.topology()?.epoch ?? 0) \(services.confidence.update(services.metadata.current))"
        return found
    }

    private func current(_ file: QuarantinedSSTable) -> QuarantinedSSTable? {
        services.engine.health.quarantinedSSTables.first { $0.path == file.path }
    }

    // MARK: One attempt

    private func attempt(_ file: QuarantinedSSTable, _ mode: HealingAttempt.Mode) async throws -> LossOutcome {
        let tableShard = TableShard(file)
        while !state.withLock({ $0.busy.insert(tableShard).inserted }) {
            try await services.host.time.sleep(for: .seconds(1))
        }
        defer { state.withLock { _ = $0.busy.remove(tableShard) } }
        await queue.enter(for: file)
        defer { queue.leave() }
        try Task.checkCancellation()
        do {
            let lossOutcome: LossOutcome =
                if let present = current(file) { try await heal(present, mode) } else { .healed }
            state.withLock { $0.waitReasons[tableShard] = nil }
            return lossOutcome
        } catch {
            let reason: String = message(error)
            state.withLock { $0.waitReasons[tableShard] = reason }
            throw error
        }
    }

    private func heal(_ file: QuarantinedSSTable, _ mode: HealingAttempt.Mode) async throws -> LossOutcome {
        let metadata: Logger.Metadata = RangeHealer.metadata(file)
        if SystemTables.isNodeLocal(file.table) {
            // The node works without this data, and no other node has it, so waiting would never end.
            try await services.engine.acceptLoss(file)
            services.log.warning(
                "A corrupt SSTable of a node-local table lost some data; the readable rows were written to a new SSTable",
                metadata: metadata)
            return .lost
        }
        let outcome: LossOutcome = try await HealingAttempt(file, mode, services) { self.jobs.isClosed }.run()
        switch outcome {
        case .accepted:
            services.log.warning(
                "An operator has accepted the loss of data that no replica could supply", metadata: metadata)
        case .pending:
            services.log.warning(
                "Restored the owned ranges; ranges that were never streamed stay incomplete", metadata: metadata)
            return .pending(message(HealingPlan.Obstacle.onlyReplica))
        case _ where file.generation == nil:
            services.log.notice("Incomplete token ranges are complete again", metadata: metadata)
        default: services.log.notice("Restored the data of a corrupt SSTable from other replicas", metadata: metadata)
        }
        return outcome
    }

    // MARK: Messages

    private static func metadata(_ file: QuarantinedSSTable) -> Logger.Metadata {
        ["sstable.path": "\(file.path)", "table.name": "\(file.name)"]
    }

    private func names(of nodes: [NodeID]) -> String {
        nodes.map { NodeRepair.name(of: $0, in: services.metadata.current) }.joined(separator: ", ")
    }

    private func message(_ error: any Error) -> String {
        switch error as? HealingPlan.Obstacle {
        case .unavailable(let nodes)?:
            "replicas are down: \(names(of: nodes)); start or replace them, or continue "
                + "without their data with nodetool scrub --accept-loss"
        case .noCompleteReplica?:
            "all replicas have lost data in the same token range; keep what is left with nodetool scrub --accept-loss"
        case .onlyReplica?: "there is no other replica; nodetool scrub keeps the readable data and discards the rest"
        case nil where (error as? StreamFailure)?.isOutOfSpace == true:
            "\(error). The differences need room beside the old data; if there is none and the other replicas are "
                + "complete, replace this node with an empty one"
        case nil: StorageFailure.message(error)
        }
    }
}
