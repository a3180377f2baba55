import Cluster
import Coordination
import DataModel
import Environment
import Storage

/// Requests candidate rows from replicas, for a ranking by vector, text or value.
///
/// `Sendable` is unchecked because it is confined to its event loop.
struct CandidateSearch: @unchecked Sendable {
    /// A token range and its replicas, which are nil if only this node serves it.
    private typealias Part = (command: ReadCommand, replicas: ReplicaPlan?)

    let reader: ShardReader
    let read: SelectRead
    let plan: SelectPlan
    let context: RequestContext
    let choices: IndexChoices

    /// Fills the sort buffer with the best rows.
    func readRanked() async throws {
        let (commands, rowCount): ([ReadCommand], Int) = (read.commands, read.run.missingRowCount)
        defer { read.isComplete = true }
        if choices.matchesNothing { return }
        let mayUseIndex: Bool = plan.mayUseIndex(for: read)
        var rest: ArraySlice<ReadCommand> = commands[...]
        do {
            while mayUseIndex, let command = rest.first, try await readBest(rowCount, of: command) {
                rest.removeFirst()
            }
        } catch is PlacementMoved {
            // The read below uses the new placement.
        }
        if !rest.isEmpty { try await readAll(commands, mayUseIndex: mayUseIndex) }
        guard plan.isHybrid, case .best? = read.run.ranking else { return }
        let vectorRead: SelectRead = try reader.makeRead(plan, read.run.bindings, context, besides: read)
        try await CandidateSearch(reader: reader, read: vectorRead, plan: plan, context: context, choices: choices)
            .readRanked()
        read.run.fuse(with: vectorRead.run, limit: read.resultLimit)
    }

    /// Returns false if the ranking's index cannot be searched, or would cost more than reading all matches.
    private func readBest(_ rowCount: Int, of command: ReadCommand) async throws -> Bool {
        switch read.run.ranking {
        case .best(let ranking):
            return try await RankedTextRead(search: self, ranking: ranking, command: command).run(rowCount)
        // These indexes are not in ring order, so they cannot skip to a partition.
        case _ where plan.restrictions.namesPartitions, nil: return false
        case .nearest: return try await VectorSearchRead(search: self, command: command).run(rowCount)
        case .value(let ordering):
            return try await OrderedRead(search: self, ordering: ordering, command: command).run(rowCount)
        }
    }

    private func readAll(_ commands: [ReadCommand], mayUseIndex: Bool) async throws {
        read.run.discardSortBuffer()
        var choices: IndexChoices = choices.keeping {
            !plan.restrictions.namesPartitions || $0.lookup.isInRingOrder || $0.estimate.isExact
        }
        if mayUseIndex, case .best(let ranking)? = read.run.ranking {
            let scored: Conjunct<IndexChoice> = ranking.scoredRows
            if reader.combinesIndexes || scored.leaves.count == 1 { choices.append(scored) }
        }
        context.trace?.add(choices.isEmpty ? "Ranking all rows" : "Ranking all rows that the indexes match")
        if choices.isEmpty { return try await readCandidates(commands) }
        read.setCommands(commands, endsInside: false)
        try await IndexedRead(reader, read, plan, choices, context).run()
    }

    /// The restriction that the ranking's own index applies.
    var applied: IndexChoice? {
        if case .nearest? = read.run.ranking { return nil }
        let texts: [TextOrdering] = plan.order.textOrderings
        return choices.compactMap(\.leaf).first {
            $0.index === (texts.count == 1 ? texts[0].text.index : plan.order.valueOrdering?.index)
        }
    }

    /// The lookups of the first search, for EXPLAIN.
    var firstLookups: [IndexLookup] {
        var rounds: CandidateRounds = rounds(read.run.missingRowCount)
        _ = rounds.advance()
        return [applied?.lookup].compactMap(\.self) + (rounds.combination.filter?.allLookups ?? [])
    }

    func rounds(_ rowCount: Int) -> CandidateRounds {
        let applied: IndexChoice? = applied
        let filters: [Filter] = plan.restrictions.filters
        let areAllIndexed: Bool =
            plan.indexes.flatMap(\.leaves).reduce(0) { $0 + $1.checks.count } >= filters.count
            && !filters.contains { $0.check.textCondition?.mode == .phrase }
        let shardCount: Int = Int(
            (Double(reader.group.slices.count) / max(1e-4, reader.ownedTokens(of: plan.table).share)).rounded())
        let isUnited: Bool = plan.order.valueOrdering != nil || ![.one, .localOne].contains(context.consistency)
        let capacity: Int = max(1, RowSet.maximumCount / 4 * 3 / (isUnited ? shardCount : 1))
        return CandidateRounds(
            choices.filter { applied == nil || $0.leaf?.lookup != applied?.lookup },
            wantedCount: areAllIndexed ? rowCount : 2 * rowCount + internalLimit(40, small: 0),
            shardCount: shardCount, capacity: reader.combinesIndexes ? capacity : 0)
    }

    /// Returns the best entries of all replicas, or nil if the index cannot be searched.
    func entries(_ search: IndexCommand, of index: CompiledIndex, _ command: ReadCommand) async throws
        -> [RankedRowKey]?
    {
        guard case .ranked(let all) = IndexResponse(joining: try await responses(to: search, command)) else {
            return nil
        }
        let entries: [RankedRowKey] = RankedRowKey.best(all, limit: search.placeLimit)
        context.trace?.add("Index \(index.definition.name) returned its best \(entries.count) rows")
        return entries
    }

    func readCandidates(_ commands: [ReadCommand]) async throws {
        if !commands.isEmpty { try await reader.read(commands, endsInside: false, read, plan, context) }
    }

    /// Searches a command's range in one round, or part by part if a node does not respond. Stops at the first part
    /// that cannot be searched.
    func responses(to search: IndexCommand, _ command: ReadCommand) async throws -> [IndexResponse] {
        let parts: [Part] = try parts(of: [command])
        if let response = try await reader.proxy.searchEachNode(
            search, parts.compactMap(\.replicas), plan.table, read, context)
        {
            return [response]
        }
        var partResponses: [IndexResponse] = []
        for part in parts {
            var partSearch: IndexCommand = search
            partSearch.partitions = part.command.partitions
            let response: IndexResponse = try await reader.proxy.searchIndex(
                partSearch, part.replicas, plan.table, read, context)
            if response == .tooMany || response == .notReady { return [response] }
            partResponses.append(response)
        }
        return partResponses
    }

    private func parts(of commands: [ReadCommand]) throws -> [Part] {
        guard let placed = try reader.proxy.placedParts(commands, plan, context.consistency) else {
            return commands.map { ($0, nil) }
        }
        return placed.map { ($0.command, $0.plan) }
    }
}
