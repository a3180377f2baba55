import CQL
import ChangeFeeds
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Unconditional writes to tables with a `transactional_mode`. They keep their semantics but run as one serial step.
extension ShardWriter {
    /// - Parameter kind: nil for a single statement.
    func writeSerially(_ workItems: [PartitionWork], _ kind: BatchStatement.Kind?, _ context: RequestContext)
        async throws
        -> QueryResult
    {
        var options: PaxosOptions = try paxosOptions(context)
        if coordination.view.messages.formats >= .wholeTransactions {
            options.requestDigest = context.timestamp.map { ShardWriter.digest(of: workItems, sentAt: $0) }
        }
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
        if context.permit == nil {
            // Admission cannot tell from a statement's text that it reads.
            let deadline: Deadline = Deadline((context.timeout ?? configuration.timeouts.write) / 4, host.time)
            options.permit = await store.reads.admit(
                to: store.reads.coordinators, on: loop, until: deadline.nanoseconds)
            if options.permit == nil { throw CQLError.noReadMemory }
        }
        defer { if context.permit == nil { options.permit?.release() } }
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
        let (budget, now): (TransactionBudget, Int64) = (
            TransactionBudget(host.time, permit: options.permit), host.time.wallSeconds
        )
        let deleted: [DeletedTimes] = workItems.map { _ in DeletedTimes() }
        let partitions: [TransactionRequest.Partition] = try zip(workItems, deleted).map { work, times in
            try TransactionPlanner.check(work.table)
            let rows: PartitionRead = budget.read(
                rows: try work.clusteringKeys(), of: work.key, in: work.table, nowSeconds: now)
            var partition: TransactionRequest.Partition = TransactionRequest.Partition(
                table: work.table.definition.id, key: work.key,
                reads: [rows] + (try times.reads(of: work, nowSeconds: now)))
            partition.repeatable = repeatable(work, options)
            return partition
        }
        let request: TransactionRequest = TransactionRequest(partitions, options, configuration.timeouts, trace)
        let mutations: [[UInt8]] = try await group.consensus.transactions.run(request) { attempt in
            try options.checkDeadline(host.time)
            workItems.first?.steps.first?.bindings.meter.reset()
            let commitTime: CommitTime = CommitTime(dataClock, host.entropy, nowSeconds: options.nowSeconds)
            defer { commitTime.end() }
            let mutations: [[UInt8]] = try workItems.indices.map { (index: Int) in
                let (work, pages): (PartitionWork, [MergedPage]) = (workItems[index], attempt.snapshots[index].pages[0])
                let fresh: Int64 = max(commitTime.timestamp, try deleted[index].time(after: pages, of: work))
                let time: Int64 = partitions[index].repeatable?.timestamp(unlessRepeated: fresh) ?? fresh
                return try commitTime.applied(to: work).written(
                    at: time, tie: work.listTie(of: partitions[index].repeatable) ?? host.entropy.next(), host.entropy
                )
                .encoded(after: try StoredPartition(pages))
            }
            try TransactionRun.check(writtenByteCount: mutations.reduce(0) { $0 + $1.count })
            return (try identified(mutations, as: commitTime.id).map { PartitionEffect(mutation: $0) }, mutations)
        }
        for mutation in mutations where !mutation.isEmpty {
            try await confirmSchema(of: mutation, options.serial, schemaEpoch: options.schemaEpoch)
        }
    }

    /// Identifies a request on every coordinator, by its driver's timestamp, its statements and their values.
    private static func digest(of workItems: [PartitionWork], sentAt timestamp: Int64) -> [UInt8] {
        var request: ByteWriter = ByteWriter()
        request.write(timestamp)
        var last: ModificationExecution?
        for work in workItems {
            for step in work.steps {
                request.write(step.plan.digest)
                // The steps of an IN, or of a batch in one text, share their values.
                if step.bindings.values != last?.bindings.values { request.write(values: step.bindings.values) }
                last = step
            }
        }
        return MD5.digest(request.array())
    }

    func repeatable(_ work: PartitionWork, _ options: PaxosOptions) -> RepeatableWrite? {
        #if PLANTS
        if InjectedBug.isEnabled(.copyIsNewWrite) { return nil }
        #endif
        guard let request = options.requestDigest else { return nil }
        let digest: [UInt8] = MD5.digest(request + work.table.definition.id.bytes)
        return UUID(digest.span.bytes).map(RepeatableWrite.init)
    }

    /// Marks the mutations that enter change feeds as those of one transaction.
    func identified(_ mutations: [[UInt8]], as id: UUID) throws -> [[UInt8]] {
        guard let feeds = replica.changes, feeds.hasFeeds, coordination.view.messages.formats >= .wholeTransactions
        else { return mutations }
        let changes: [(table: UUID, eventCount: Int)] = try mutations.map { (mutation: [UInt8]) in
            guard let table = UUID(mutation.span.bytes), feeds.log(of: table) != nil else { return (id, 0) }
            return (
                table,
                try FeedEvent.contents(of: mutation, ChangeLayout(mutation.span.bytes)).count { try $0.isVisible() }
            )
        }
        return try mutations.indices.map { (index: Int) in
            changes[index].eventCount == 0
                ? mutations[index]
                : try ChangeTransaction(id: id, of: index, among: changes).attached(to: mutations[index])
        }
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

extension PartitionWork {
    /// Gives the elements of an assigned list the same paths in every copy. Nil if elements are appended: two clients may
    /// append the same value with the same timestamp.
    func listTie(of write: RepeatableWrite?) -> UInt64? {
        guard let write else { return nil }
        for step in steps {
            for change in step.plan.staticChanges + step.plan.regularChanges {
                switch change.action {
                case .append, .prepend: return nil
                default: continue
                }
            }
        }
        return write.id.low
    }
}
