import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Counter updates.
extension ShardWriter {
    /// Updates the counters of all partitions concurrently. Each partition has its own leader replica.
    func writeCounters(
        _ workItems: [PartitionWork], _ level: Consistency, _ deadline: Deadline, _ trace: RequestTrace?
    ) async throws {
        try checkLiveReplicas(workItems, level)
        guard let first = workItems.first else { return }
        if workItems.count == 1, areOnThisShard(workItems) {
            return try await updateCounters(first, level, deadline, trace)
        }
        let required: Int = try placements.replicaPlan(of: first.table, first.token).writeRule(level).needed
        let outcomes: [[CQLError?]] = try await group.run(byShard(workItems), from: index) { executor, workItems in
            await executor.writer.updateCountersOnShard(workItems, level, deadline, trace)
        }
        if let failure = ShardWriter.counterFailure(outcomes.flatMap { $0 }, level, required: required) {
            throw failure
        }
    }

    /// Returns the error for a request that updated counters in several partitions independently.
    ///
    /// Clients take OVERLOADED and UNAVAILABLE to mean that nothing was applied, and retry the whole request. Once any
    /// partition may have been updated, they get a write timeout instead.
    ///
    /// - Parameter outcomes: the error of each partition, or nil if it was updated.
    static func counterFailure(_ outcomes: [CQLError?], _ level: Consistency, required: Int) -> CQLError? {
        guard let first = outcomes.compactMap({ $0 }).first else { return nil }
        if !first.promisesNoEffect || outcomes.allSatisfy({ $0?.promisesNoEffect == true }) { return first }
        return .writeTimeout(.counter, level, received: 0, required: required)
    }

    /// Updates counters in this shard's partitions. Returns the error of each partition, or nil for success.
    private func updateCountersOnShard(
        _ workItems: [PartitionWork], _ level: Consistency, _ deadline: Deadline, _ trace: RequestTrace?
    ) async -> [CQLError?] {
        if workItems.count == 1 {
            do {
                try await updateCounters(workItems[0], level, deadline, trace)
                return [nil]
            } catch { return [coordination.view.clientError(error)] }
        }
        let updates: [LoopWork<Void, any Error>] = workItems.map { work in
            LoopWork("count in a partition", on: loop, of: host) { [self] in
                try await updateCounters(work, level, deadline, trace)
            }
        }
        var outcomes: [CQLError?] = []
        for update in updates {
            do {
                try await update.value()
                outcomes.append(nil)
            } catch { outcomes.append(coordination.view.clientError(error)) }
        }
        return outcomes
    }

    /// Reads the old rows for the change feed, because the leader may have missed acknowledged updates.
    private func counters(of work: PartitionWork, _ level: Consistency, _ deadline: Deadline, _ trace: RequestTrace?)
        async throws -> StoredPartition
    {
        let plan: ReplicaPlan = try placements.replicaPlan(of: work.table, work.token)
        if plan.isLocalOnly { return StoredPartition() }
        do {
            return try await proxy.readReplicas(
                work.table, work.key, clustering: try work.clusteringKeys(), plan, level, deadline, trace)
        } catch CQLError.readTimeout {
            // Drivers retry a read timeout, which would increment the other partitions of a batch twice.
            throw CQLError.writeTimeout(.counter, level, received: 0, required: plan.writeRule(level).needed)
        }
    }

    private func updateCounters(
        _ work: PartitionWork, _ level: Consistency, _ deadline: Deadline, _ trace: RequestTrace?
    ) async throws {
        let before: StoredPartition =
            work.table.hasChangeImages ? try await counters(of: work, level, deadline, trace) : StoredPartition()
        let plan: ReplicaPlan = try placements.replicaPlan(of: work.table, work.token)
        try await add(try work.encoded(after: before), to: work.table, plan, level, deadline, trace)
    }

    /// Applies the deltas that the hot path has encoded for a partition of this shard.
    func writeCounters(
        encoded deltas: [UInt8], to table: CompiledTable, _ token: Token, _ level: Consistency, _ deadline: Deadline
    ) async throws {
        let plan: ReplicaPlan = try placements.replicaPlan(of: table, token)
        try checkLiveReplicas(of: plan, level)
        try await add(deltas, to: table, plan, level, deadline, nil)
    }

    private func add(
        _ deltas: [UInt8], to table: CompiledTable, _ plan: ReplicaPlan, _ level: Consistency, _ deadline: Deadline,
        _ trace: RequestTrace?
    ) async throws {
        guard store.table(table.definition.id) != nil else {
            throw CQLError.invalid(message: "table \(table.name) does not exist")
        }
        if deltas.isEmpty { return }
        let limit: Int = store.log.mutationLimit
        guard deltas.count <= limit else { throw StorageError.tooLarge(byteCount: deltas.count, limit: limit) }
        if deadline.forbidsStart(host.time) {
            throw CQLError.writeTimeout(.counter, level, received: 0, required: plan.writeRule(level).needed)
        }
        do {
            try await coordination.counters.write(
                deltas, plan, level, timeoutMilliseconds: max(1, deadline.remainingMilliseconds(host.time)),
                incarnation: table.definition.incarnation, trace: trace)
        } catch { throw coordination.view.translated(error) }
    }
}
