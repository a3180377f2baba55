import CQL
import Cluster
import Coordination
import DataModel
import Environment
import Primitives
import Storage

/// Reads the rows with the highest BM25 scores among those that match all restrictions.
///
///     best index entries ─▶ their rows, scored by their current text ─▶ more entries, until enough rows
///     rank no lower than the last entry
///
/// The result is exact. The current text of any row is indexed on one of the queried replicas, so a row that was not
/// read ranks below the last entry.
struct RankedTextRead {
    /// The maximum number of index entries before falling back to reading all rows that have a query term.
    private static var maximumCandidateCount: Int { internalLimit(20_000, small: 50) }

    let search: CandidateSearch
    let scorer: TextScorer
    let bindings: Bindings

    private var target: IndexTarget { scorer.index.target }

    func run() async throws {
        let (read, plan): (SelectRead, SelectPlan) = (search.read, search.plan)
        let allCommands: [ReadCommand] = read.commands
        guard let first = allCommands.first, !scorer.scoring.terms.isEmpty else { return }
        guard plan.mayUseIndex(for: read) else { return try await search.readCandidates(allCommands) }
        let choices: [IndexChoice] = try await search.reader.indexChoices(plan, bindings, first.partitions)
        if choices.contains(where: \.matchesNothing) { return }
        let clauses: [TextClause] = choices.first { $0.use.index === scorer.index }?.clauses ?? []
        do {
            if let other = choices.first(where: { $0.use.index !== scorer.index }),
                try await search.readIfSelective(other, allCommands, purpose: "scoring all of them")
            {
                return
            }
            let rowCount: Int = read.run.missingRowCount
            var rest: ArraySlice<ReadCommand> = allCommands[...]
            while let command = rest.first, try await readTopRows(rowCount, of: command, clauses) { rest.removeFirst() }
            if rest.isEmpty { return }
        } catch is PlacementMoved {
            // The fallback read below uses the new placement.
        }
        search.context.trace?.add("Scoring all rows that have a term")
        read.run.discardSortBuffer()
        read.setCommands(allCommands, endsInside: false)
        let all: IndexChoice = IndexChoice(
            use: IndexUse(index: scorer.index, checks: []), terms: [], clauses: clauses + scorer.query.clauses)
        try await IndexedRead(search.reader, read, plan, all, search.context).run()
    }

    /// Returns false if the index cannot be searched, or if too many entries are needed.
    private func readTopRows(_ rowCount: Int, of scanCommand: ReadCommand, _ clauses: [TextClause]) async throws -> Bool
    {
        let run: SelectRun = search.read.run
        var count: Int = indexAppliesAllFilters ? rowCount : 2 * rowCount + internalLimit(40, small: 0)
        var seen: Set<[UInt8]> = []
        while count <= RankedTextRead.maximumCandidateCount {
            guard let entries = try await entries(of: scanCommand, clauses, count) else { return false }
            search.context.trace?.add("Index \(scorer.index.definition.name) returned its best \(entries.count) rows")
            let new: [[UInt8]] = entries.map(\.rowKey).filter { !seen.contains($0) }.sorted(by: ByteOrder.precedes)
            let rowKeys: [IndexedRowKey] = try new.map { try IndexedRowKey($0.span.bytes) }
            try await search.readCandidates(scanCommand.rows(at: rowKeys, namesPartitions: target.namesPartitions))
            #if PLANTS
            if InjectedBug.isEnabled(.rankingTrustsIndex) { return true }
            #endif
            guard entries.count == count, run.bufferedRowCount(upTo: entries[count - 1]) < rowCount else { return true }
            seen.formUnion(new)
            count *= 4
        }
        return false
    }

    private var indexAppliesAllFilters: Bool {
        search.plan.restrictions.filters.allSatisfy { (filter: Filter) in
            filter.check.textCondition.map { $0.index === scorer.index && $0.mode != .phrase } ?? false
        }
    }

    private func entries(of scanCommand: ReadCommand, _ clauses: [TextClause], _ count: Int) async throws
        -> [RankedRowKey]?
    {
        var command: IndexCommand = IndexCommand(
            index: target.id, terms: [], partitions: scanCommand.partitions, placeLimit: count)
        command.text = TextSearch(.best(scorer.scoring), clauses: clauses)
        var entries: [RankedRowKey] = []
        for response in try await search.responses(to: command, scanCommand) {
            guard case .ranked(let found) = response else { return nil }
            entries += found
        }
        return RankedRowKey.best(entries, limit: count)
    }
}

extension ShardReader {
    /// Reads the rows of a SELECT that ranks by text, alone or together with a vector.
    func readRanked(
        _ read: SelectRead, _ scorer: TextScorer, _ plan: SelectPlan, _ bindings: Bindings, _ context: RequestContext
    ) async throws {
        let search: CandidateSearch = CandidateSearch(reader: self, read: read, plan: plan, context: context)
        try await RankedTextRead(search: search, scorer: scorer, bindings: bindings).run()
        read.isComplete = true
        guard let annOrdering = plan.annOrdering else { return }
        let vectorRead: SelectRead = try makeRead(plan, read.run.bindings, context, besides: read)
        if plan.restrictions.namesPartitions {
            try await self.read(vectorRead.commands, endsInside: false, vectorRead, plan, context)
        } else {
            try await VectorSearchRead(self, vectorRead, plan, annOrdering, bindings, context).run()
        }
        read.run.fuse(with: vectorRead.run, limit: read.resultLimit)
    }
}
