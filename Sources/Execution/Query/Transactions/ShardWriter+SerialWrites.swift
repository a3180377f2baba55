import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Unconditional writes to tables with a `transactional_mode`. They keep their semantics but run as one serial step.
extension ShardWriter {
    /// - Parameter kind: nil for a single statement.
    func writeSerially(_ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, _ context: RequestContext)
        async throws
        -> QueryResult
    {
        let options: PaxosOptions = try paxosOptions(context)
        if workItems.contains(where: { $0.steps.contains { $0.plan.timestamp != nil } }) {
            for work in workItems { try work.table.checkAcceptsTimestamps() }
        }
        var warnings: [String] = []
        if let kind, workItems.count > 1 {
            // Measure copies, because the mutations get their timestamps later.
            var size: BatchSize = BatchSize(limits)
            for var work in workItems { try size.add(&work) }
            warnings = size.warnings(workItems, kind)
        }
        do {
            if workItems.count == 1, !workItems[0].deletesRanges {
                _ = try await decide(workItems[0], isBatch: kind != nil, options, context.trace)
            } else {
                try await commit(workItems, options, context.trace)
            }
        } catch {
            let batch: WriteType = kind == .logged ? .batch : .unloggedBatch
            throw ShardWriter.asPlainFailure(
                coordination.view.translated(error), workItems.count == 1 ? .simple : batch)
        }
        return QueryResult(.void, warnings: warnings)
    }

    private func commit(_ workItems: [PartitionWork], _ options: PaxosOptions, _ trace: RequestTrace?) async throws {
        if workItems.count > 1, !limits.acceptsTransactions { throw TransactionPlanner.disabled }
        try TransactionRun.check(
            partitionCount: workItems.count, keyByteCount: workItems.reduce(0) { $0 + $1.key.count })
        let ownPermit: ReadPermit? = options.permit == nil ? ReadPermit(store.reads, wanting: 2 << 20) : nil
        defer { ownPermit?.release() }
        var options: PaxosOptions = options
        options.permit = options.permit ?? ownPermit
        let (budget, now): (TransactionBudget, Int64) = (
            TransactionBudget(host.time, permit: options.permit), host.time.wallSeconds
        )
        let deleted: [DeletedTimes] = workItems.map { _ in DeletedTimes() }
        let partitions: [TransactionRequest.Partition] = try zip(workItems, deleted).map { work, times in
            try TransactionPlanner.check(work.table)
            let rows: PartitionRead = budget.read(
                rows: try work.clusteringKeys(), of: work.key, in: work.table, nowSeconds: now)
            return TransactionRequest.Partition(
                table: work.table.definition.id, key: work.key,
                reads: [rows] + (try times.reads(of: work, nowSeconds: now)))
        }
        let request: TransactionRequest = TransactionRequest(partitions, options, configuration.timeouts, trace)
        let mutations: [[UInt8]] = try await group.coordination.transactions.run(request) { attempt in
            workItems.first?.steps.first?.bindings.meter.reset()
            let commitTime: CommitTime = CommitTime(dataClock, host.entropy, nowSeconds: options.nowSeconds)
            defer { commitTime.end() }
            let mutations: [[UInt8]] = try workItems.indices.map { (index: Int) in
                let (work, pages): (PartitionWork, [MergedPage]) = (workItems[index], attempt.snapshots[index].pages[0])
                let time: Int64 = max(commitTime.timestamp, try deleted[index].time(after: pages, of: work))
                return try commitTime.applied(to: work).written(at: time, tie: host.entropy.next(), host.entropy)
                    .encoded(after: try StoredPartition(pages))
            }
            try TransactionRun.check(writtenByteCount: mutations.reduce(0) { $0 + $1.count })
            return (mutations.map { PartitionEffect(mutation: $0) }, mutations)
        }
        for mutation in mutations where !mutation.isEmpty { try await confirmSchema(of: mutation, options) }
    }

    /// A client that has sent a plain write does not expect the errors of a conditional one.
    private static func asPlainFailure(_ error: any Error, _ type: WriteType) -> any Error {
        if case ReplicaError.unknownTable = error { return CQLError.invalid(message: "The table has been dropped") }
        switch error as? CQLError {
        case .casWriteUnknown(_, let level, let received, let required)?,
            .writeTimeout(_, let level, let received, let required, .compareAndSet, _)?:
            // The write type of a logged batch would promise that it will be applied.
            return CQLError.writeTimeout(
                type == .batch ? .batchLog : type, level, received: Int(received), required: Int(required))
        default: return error
        }
    }
}

extension CompiledTable {
    func checkAcceptsTimestamps() throws(CQLError) {
        if transactionalMode == .off { return }
        throw .invalid(
            message: "USING TIMESTAMP is not allowed in a statement or batch that writes to \(keyspace).\(name), whose "
                + "transactional_mode is '\(transactionalMode.rawValue)'")
    }
}
