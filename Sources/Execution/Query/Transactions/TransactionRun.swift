import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// One execution of a transaction: finds its partitions, and evaluates it on what `TransactionCoordinator` has read.
///
/// `Sendable` is unchecked because it is confined to the executor's event loop.
final class TransactionRun: @unchecked Sendable {
    /// The location of a SELECT's rows for one partition.
    private enum Source {
        case row(partition: Int, clustering: [UInt8])
        case range(partition: Int, read: Int)
    }

    private struct Evaluation {
        var rows: QueryRows?
        var warnings: [String] = []
        var mutations: [[UInt8]] = []
    }

    private let plan: TransactionPlan
    private let text: String
    private let executor: ShardExecutor
    private let context: RequestContext
    /// The context as the client sent it.
    private let sentContext: RequestContext
    private let options: PaxosOptions
    private let budget: TransactionBudget
    /// The slots of `TransactionValues` are null.
    private let bindings: Bindings
    private let outcome: TransactionOutcome?
    private var selects: [(select: TransactionSelect, sources: [Source])] = []
    private var partitions: [TransactionPartition] = []
    /// The number of rows and ranges that all statements select, and the size of their keys.
    private var slices: (count: Int, byteCount: Int) = (0, 0)
    private var indexes: [PartitionWork.PartitionID: Int] = [:]

    static let partitionLimit: Int = 64
    /// Limited because each participating partition stores all keys.
    static let keyByteLimit: Int = 64 << 10
    static let sliceLimit: Int = 10_000
    static let writeByteLimit: Int = 16 << 20

    init(
        _ plan: TransactionPlan, _ text: String, _ values: [TermValue], _ context: RequestContext,
        on executor: ShardExecutor
    ) throws {
        try TransactionRun.checkAvailability(on: executor)
        try executor.rejectWriteIfStale(context)
        let transactionContext: RequestContext = context.forTransaction
        guard transactionContext.serialConsistency.isSerial else {
            throw CQLError.invalid(message: "The serial consistency of a transaction must be SERIAL or LOCAL_SERIAL")
        }
        (self.plan, self.executor, self.context) = (plan, executor, transactionContext)
        sentContext = context
        (self.text, budget) = (text, TransactionBudget(executor.time, permit: context.permit))
        options = PaxosOptions(
            serial: transactionContext.serialConsistency,
            commit: plan.isReadOnly ? .any : transactionContext.consistency,
            schemaEpoch: context.schemaEpoch ?? executor.catalog.epoch, timeout: context.timeout)
        bindings = executor.bindings(
            values + Array(repeating: .null, count: plan.slotCount - values.count), transactionContext)
        outcome = try TransactionOutcome(plan, text, values, bindings, role: context.login?.principal.role)
        try checkMasks()
        let deadline: Deadline = budget.evaluationDeadline()
        for select in plan.selects {
            try add(select)
            try budget.check(deadline)
        }
        for (branch, planned) in plan.branches.enumerated() {
            for write in planned.writes {
                try add(write, to: branch)
                try budget.check(deadline)
            }
        }
    }

    private static func checkAvailability(on executor: ShardExecutor) throws(CQLError) {
        guard executor.coordination.view.messages.formats >= .transactions else {
            throw .invalid(
                message:
                    "Transactions need format version \(FormatVersion.transactions), to which the cluster switches after "
                    + "all nodes are upgraded; see nodetool upgrade")
        }
    }

    /// A condition would reveal a masked value, and a write would store its mask.
    private func checkMasks() throws(CQLError) {
        var uses: [(table: CompiledTable, columns: [CompiledColumn])] = plan.maskedUses.map {
            ($0.table, [$0.maskedColumn].compactMap(\.self))
        }
        uses += plan.writes.map { ($0.plan.table, $0.storedValues.map(\.column).filter { $0.mask != nil }) }
        for (table, columns) in uses where !columns.isEmpty && context.maskAccess(on: table) != .clear {
            throw .unauthorized(
                message: "User \(context.login?.principal.role ?? "anonymous") has no UNMASK permission on table "
                    + "\(table.keyspace).\(table.name), cannot use the masked column \(columns[0].name) in a condition "
                    + "or write")
        }
    }

    // MARK: Partitions

    private func add(_ planned: SelectPlan) throws {
        let select: TransactionSelect = try TransactionSelect(planned, bindings, context, budget, executor)
        var sources: [Source] = []
        for command in try select.commands() {
            guard case .one(_, let key) = command.partitions else { continue }
            let index: Int = try partition(planned.table, key)
            try count(command.slices)
            if let clustering = select.row(of: command) {
                partitions[index].rows.append(clustering)
                sources.append(.row(partition: index, clustering: clustering))
            } else {
                partitions[index].ranges.append(try select.read(command))
                sources.append(.range(partition: index, read: partitions[index].ranges.count))
            }
        }
        selects.append((select, sources))
    }

    private func add(_ write: TransactionPlan.Write, to branch: Int) throws {
        var workItems: [PartitionWork] = []
        try executor.writer.partition(
            [(write.plan, bindings.values)], nil, isConditional: true, context, into: &workItems)
        for work in workItems {
            let step: ModificationExecution = work.steps[0]
            let selectedSlices: [ClusteringSlice] = try step.plan.restrictions.slices(work.table, step.bindings)
            try count(selectedSlices)
            if !write.storedValues.isEmpty, selectedSlices.count > 1 {
                throw CQLError.invalid(
                    message:
                        "An UPDATE that adds to or subtracts from \(write.storedValues[0].column.name) cannot have "
                        + "IN on clustering columns")
            }
            let index: Int = try partition(work.table, work.key)
            partitions[index].steps[branch].append(.init(execution: step, storedValues: write.storedValues))
        }
    }

    private func count(_ selectedSlices: [ClusteringSlice]) throws(CQLError) {
        slices.count += max(1, selectedSlices.count)
        slices.byteCount += selectedSlices.reduce(0) { $0 + $1.start.count + $1.end.count }
        guard slices.count <= TransactionRun.sliceLimit else {
            throw .invalid(message: "A transaction can name at most \(TransactionRun.sliceLimit) rows and ranges")
        }
        try TransactionBudget.check(byteCount: slices.byteCount)
    }

    private func partition(_ table: CompiledTable, _ key: [UInt8]) throws(CQLError) -> Int {
        let partitionID: PartitionWork.PartitionID = PartitionWork.PartitionID(table: ObjectIdentifier(table), key: key)
        if let index = indexes[partitionID] { return index }
        try TransactionRun.check(
            partitionCount: partitions.count + 1, keyByteCount: partitions.reduce(key.count) { $0 + $1.key.count })
        indexes[partitionID] = partitions.count
        partitions.append(TransactionPartition(table, key: key, branchCount: plan.branches.count))
        return partitions.count - 1
    }

    static func check(partitionCount: Int, keyByteCount: Int) throws(CQLError) {
        guard partitionCount <= partitionLimit else {
            throw .invalid(message: "A transaction can use at most \(partitionLimit) partitions")
        }
        guard keyByteCount <= keyByteLimit else {
            throw .invalid(
                message: "The partition keys of a transaction can have at most \(keyByteLimit) bytes in total")
        }
    }

    static func check(writtenByteCount: Int) throws(CQLError) {
        guard writtenByteCount > writeByteLimit else { return }
        throw .invalid(message: "A transaction can write at most \(writeByteLimit) bytes")
    }

    // MARK: Running

    func run() async throws -> QueryResult {
        guard let timeout = context.timeout else { return try await runBetweenTruncations() }
        let result: QueryResult? = try await executor.host.abandoning(after: timeout, on: executor.loop) { [self] in
            try await runBetweenTruncations()
        }
        if let result { return result }
        if plan.isReadOnly {
            throw clientError(.writeTimedOut(.compareAndSet, options.serial, received: 0, required: 1))
        }
        throw clientError(.outcomeUnknown(options.serial, received: 0, required: 1))
    }

    private func runBetweenTruncations() async throws -> QueryResult {
        let workItems: [PartitionWork] = partitions.map { $0.work(of: $0.steps.flatMap(\.self)) }.filter {
            !$0.steps.isEmpty
        }
        if executor.hasGuardrails { try executor.chargeWrites(workItems, context) }
        guard executor.writer.writesToFeed(workItems) else { return try await commit() }
        return try await executor.writer.betweenTruncations(of: workItems, context) { try await commit() }
    }

    private func commit() async throws -> QueryResult {
        let requested: [TransactionRequest.Partition] = try partitions.map {
            try $0.request(nowSeconds: bindings.nowSeconds, budget)
        }
        let request: TransactionRequest = TransactionRequest(
            requested + (outcome.map { [$0.partition] } ?? []), options, executor.configuration.timeouts, context.trace)
        do {
            let last: Evaluation = try await executor.group.coordination.transactions.run(request) { snapshots in
                if let outcome, let stored = storedOutcome(in: snapshots) {
                    context.trace?.add("Returning the stored result of the transaction with this ID")
                    return ([], Evaluation(rows: try outcome.rows(of: stored)))
                }
                let evaluation: Evaluation = try evaluate(snapshots)
                var effects: [PartitionEffect] = evaluation.mutations.map { PartitionEffect(mutation: $0) }
                if let outcome { effects.append(PartitionEffect(outcome: try outcome.encoded(evaluation.rows))) }
                return (effects, evaluation)
            }
            for mutation in last.mutations where !mutation.isEmpty {
                try await executor.writer.confirmSchema(of: mutation, options)
            }
            return QueryResult(last.rows.map(QueryResult.Kind.rows) ?? .void, warnings: last.warnings)
        } catch let failure as CoordinationFailure {
            throw clientError(failure)
        } catch ReplicaError.unknownTable {
            throw CQLError.invalid(message: "A table of the transaction has been dropped")
        }
    }

    private func storedOutcome(in snapshots: [PartitionSnapshot]) -> [UInt8]? {
        #if PLANTS
        if InjectedBug.isEnabled(.applyRetryTwice) { return nil }
        #endif
        return snapshots.last?.outcome
    }

    private func evaluate(_ snapshots: [PartitionSnapshot]) throws -> Evaluation {
        var bindings: Bindings = self.bindings
        bindings.meter = WorkMeter()
        let storedPartitions: [StoredPartition] = try partitions.indices.map {
            try StoredPartition(snapshots[$0].pages[0])
        }
        var evaluation: Evaluation = Evaluation(mutations: Array(repeating: [], count: partitions.count))
        let results: [QueryRows] = try results(storedPartitions, snapshots, warnings: &evaluation.warnings)
        for (variable, rows) in zip(plan.variables, results) {
            try TransactionRun.assign(rows, to: variable, &bindings)
        }
        switch plan.output {
        case .none: break
        case .select: evaluation.rows = results.last
        case .values(let expressions):
            let row: [[UInt8]?] = try expressions.map { try $0.evaluate(bindings).bytes }
            try TransactionBudget.check(byteCount: row.reduce(0) { $0 + ($1?.count ?? 0) })
            evaluation.rows = QueryRows(columns: plan.metadata.columns, rows: [row], hasOwnMetadata: false)
        }
        let hasRow: [Bool] = results.map { $0.rowCount > 0 }
        let branch: Int? = try plan.branches.firstIndex { try $0.condition?.holds(bindings, hasRow: hasRow) ?? true }
        var (executed, workItems): ([ModificationExecution], [PartitionWork]) = ([], outcome.map { [$0.work] } ?? [])
        var byteCount: Int = 0
        let timestamp: Int64 = executor.nextTimestamp()
        for (index, partition) in partitions.enumerated() {
            guard let branch, !partition.steps[branch].isEmpty else { continue }
            let written: (mutation: [UInt8], executed: [ModificationExecution]) = try partition.write(
                branch: branch, over: storedPartitions[index], snapshots[index], bindings, minimumTimestamp: timestamp,
                executor.host.entropy)
            byteCount += written.mutation.count
            try TransactionRun.check(writtenByteCount: byteCount)
            evaluation.mutations[index] = written.mutation
            executed += written.executed
            workItems.append(partition.work(of: []))
        }
        if executor.hasGuardrails, !workItems.isEmpty {
            evaluation.warnings += try executor.checkWrites(executed, to: workItems, sentContext)
        }
        return evaluation
    }

    /// The rows of each SELECT.
    private func results(
        _ storedPartitions: [StoredPartition], _ snapshots: [PartitionSnapshot], warnings: inout [String]
    ) throws
        -> [QueryRows]
    {
        let deadline: Deadline = budget.evaluationDeadline()
        var byteCount: Int = 0
        return try selects.map { (select: TransactionSelect, sources: [Source]) in
            let pages: [[MergedPage]] = try sources.map { (source: Source) -> [MergedPage] in
                switch source {
                case .row(let index, let clustering):
                    [try partitions[index].page(of: clustering, in: storedPartitions[index])]
                case .range(let index, let read): snapshots[index].pages[read]
                }
            }
            let read: SelectRead = try select.finishedRead(of: pages, until: deadline)
            if warnings.isEmpty {
                warnings = read.run.tombstoneWarnings(text, limit: executor.node.limits.tombstoneWarnCount)
                if !warnings.isEmpty {
                    executor.node.reportTombstones(TombstoneReport(read, select.plan, context, isFailure: false))
                }
            }
            let rows: QueryRows = read.result(complete: true)
            byteCount += rows.unsafeBytes.count
            try TransactionBudget.check(byteCount: byteCount)
            return rows
        }
    }

    private static func assign(_ rows: QueryRows, to variable: TransactionPlan.Variable, _ bindings: inout Bindings)
        throws
    {
        guard rows.rowCount <= 1 else {
            throw CQLError.invalid(
                message: "The LET assignment '\(variable.name)' has found "
                    + "\(rows.rowCount) rows; use LIMIT 1")
        }
        let bytes: [UInt8] = rows.bytes
        var reader: ByteReader = ByteReader(bytes.span.bytes)
        var slot: Int = variable.firstSlot
        while !reader.isAtEnd {
            let length: Int = Int(try reader.readInt32())
            if length >= 0 { bindings.values[slot] = .bytes(try reader.readArray(length)) }
            slot += 1
        }
    }

    /// Uses the error codes of a lightweight transaction. Before protocol v5, two cases differ only in their message.
    private func clientError(_ failure: CoordinationFailure) -> CQLError {
        let error: CQLError = executor.coordination.view.cqlError(failure)
        func message(_ type: WriteType) -> String {
            if type == .simple {
                return "The transaction has committed, and its writes may not be readable yet: \(error.message)"
            }
            // MartletClient recognizes an attempt without effect by the first five words.
            return outcome == nil
                ? "The transaction was not applied: \(error.message)"
                : "This attempt had no effect, but an earlier one may have; retry with the same ID: \(error.message)"
        }
        switch error {
        case .casWriteUnknown(_, let level, let received, let required):
            return .casWriteUnknown(
                message: "The outcome of the transaction is unknown. Only a transaction with USING ID is safe to retry",
                consistency: level, received: received, required: required)
        case .writeTimeout(_, let level, let received, let required, let type, let contentions):
            return .writeTimeout(
                message: message(type), consistency: level, received: received, required: required, type: type,
                contentions: contentions)
        case .writeFailure(_, let level, let received, let required, let failures, let type):
            return .writeFailure(
                message: message(type), consistency: level, received: received, required: required, failures: failures,
                type: type)
        default: return error
        }
    }
}

extension TransactionRequest {
    init(_ partitions: [Partition], _ options: PaxosOptions, _ timeouts: RequestTimeouts, _ trace: RequestTrace?) {
        self.init(
            partitions: partitions, serial: options.serial, commit: options.commit, schemaEpoch: options.schemaEpoch,
            timeouts: timeouts.paxos(requested: options.timeout), trace: trace)
    }
}

extension RequestContext {
    /// As in a lightweight transaction, the consistency level applies to the commit. A serial level commits at ANY.
    fileprivate var forTransaction: RequestContext {
        var adjusted: RequestContext = self
        if consistency.isSerial { (adjusted.serialConsistency, adjusted.consistency) = (consistency, .any) }
        return adjusted
    }

    /// The context in which a transaction's reads execute.
    var forTransactionReads: RequestContext {
        var adjusted: RequestContext = forTransaction
        (adjusted.consistency, adjusted.pageSize, adjusted.pagingState) = (adjusted.serialConsistency, -1, nil)
        return adjusted
    }
}
