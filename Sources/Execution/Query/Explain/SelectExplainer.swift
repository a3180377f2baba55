import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Executes EXPLAIN: what a SELECT would read, from where, and its estimated size. ANALYZE adds what it actually read.
struct SelectExplainer {
    let reader: ShardReader
    /// Starts the trace of EXPLAIN ANALYZE if the request is not traced.
    let makeTrace: () -> RequestTrace

    /// How long to wait for the replicas' trace events.
    private static var traceTimeout: Duration { .seconds(1) }

    func explain(
        _ explained: ExplainedSelect, _ values: [TermValue], _ context: RequestContext
    ) async throws -> QueryResult {
        let bindings: Bindings = reader.bindings(values, context)
        let plan: SelectPlan = try context.visible(explained.plan, bindings, in: reader.configuration.catalog)
        let read: SelectRead = try reader.makeRead(plan, bindings, context)
        var explanation = Explanation()
        explanation.add(.init(depth: 0, name: "Select", detail: explained.text))
        var depth = 1
        for step in processingSteps(explained) {
            explanation.add(.init(depth: depth, name: step.name, detail: step.detail))
            depth += 1
        }
        try await addTerms(plan, read, context, depth, to: &explanation)
        if let first = read.commands.first, !plan.table.isComputed, plan.mayUseIndex(for: read) {
            depth = try await addIndexes(read, context, first, depth, to: &explanation)
        }
        try addReads(read, explained, context, depth, to: &explanation)
        if explained.statement.isAnalyze {
            try await addRun(explained, values, context, to: &explanation)
        }
        return QueryResult(.rows(explanation.result), warnings: plan.warnings)
    }

    // MARK: The plan

    /// Returns the processing steps applied to the rows, last step first.
    private func processingSteps(_ explained: ExplainedSelect) -> [(name: String, detail: String)] {
        let (plan, select): (SelectPlan, SelectStatement) = (explained.plan, explained.statement.select)
        var steps: [(name: String, detail: String)] = []
        if plan.isAggregate {
            let keys: String = select.groupBy.map(\.cqlText).joined(separator: ", ")
            steps.append(("Aggregate", keys.isEmpty ? "all rows into one" : "one row for each " + keys))
        }
        if plan.isRanked {
            let rankings: [String?] = [
                plan.ranksText
                    ? "highest BM25 scores by column "
                        + plan.order.textOrderings.map(\.text.index.column.name).joined(separator: " + ") : nil,
                plan.order.valueOrdering.map {
                    "\($0.isDescending ? "highest" : "lowest") values of column \($0.index.column.name)"
                },
                plan.annOrdering.map { "nearest neighbors by column \($0.index.column.name)" },
            ]
            let detail: String = rankings.compactMap(\.self).joined(separator: " and ")
            steps.append(("Top-K", plan.isHybrid ? "reciprocal rank fusion of " + detail : detail))
        } else if plan.sortsRows {
            steps.append(("Sort", "across all partitions"))
        }
        let filtered: Set<String> = Set(plan.restrictions.filters.filter { !$0.isAlternative }.map(\.column.name))
        var clause: WhereClause = select.whereClause
        clause.relations.removeAll { filtered.isDisjoint(with: $0.columnNames) }
        if !clause.isEmpty { steps.append(("Filter", "on each row: " + clause.cqlText)) }
        return steps
    }

    /// Adds the indexes that the first search combines. Returns the next depth.
    private func addIndexes(
        _ read: SelectRead, _ context: RequestContext, _ command: ReadCommand, _ depth: Int,
        to explanation: inout Explanation
    ) async throws -> Int {
        let plan: SelectPlan = read.run.plan
        let choices: IndexChoices = try await reader.indexChoices(
            plan, read.run.bindings, command.partitions, countLimit: 500)
        var depth: Int = depth
        if let ordering = plan.annOrdering, !plan.restrictions.namesPartitions {
            explanation.add(.init(depth: depth, name: "ANN index search", detail: ordering.index.definition.name))
            depth += 1
        }
        if choices.isEmpty { return depth }
        if !plan.isRanked,
            let estimate = await IndexBypass(reader: reader, read: read, choices: choices, context: context).estimate(
                command),
            estimate.isSignificant
        {
            explanation.add(SelectExplainer.step(for: estimate, at: depth))
            read.hasPassedOverIndex = estimate.prefersScan
            depth += 1
            if estimate.prefersScan { return depth }
        }
        let lookups: [IndexLookup] =
            plan.isRanked
            ? CandidateSearch(reader: reader, read: read, plan: plan, context: context, choices: choices).firstLookups
            : IndexedRead(reader, read, plan, choices, context).firstLookups
        let used = Set(lookups)
        read.readsMatchesOnReplicas =
            !plan.isRanked && IndexedRead(reader, read, plan, choices, context).readsOnReplicas
        func add(_ conjuncts: IndexChoices, at depth: Int) {
            if conjuncts.count > 1 { explanation.add(.init(depth: depth, name: "Intersect indexes")) }
            let depth: Int = conjuncts.count > 1 ? depth + 1 : depth
            for conjunct in conjuncts {
                if case .any(let alternatives) = conjunct {
                    explanation.add(.init(depth: depth, name: "Unite indexes"))
                    for alternative in alternatives { add(alternative, at: depth + 1) }
                }
                guard let choice = conjunct.leaf, case let count = choice.estimate.count else { continue }
                let detail: String =
                    "\(choice.index.definition.name): \(choice.estimate.isExact ? "" : "about ")\(count) "
                    + "\(count == 1 ? "row" : "rows") on this shard"
                    + (used.contains(choice.lookup) ? "" : "; not used while checking the rows costs less")
                explanation.add(.init(depth: depth, name: "Index lookup", detail: detail, rowCount: count))
            }
        }
        add(choices, at: depth)
        return depth + 1
    }

    private static func step(for estimate: AccessEstimate, at depth: Int) -> Explanation.Step {
        let (cheaper, dearer): (Double, Double) = (
            min(estimate.scanCost, estimate.indexCost), max(estimate.scanCost, estimate.indexCost)
        )
        let tenths = Int(min(1e15, 10 * dearer / max(1, cheaper)))
        return Explanation.Step(
            depth: depth, name: estimate.prefersScan ? "Choose the scan" : "Choose the index",
            detail: "about \(Int(estimate.matchCount)) of \(Int(estimate.rowCount)) rows match; "
                + "\(estimate.prefersScan ? "the index" : "a scan") would cost \(tenths / 10).\(tenths % 10) times as much",
            rowCount: Int(estimate.matchCount))
    }

    private func addReads(
        _ read: SelectRead, _ explained: ExplainedSelect, _ context: RequestContext, _ depth: Int,
        to explanation: inout Explanation
    ) throws {
        let plan: SelectPlan = explained.plan
        guard let first = read.commands.first else {
            return explanation.add(.init(depth: depth, name: "Read nothing", detail: "no row can match", rowCount: 0))
        }
        if plan.table.isComputed {
            let detail = "\(plan.table.keyspace).\(plan.table.name) is a virtual table"
            return explanation.add(.init(depth: depth, name: "Compute rows", detail: detail))
        }
        let estimate = try ReadEstimate(plan.table, read.commands, on: reader)
        var step = Explanation.Step(
            depth: depth, name: "", rowCount: estimate?.rowCount, byteCount: estimate?.byteCount)
        let filtered = Set(plan.restrictions.filters.filter { !$0.isAlternative }.map(\.column.name))
        let keys: String = explained.statement.select.whereClause.relations.filter {
            filtered.isDisjoint(with: $0.columnNames)
        }.map(\.cqlText).joined(separator: " AND ")
        if case .one = first.partitions {
            let count: Int = read.commands.count
            let isRow: Bool = read.commands.allSatisfy(\.isSingleRow)
            step.name = isRow ? (count == 1 ? "Read a row" : "Read \(count) rows") : "Read from \(count) partitions"
            if !isRow, count == 1 { step.name = "Read from a partition" }
            step.detail = keys
        } else if !plan.indexes.isEmpty && !read.hasPassedOverIndex || plan.isRanked {
            step.name = "Read matching rows"
            (step.rowCount, step.byteCount) = (nil, nil)
            step.detail = keys
        } else {
            step.name = "Read all partitions"
            step.detail = keys.isEmpty ? "full table scan" : keys
        }
        explanation.add(step)
        if case .range = first.partitions, plan.isScan || read.hasPassedOverIndex {
            try addPushdown(read, context, depth + 1, to: &explanation)
        } else if read.readsMatchesOnReplicas,
            try reader.proxy.placedParts(read.commands, plan, context.consistency) != nil
        {
            explanation.add(.init(depth: depth + 1, name: "On the replicas", detail: "the index search and its rows"))
        }
        try addReplicas(read, plan, context.consistency, depth + 1, to: &explanation)
    }

    /// Adds what the replicas of a scan evaluate before they send their rows.
    private func addPushdown(
        _ read: SelectRead, _ context: RequestContext, _ depth: Int, to explanation: inout Explanation
    ) throws {
        let (run, level): (SelectRun, Consistency) = (read.run, context.consistency)
        guard let encoded = reader.proxy.pushdown(of: context.statement, for: run, level)?.statement, !encoded.isEmpty,
            try reader.proxy.placedParts(read.commands, run.plan, level) != nil
        else { return }
        let work: [String?] = [
            run.plan.restrictions.filters.isEmpty ? nil : "the filter",
            try PushedStatement(decoding: encoded).aggregates ? "partial aggregates" : nil,
        ]
        explanation.add(
            .init(depth: depth, name: "On the replicas", detail: work.compactMap(\.self).joined(separator: " and ")))
    }

    /// Adds one step for each distinct replica set.
    private func addReplicas(
        _ read: SelectRead, _ plan: SelectPlan, _ level: Consistency, _ depth: Int, to explanation: inout Explanation
    ) throws {
        guard let parts = try reader.proxy.placedParts(read.commands, plan, level) else {
            let shards: Set<Int> = read.commands.reduce(into: []) {
                $0.formUnion(reader.group.slices.shards(in: $1.partitions.tokens))
            }
            let names: String = shards.sorted().map(String.init).joined(separator: ", ")
            return explanation.add(
                .init(depth: depth, name: "On this node", detail: (shards.count == 1 ? "shard " : "shards ") + names))
        }
        let view: ClusterView = reader.coordination.view
        var groups: [(nodes: [String], needed: Int, count: Int)] = []
        for part in parts {
            let nodes: [String] = (0..<part.plan.set.count).map { position in
                let id: NodeID = part.plan.set.node(at: position)
                return view.topology.member(id)?.native.hostText ?? "\(id)"
            }.sorted()
            if let groupIndex = groups.firstIndex(where: { $0.nodes == nodes }) {
                groups[groupIndex].count += 1
            } else {
                groups.append((nodes, part.plan.readRule(level).needed, 1))
            }
        }
        for (nodes, needed, count) in groups {
            let share: String = parts.count > 1 ? ", for \(count) of \(parts.count) ranges or partitions" : ""
            explanation.add(
                .init(
                    depth: depth, name: "From " + nodes.joined(separator: ", "),
                    detail: "\(needed) of \(nodes.count) replicas must respond at \(level)\(share)"))
        }
    }

    // MARK: Execution

    private func addRun(
        _ explained: ExplainedSelect, _ values: [TermValue], _ context: RequestContext,
        to explanation: inout Explanation
    ) async throws {
        let trace: RequestTrace = context.trace.map { RequestTrace(branchOf: $0) } ?? makeTrace()
        var tracedContext: RequestContext = context
        tracedContext.trace = trace
        let result: QueryResult = try await reader.select(
            explained.plan, values, tracedContext, text: explained.text)
        let elapsed: Int64 = trace.elapsedMicroseconds
        await trace.settle(within: SelectExplainer.traceTimeout, on: reader.loop)
        guard case .rows(let rows) = result.kind else { return }
        let detail: String = rows.pagingState == nil ? "" : "first page only; there are more rows"
        explanation.add(
            .init(
                depth: 1, name: "Executed", detail: detail, rowCount: rows.rowCount, byteCount: rows.bytes.count,
                microseconds: elapsed))
        for event in trace.takeEvents().sorted(by: { $0.wallMicroseconds < $1.wallMicroseconds }) {
            explanation.add(
                .init(
                    depth: 2, name: event.source.hostText, detail: event.activity,
                    microseconds: Int64(event.elapsedMicroseconds)))
        }
    }
}

extension Relation {
    fileprivate var columnNames: [String] {
        switch subject {
        case .column(let name), .element(let name, _): [name]
        case .columns(let names), .token(let names): names
        }
    }
}

/// Estimates the size of a read from this shard's table statistics, assuming rows are spread evenly over the ring.
private struct ReadEstimate {
    let rowCount: Int
    let byteCount: Int

    /// Returns nil if this shard has no data of the table.
    init?(_ table: CompiledTable, _ commands: [ReadCommand], on reader: ShardReader) throws(CQLError) {
        guard let statistics = reader.store.table(table.definition.id)?.statistics, statistics.rowCount > 0,
            statistics.estimatedPartitionCount > 0
        else { return nil }
        let rowsPerPartition: Double = Double(statistics.rowCount) / Double(statistics.estimatedPartitionCount)
        let bytesPerRow: Double =
            Double(statistics.diskByteCount + statistics.memtableByteCount) / Double(statistics.rowCount)
        let view: ClusterView = reader.coordination.view
        let share: Double = try reader.proxy.placements.entry(of: table).placement.shares[view.local] ?? 1
        let ringRowCount: Double = Double(statistics.rowCount) * Double(reader.group.executors.count) / max(share, 1e-6)
        var rows = 0.0
        for command in commands {
            if command.isSingleRow {
                rows += 1
            } else if case .range(let start, let end) = command.partitions {
                let tokens: Double = Double(end.token.ordinal &- start.token.ordinal) / 0x1p64
                rows += ringRowCount * tokens
            } else {
                rows += rowsPerPartition
            }
        }
        self.rowCount = Int(min(rows.rounded(.up), 9e15))
        self.byteCount = Int(min((rows * bytesPerRow).rounded(.up), 9e15))
    }
}
