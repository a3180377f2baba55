import CQL
import Consensus
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Evaluates a transaction on what one attempt has read, at that attempt's commit time. Used on the executor's loop.
struct TransactionEvaluation {
    struct Output {
        var rows: QueryRows?
        var warnings: [String] = []
        /// One for each partition; empty if nothing is written there.
        var mutations: [[UInt8]] = []
    }

    private let run: TransactionRun
    private let attempt: TransactionAttempt
    private let time: CommitTime
    /// For the reads that only this attempt needs.
    private let budget: TransactionBudget
    /// The rows of each partition's first read; nil if they need not be decoded.
    private let stored: [StoredPartition?]

    init(_ run: TransactionRun, _ attempt: TransactionAttempt) throws {
        (self.run, self.attempt) = (run, attempt)
        time = CommitTime(run.executor.dataClock, run.executor.host.entropy, nowSeconds: run.context.nowSeconds)
        budget = TransactionBudget(run.executor.time, permit: run.context.permit)
        stored = try run.partitions.indices.map { (index: Int) in
            let pages: [MergedPage] = attempt.snapshots[index].pages[0]
            let isWhole: Bool = pages.count == 1 && pages[0].covered == nil
            return isWhole && run.partitions[index].readsOneRow ? nil : try StoredPartition(pages)
        }
    }

    func evaluate() async throws -> Output {
        defer { time.end() }
        let plan: TransactionPlan = run.plan
        var bindings: Bindings = time.applied(to: run.bindings)
        #if PLANTS
        if InjectedBug.isEnabled(.commitAtArrivalTime) {
            bindings = run.bindings
            bindings.timeUUIDs = TimeUUIDSource(
                from: bindings.nowMicroseconds, tie: time.id.low, entropy: run.executor.host.entropy)
        }
        #endif
        bindings.meter = WorkMeter()
        var output: Output = Output(mutations: Array(repeating: [], count: stored.count))
        let results: [QueryRows] = try await results(bindings, warnings: &output.warnings)
        for (variable, rows) in zip(plan.variables, results) { try Self.assign(rows, to: variable, &bindings) }
        let hasRow: [Bool] = results.map { $0.rowCount > 0 }
        let branch: Int? = try plan.conditions.firstIndex {
            try $0 == nil || $0?.holds(bindings, hasRow: hasRow) == true
        }
        switch plan.output {
        case .none: break
        case .select: output.rows = results.last
        case .values(let expressions):
            let row: [[UInt8]?] = try expressions.map { (value: TransactionPlan.Value) in
                switch value {
                case .expression(let expression): try expression.evaluate(bindings).bytes
                case .call(.branch): withUnsafeBytes(of: Int32(branch.map { $0 + 1 } ?? 0).bigEndian) { [UInt8]($0) }
                case .call(.commitID): time.id.bytes
                }
            }
            try TransactionBudget.check(byteCount: row.reduce(0) { $0 + ($1?.count ?? 0) })
            output.rows = QueryRows(columns: plan.metadata.columns, rows: [row], hasOwnMetadata: false)
        }
        try await write(branch: branch, bindings, into: &output)
        output.mutations = try run.executor.writer.identified(output.mutations, as: time.id)
        return output
    }

    private func write(branch: Int?, _ bindings: Bindings, into output: inout Output) async throws {
        var (executed, workItems): ([ModificationExecution], [PartitionWork]) = (
            [], run.outcome.map { [$0.work] } ?? []
        )
        var (slices, byteCount): (SelectedSlices, Int) = (run.slices, 0)
        for index in stored.indices where !run.partitions[index].steps.isEmpty {
            let partition: TransactionPartition = run.partitions[index]
            let steps: [TransactionPartition.Step] = try partition.steps(of: branch, bindings)
            guard !steps.isEmpty, var existing = stored[index] else { continue }
            var pages: [MergedPage] = attempt.snapshots[index].pages[0]
            if steps.contains(where: \.write.hasLateKeys) {
                for step in steps where step.write.hasLateKeys { try slices.add(step) }
                pages = try await attempt.read(
                    try partition.lateReads(of: steps, nowSeconds: bindings.nowSeconds, budget), in: index)[0]
                existing = try StoredPartition(pages)
            }
            let written: (mutation: [UInt8], executed: [ModificationExecution]) = try partition.write(
                steps, over: existing, pages, minimumTimestamp: time.timestamp, run.executor.host.entropy,
                warnings: &output.warnings)
            byteCount += written.mutation.count
            try TransactionRun.check(writtenByteCount: byteCount)
            try run.budget.countWrites(byteCount: byteCount)
            output.mutations[index] = written.mutation
            guard run.executor.hasGuardrails else { continue }
            executed += written.executed
            workItems.append(partition.work(of: []))
        }
        if run.executor.hasGuardrails, !workItems.isEmpty {
            output.warnings += try run.executor.checkWrites(executed, to: workItems, run.sentContext)
        }
    }

    /// The rows of each SELECT.
    private func results(_ bindings: Bindings, warnings: inout [String]) async throws -> [QueryRows] {
        var deadline: Deadline = budget.evaluationDeadline()
        var (results, byteCount): ([QueryRows], Int) = ([], 0)
        for (planned, sources) in run.selects {
            let select: TransactionSelect = planned.timed(bindings, budget)
            var pages: [[MergedPage]] = try sources.map(pages(of:))
            // Rows that counted toward a limit may have expired since the request arrived.
            let mayLackRows: Bool =
                bindings.nowSeconds != run.bindings.nowSeconds && pages.contains { $0.last?.covered != nil }
            if mayLackRows || select.hasVolatileRows {
                pages = try await readAgain(select, sources)
                deadline = budget.evaluationDeadline()
            }
            let read: SelectRead = try select.finishedRead(of: pages, until: deadline)
            if warnings.isEmpty {
                warnings = read.run.tombstoneWarnings(run.text, limit: run.executor.node.limits.tombstoneWarnCount)
                if !warnings.isEmpty {
                    run.executor.node.reportTombstones(
                        TombstoneReport(read, select.plan, run.context, isFailure: false))
                }
            }
            let rows: QueryRows = read.result(complete: true)
            byteCount += rows.unsafeBytes.count
            try TransactionBudget.check(byteCount: byteCount)
            results.append(rows)
        }
        return results
    }

    private func pages(of source: TransactionRun.Source) throws -> [MergedPage] {
        switch source {
        case .row(let index, let clustering):
            try stored[index].map { [try run.partitions[index].page(of: clustering, in: $0)] }
                ?? attempt.snapshots[index].pages[0]
        case .range(let index, let read): attempt.snapshots[index].pages[read]
        }
    }

    private func readAgain(_ select: TransactionSelect, _ sources: [TransactionRun.Source]) async throws
        -> [[MergedPage]]
    {
        // All commands have the same slices. The partitions stay those of the request's arrival.
        guard var command = try select.commands().first else { return [] }
        var pages: [[MergedPage]] = []
        for source in sources {
            let key: [UInt8] = run.partitions[source.partition].key
            command.partitions = .one(token: Token(ofKey: key.span.bytes), key: key)
            pages += try await attempt.read([try select.read(command)], in: source.partition)
        }
        return pages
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
}
