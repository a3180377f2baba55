import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Multi-partition logged batches.
extension ShardWriter {
    /// Stores a batch in the batch log of other nodes until it is fully written, which makes it atomic.
    func writeLogged(
        _ workItems: [PartitionWork], _ level: Consistency, _ ticket: WriteTicket, _ deadline: Deadline,
        _ trace: RequestTrace?
    ) async throws {
        let writes: [PartitionWrite] = try await encoded(workItems, level, deadline, trace)
        try checkBatchlogSize(of: writes)
        do {
            try await coordination.batches.write(
                writes, level, ticket: ticket, timeoutMilliseconds: max(1, deadline.remainingMilliseconds(host.time)),
                trace: trace)
        } catch { throw coordination.view.translated(error) }
    }

    /// The same without a task, for a batch that the hot path has encoded.
    ///
    /// - Parameter completion: not called after an error, and otherwise possibly before this returns.
    func writeLogged(
        encoded workItems: [PartitionWork], _ level: Consistency, _ ticket: WriteTicket, timeoutMilliseconds: UInt32,
        _ completion: @escaping (CoordinationFailure?) -> Void
    ) throws {
        var writes: [PartitionWrite] = []
        writes.reserveCapacity(workItems.count)
        for index in workItems.indices {
            try add(workItems[index].mutation ?? [], of: workItems[index].table, to: &writes)
        }
        try checkBatchlogSize(of: writes)
        coordination.batches.write(
            writes, level, ticket: ticket, timeoutMilliseconds: timeoutMilliseconds, trace: nil, completion)
    }

    /// The batch log stores a batch as one mutation.
    private func checkBatchlogSize(of writes: [PartitionWrite]) throws(StorageError) {
        let (byteCount, limit): (Int, Int) = (writes.reduce(0) { $0 + $1.mutation.count }, store.log.mutationLimit)
        guard byteCount <= limit else { throw .tooLarge(byteCount: byteCount, limit: limit) }
    }

    /// Encodes a batch's mutations. Those that need a read-before-write are encoded on their partition's shard.
    private func encoded(
        _ workItems: [PartitionWork], _ level: Consistency, _ deadline: Deadline, _ trace: RequestTrace?
    ) async throws -> [PartitionWrite] {
        var writes: [PartitionWrite] = []
        writes.reserveCapacity(workItems.count)
        var reading: [PartitionWork] = []
        let nothing = StoredPartition()
        for work in workItems {
            if work.needsRead {
                reading.append(work)
            } else {
                try add(work.encoded(after: nothing), of: work.table, to: &writes)
            }
        }
        guard !reading.isEmpty else { return writes }
        let read: [[PartitionWrite]] = try await group.run(byShard(reading), from: index) { executor, workItems in
            try await executor.writer.encodedAfterReading(workItems, level, deadline, trace)
        }
        return writes + read.flatMap { $0 }
    }

    /// Encodes the mutations after reading, without holding partition locks until the batch is written. Locks would not
    /// stop other coordinators, and batches that hold some partitions while waiting for others could deadlock.
    private func encodedAfterReading(
        _ workItems: [PartitionWork], _ level: Consistency, _ deadline: Deadline, _ trace: RequestTrace?
    ) async throws -> [PartitionWrite] {
        var writes: [PartitionWrite] = []
        for work in workItems {
            guard let table = store.table(work.table.definition.id) else {
                throw CQLError.invalid(message: "table \(work.table.name) does not exist")
            }
            let plan: ReplicaPlan = try placements.replicaPlan(of: work.table, work.token)
            let found: StoredPartition =
                plan.isLocalOnly
                ? try await stored(work, table)
                : try await proxy.readReplicas(
                    work.table, work.key, clustering: try work.clusteringKeys(), plan, level, deadline, trace)
            try add(work.encoded(after: found), of: work.table, to: &writes)
        }
        return writes
    }

    /// Nil unless the table has a change feed.
    func stamper(of table: CompiledTable) -> ChangeStamper? {
        replica.changes.flatMap { $0.log(of: table.definition.id) == nil ? nil : $0.stamper }
    }

    private func add(_ mutation: [UInt8], of table: CompiledTable, to writes: inout [PartitionWrite]) throws {
        if mutation.isEmpty { return }
        let mutation: [UInt8] = try stamper(of: table)?.identified(mutation) ?? mutation
        writes.append(PartitionWrite(mutation: mutation, replication: table.tableReplication))
    }
}
