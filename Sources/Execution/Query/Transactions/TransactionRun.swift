import CQL
import Cluster
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// One execution of a transaction: finds its partitions, and has `TransactionCoordinator` read and commit them.
///
/// `Sendable` is unchecked because it is confined to the executor's event loop.
final class TransactionRun: @unchecked Sendable {
    /// The location of a SELECT's rows for one partition.
    enum Source {
        case row(partition: Int, clustering: [UInt8])
        case range(partition: Int, read: Int)

        var partition: Int {
            switch self {
            case .row(let index, _), .range(let index, _): index
            }
        }
    }

    let plan: TransactionPlan
    let text: String
    let executor: ShardExecutor
    let context: RequestContext
    /// The context as the client sent it.
    let sentContext: RequestContext
    private let options: PaxosOptions
    let budget: TransactionBudget
    /// The slots of `TransactionValues` are null.
    let bindings: Bindings
    let outcome: TransactionOutcome?
    private(set) var selects: [(select: TransactionSelect, sources: [Source])] = []
    private(set) var partitions: [TransactionPartition] = []
    private(set) var slices: SelectedSlices = SelectedSlices()

    static let partitionLimit: Int = 64
    /// Limited because each participating partition stores all keys.
    static let keyByteLimit: Int = 64 << 10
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
            schemaEpoch: context.schemaEpoch ?? executor.catalog.epoch, timeout: context.timeout,
            permit: context.permit, deadline: context.deadline
        )
        bindings = executor.bindings(
            values + Array(repeating: .null, count: plan.slotCount - values.count), transactionContext)
        outcome = try TransactionOutcome(
            plan, text, values, bindings, role: context.login?.principal.role ?? "",
            formats: executor.coordination.view.messages.formats)
        try checkMasks()
        let deadline: Deadline = budget.evaluationDeadline()
        for select in plan.selects {
            try add(select)
            try budget.check(deadline)
        }
        for write in plan.writes {
            try add(write)
            try budget.check(deadline)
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
        var uses: [(table: CompiledTable, columns: [CompiledColumn], access: MaskAccess)] = plan.maskedUses.map {
            ($0.table, [$0.maskedColumn].compactMap(\.self), context.maskAccess(on: $0.table))
        }
        for write in plan.writes {
            let columns: [CompiledColumn] = write.storedValues.map(\.column).filter { $0.mask != nil }
            if columns.isEmpty { continue }
            // A position with appended text would no longer be recognized, and so lose its mask.
            let access: MaskAccess = try context.maskAccess(on: write.plan.table, in: executor.catalog) { nil }
            let ended = EndedFeedMask(on: write.plan.table, context, in: executor.catalog)
            uses.append((write.plan.table, columns, ended?.access ?? access))
        }
        for (table, columns, access) in uses where !columns.isEmpty && access != .clear {
            throw context.needsUnmask(toUse: columns[0], of: table)
        }
    }

    // MARK: Partitions

    private func add(_ planned: SelectPlan) throws {
        let select: TransactionSelect = try TransactionSelect(planned, bindings, context, budget, executor)
        var sources: [Source] = []
        for command in try select.commands() {
            guard case .one(_, let key) = command.partitions else { continue }
            let index: Int = try partition(planned.table, key)
            try slices.add(command.slices)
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

    private func add(_ write: TransactionPlan.Write) throws {
        var workItems: [PartitionWork] = []
        try executor.writer.partition(
            [(write.plan, bindings.values)], nil, isConditional: true, context, into: &workItems)
        for work in workItems {
            let step: TransactionPartition.Step = TransactionPartition.Step(execution: work.steps[0], write: write)
            if write.hasLateKeys { try slices.add([]) } else { try slices.add(step) }
            let index: Int = try partition(work.table, work.key)
            partitions[index].steps.append(step)
        }
    }

    private func partition(_ table: CompiledTable, _ key: [UInt8]) throws(CQLError) -> Int {
        for index in partitions.indices where partitions[index].table === table && partitions[index].key == key {
            return index
        }
        try TransactionRun.check(
            partitionCount: partitions.count + 1, keyByteCount: partitions.reduce(key.count) { $0 + $1.key.count })
        partitions.reserveCapacity(4)
        partitions.append(TransactionPartition(table, key: key, branchCount: plan.conditions.count))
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

    /// Runs a transaction once there is memory for the keys that it lists. It does not hold them while it waits.
    static func run(
        _ plan: TransactionPlan, _ text: String, _ values: [TermValue], _ context: RequestContext,
        on executor: ShardExecutor
    ) async throws -> QueryResult {
        let deadline: Deadline = Deadline(context.timeout ?? executor.configuration.timeouts.write, executor.time)
        repeat {
            let transaction: TransactionRun = try TransactionRun(plan, text, values, context, on: executor)
            if context.permit?.keep(keyCount: transaction.slices.count) != false { return try await transaction.run() }
        } while await context.permit?.waitForMemory(until: deadline.nanoseconds) == true
        throw CQLError.noReadMemory
    }

    private func run() async throws -> QueryResult {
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
        guard executor.hasGuardrails || executor.replica.changes?.hasFeeds == true else { return try await commit() }
        let workItems: [PartitionWork] = partitions.map { $0.work(of: $0.steps) }.filter {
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
        var request: TransactionRequest = TransactionRequest(
            requested + (outcome?.partitions ?? []), options, executor.configuration.timeouts, context.trace)
        request.usesCommitTime = plan.usesCommitTime
        do {
            let last: TransactionEvaluation.Output = try await executor.group.consensus.transactions.run(request) {
                attempt in
                try options.checkDeadline(executor.time)
                if let stored = try outcome?.storedResult(in: attempt.snapshots) {
                    context.trace?.add("Returning the stored result of the transaction with this ID")
                    return ([], stored)
                }
                let evaluation: TransactionEvaluation.Output = try await TransactionEvaluation(self, attempt).evaluate()
                var effects: [PartitionEffect] = evaluation.mutations.map { PartitionEffect(mutation: $0) }
                if let outcome { effects += try outcome.effects(storing: evaluation.rows) }
                return (effects, evaluation)
            }
            for mutation in last.mutations where !mutation.isEmpty {
                try await executor.writer.confirmSchema(of: mutation, options.serial, schemaEpoch: options.schemaEpoch)
            }
            return QueryResult(last.rows.map(QueryResult.Kind.rows) ?? .void, warnings: last.warnings)
        } catch let failure as CoordinationFailure {
            throw clientError(failure)
        } catch ReplicaError.unknownTable {
            throw CQLError.invalid(message: "A table of the transaction has been dropped")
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
        permit = options.permit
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
