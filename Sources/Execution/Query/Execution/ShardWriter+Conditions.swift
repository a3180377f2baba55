import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// The serial and commit consistency levels of a lightweight transaction.
struct PaxosOptions: Sendable {
    let serial: Consistency
    let commit: Consistency
    /// The epoch of the schema that the transaction was planned against.
    let schemaEpoch: UInt64
    /// The value of USING TIMEOUT.
    let timeout: Duration?
    /// Counts the rows that a condition reads.
    var permit: ReadPermit?
    /// The time that the client has set for the request.
    var nowSeconds: Int64?
    /// Identifies the copies of an unconditional write that has a driver's timestamp.
    var requestDigest: [UInt8]?
    /// Nil if no guardrail applies to the client.
    var guardrails: RetriedGuardrails?
    /// `RequestContext.deadline`.
    var deadline: Deadline?

    /// Call before choosing a value. It gets a new timestamp, so it would replace what the client wrote after its timeout.
    func checkDeadline(_ time: any TimeSource) throws(CoordinationFailure) {
        if deadline?.forbidsStart(time) == true {
            throw .writeTimedOut(.compareAndSet, serial, received: 0, required: 1)
        }
    }
}

/// Lightweight transactions.
///
///     statements ─▶ shard of the partition ─▶ PaxosCoordinator ─▶ rows found ─▶ ConditionDecision ─▶ mutation
extension ShardWriter {
    /// Executes statements of which at least one has a condition.
    func modifyConditionally(
        _ workItems: [PartitionWork], isBatch: Bool, _ context: RequestContext
    ) async throws -> QueryResult {
        guard let first = workItems.first, workItems.count == 1 else {
            throw CQLError.invalid(message: "Batch with conditions cannot span multiple partitions")
        }
        var options: PaxosOptions = try paxosOptions(context)
        try ConditionDecision.check(first)
        if context.login?.isBoundByGuardrails == true, first.dependsOnStoredRows {
            options.guardrails = RetriedGuardrails(configuration.guardrails)
        }
        defer { for violation in options.guardrails?.lastCheck.violations ?? [] { group.guardrails.record(violation) } }
        let rows: QueryRows = try await decide(
            try context.visible(first, in: configuration.catalog), isBatch: isBatch, options, context.trace)
        return QueryResult(.rows(rows), warnings: options.guardrails?.lastCheck.warnings ?? [])
    }

    func paxosOptions(_ context: RequestContext) throws(CQLError) -> PaxosOptions {
        guard context.serialConsistency.isSerial else {
            throw .invalid(message: "Invalid consistency for conditional update. Must be one of SERIAL or LOCAL_SERIAL")
        }
        return PaxosOptions(
            serial: context.serialConsistency, commit: context.consistency,
            schemaEpoch: context.schemaEpoch ?? configuration.catalog.epoch, timeout: context.timeout,
            permit: context.permit, nowSeconds: context.nowSeconds, deadline: context.deadline)
    }

    func decide(_ work: PartitionWork, isBatch: Bool, _ options: PaxosOptions, _ trace: RequestTrace?) async throws
        -> QueryRows
    {
        trace?.add("Determining Paxos participants")
        let shard: Int = group.slices.shard(of: work.token)
        if shard == index { return try await decideOnShard(work, isBatch: isBatch, options, trace) }
        return try await group.run(on: shard) { executor in
            try await executor.writer.decideOnShard(work, isBatch: isBatch, options, trace)
        }
    }

    /// Evaluates the conditions and writes if all hold, serialized with the partition's other lightweight transactions.
    /// Runs on the partition's shard.
    private func decideOnShard(
        _ requested: PartitionWork, isBatch: Bool, _ options: PaxosOptions, _ trace: RequestTrace?
    ) async throws -> QueryRows {
        guard store.table(requested.table.definition.id) != nil else {
            throw CQLError.invalid(message: "table \(requested.table.name) does not exist")
        }
        let minimumTimestamp: Int64 = try await timestampAfterDeletedRows(requested, options, trace)
        let request: PaxosRequest = try paxosRequest(for: requested, options, trace)
        var attempts: (written: [UInt8], changes: [PendingChange], byteCount: Int) = ([], [], 0)
        defer { for change in attempts.changes { change.end() } }
        do {
            let rows: QueryRows = try await proxy.paxos.decide(request) { [self] pages, ballot in
                try options.checkDeadline(host.time)
                // Contention repeats the evaluation. The repetitions must not add up to exceed the work limit.
                requested.steps.first?.bindings.meter.reset()
                let byteCount: Int = TransactionBudget.copyCount * pages.reduce(0) { $0 + $1.byteCount }
                options.permit?.use(byteCount - exchange(&attempts.byteCount, with: byteCount))
                let commitTime: CommitTime = CommitTime(dataClock, host.entropy, nowSeconds: options.nowSeconds)
                defer { commitTime.end() }
                let work: PartitionWork = try commitTime.applied(to: requested)
                let found: StoredPartition = try StoredPartition(pages)
                let decision = try ConditionDecision(work, found, isBatch: isBatch)
                trace?.add(
                    decision.isApplied
                        ? "CAS precondition holds" : "CAS precondition does not match current values")
                try options.guardrails?.attempt { (check) throws(CQLError) in
                    if decision.isApplied { try check.computedValues(of: work, over: found) }
                }
                guard decision.isApplied else { return PaxosChoice(mutation: nil, result: decision.rows) }
                // The timestamp must exceed those of the overwritten data, so that the write wins. It goes no higher,
                // so that a clock that was once wrong does not affect other rows.
                let next: Int64 = try StoredTimes(pages).next(static: work.changesStatics, rows: work.changesRows)
                let fresh: Int64 = max(commitTime.timestamp, next, minimumTimestamp)
                let time: Int64 = request.repeatable?.timestamp(unlessRepeated: fresh) ?? fresh
                let mutation: [UInt8] = try work.written(
                    at: time, tie: work.listTie(of: request.repeatable) ?? ballot.tie, host.entropy, isDecided: true
                ).encoded(after: found)
                try checkProposal(
                    mutation, keyByteCount: work.key.count, work.table, options.serial, schemaEpoch: options.schemaEpoch
                )
                attempts.written = mutation
                if !mutation.isEmpty, let stamper = stamper(of: work.table) {
                    let change: PendingChange = try stamper.begin(mutation.span.bytes)
                    attempts.changes.append(change)
                    attempts.written = change.bytes
                }
                return PaxosChoice(mutation: attempts.written, result: decision.rows)
            }
            if !attempts.written.isEmpty {
                try await confirmSchema(of: attempts.written, options.serial, schemaEpoch: options.schemaEpoch)
            }
            return rows
        } catch let failure as CoordinationFailure { throw coordination.view.cqlError(failure) }
    }

    private func paxosRequest(for work: PartitionWork, _ options: PaxosOptions, _ trace: RequestTrace?) throws
        -> PaxosRequest
    {
        let keys: [[UInt8]] = try work.clusteringKeys()
        // If only static columns matter, the result shows the partition's first row.
        let readsFirstRow: Bool = keys.isEmpty && !work.table.clustering.isEmpty
        let read: PageRequest = work.table.pageRequest(
            readsFirstRow ? StoredPartition.first(work.key) : StoredPartition.command(work.key, clustering: keys),
            nowSeconds: host.time.wallSeconds, rowLimit: readsFirstRow ? 1 : StoredPartition.rowLimit)
        var request: PaxosRequest = PaxosRequest(
            key: work.key, plan: try placements.replicaPlan(of: work.table, work.token), serial: options.serial,
            commit: options.commit, read: read, isOnePage: readsFirstRow,
            timeouts: configuration.timeouts.paxos(requested: options.timeout), trace: trace)
        request.repeatable = repeatable(work, options)
        request.usesCommitTime = work.steps.contains(where: \.plan.condition.isVolatile)
        return request
    }

    /// Withholds the acknowledgment if the replicas' responses show that this node's schema is out of date, and the
    /// transaction wrote to a dropped table or column.
    func confirmSchema(of mutation: [UInt8], _ serial: Consistency, schemaEpoch: UInt64)
        async throws(CoordinationFailure)
    {
        let mayBeStale: Bool = replica.mayBeStale(at: host.time.monotonicNanoseconds)
        let staleness: StaleMetadata? = mayBeStale ? await group.coordination.lag.catchUp(on: loop) : nil
        guard staleness?.affects(UUID(mutation.span.bytes)) != true,
            replica.isCurrent(mutation, schemaEpoch: schemaEpoch)
        else {
            throw .outcomeUnknown(serial, received: 0, required: 1)
        }
    }

    /// A generous bound on what a stored proposal adds to its mutation: ballots, ancestors and key fields.
    private static let proposalOverheadByteCount = 1_024

    /// Rejects a mutation that would not fit in the commit log as a proposal, or that names a dropped table or column.
    func checkProposal(
        _ mutation: [UInt8], keyByteCount: Int, _ table: CompiledTable, _ serial: Consistency, schemaEpoch: UInt64
    ) throws {
        if mutation.isEmpty { return }
        let byteCount: Int = mutation.count + keyByteCount + ShardWriter.proposalOverheadByteCount
        let limit: Int = store.log.mutationLimit
        guard byteCount <= limit else { throw StorageError.tooLarge(byteCount: byteCount, limit: limit) }
        guard replica.isCurrent(mutation, schemaEpoch: schemaEpoch) else {
            throw coordination.view.rejectionError(.staleSchema, table, .compareAndSet, serial)
        }
    }
}

extension StoredPartition {
    init(_ pages: [MergedPage]) throws {
        // A replica has left out what its own deletions cover, so one page needs no merge.
        if pages.count == 1, pages[0].pages.count == 1, pages[0].covered == nil,
            case let fragments = pages[0].pages[0].fragments, fragments.count > 4
        {
            var reader: ByteReader = ByteReader(fragments.span.bytes)
            try self.init(try reader.readBytes(Int(try reader.readUInt32())))
            return
        }
        self.init()
        // Pages are in memory, so their cursors never block.
        for page in pages { _ = try consume(page.cursor(isReversed: false)) }
    }
}
