import CQL
import DataModel
import Storage
import Synchronization

/// The per-statement state of a SELECT's text searches: their analyzed queries and the table's statistics.
final class TextSearchState: Sendable {
    private struct Key: Hashable {
        let index: UInt64
        let text: [UInt8]
    }

    /// One for each distinct query by which the statement scores or ranks.
    let scorers: [TextScorer]
    let ranking: TextRanking?
    private let scorersByKey: [Key: TextScorer]
    /// The queries of the WHERE and ORDER BY clauses.
    let searches: [(index: CompiledIndex, query: TextQuery)]

    init(_ plan: SelectPlan, _ bindings: Bindings) throws(CQLError) {
        var (scorers, byKey): ([TextScorer], [Key: TextScorer]) = ([], [:])
        var searches: [(index: CompiledIndex, query: TextQuery)] = []
        for condition in plan.restrictions.filters.compactMap(\.check.textCondition) {
            searches.append((condition.index, try condition.query(bindings)))
        }
        for condition in plan.order.textOrderings.map(\.text) + plan.textCalls.scores {
            let key: Key = Key(index: condition.index.target.id, text: try condition.text(bindings))
            guard byKey[key] == nil else { continue }
            // Words that WHERE takes as prefixes are scored as prefixes.
            let prefixes: [[UInt8]] = searches.filter { $0.index === condition.index }.flatMap(\.query.prefixes)
            var query: TextQuery = try condition.query(bindings)
            if !prefixes.isEmpty, let typed = try? TextQuery(key.text, .prefix, condition.analyzers),
                typed.prefixes.allSatisfy(prefixes.contains)
            {
                query = typed
            }
            scorers.append(TextScorer(condition.index, query))
            byKey[key] = scorers.last
        }
        let weights: [Double] = try plan.order.textOrderings.map { ordering throws(CQLError) in
            try ordering.weight(bindings)
        }
        let ranking: TextRanking? =
            weights.isEmpty ? nil : TextRanking(scorers: Array(scorers.prefix(weights.count)), weights: weights)
        searches = scorers.prefix(weights.count).map { ($0.index, $0.query) } + searches
        (self.scorers, self.scorersByKey, self.ranking, self.searches) = (scorers, byKey, ranking, searches)
    }

    func scorer(_ index: CompiledIndex, _ text: [UInt8]) -> TextScorer? {
        scorersByKey[Key(index: index.target.id, text: text)]
    }

    var warnings: [String] {
        let partial: Set<String> = Set(scorers.filter(\.isApproximate).map(\.index.definition.name))
        return partial.sorted().map {
            "BM25 scores are approximate: the statistics of index \($0) lack some rows, because it is still being built "
                + "or replicas did not answer. Trace the query for details"
        }
    }
}

/// Computes the BM25 scores of texts for one query.
final class TextScorer: Sendable {
    private struct State {
        var scoring: BM25
        var isApproximate: Bool = true
        /// A row is often scored twice, for its rank and for the result.
        var last: (text: [UInt8], score: Float)?
    }

    let index: CompiledIndex
    let query: TextQuery
    private let state: Mutex<State>

    init(_ index: CompiledIndex, _ query: TextQuery) {
        (self.index, self.query) = (index, query)
        self.state = Mutex(State(scoring: BM25(query, TextStatistics(termCount: query.repetitions.count))))
    }

    var scoring: BM25 { state.withLock { $0.scoring } }
    var isApproximate: Bool { state.withLock { $0.isApproximate } }

    /// Called before the first row is scored.
    func use(_ statistics: TextStatistics) {
        state.withLock { $0 = State(scoring: BM25(query, statistics), isApproximate: statistics.isPartial) }
    }

    /// Returns zero if and only if the text has none of the query's terms.
    func score(_ text: [UInt8]) -> Float {
        if let last = state.withLock({ $0.last }), last.text == text { return last.score }
        let found: (counts: [Int], length: Int) = query.frequencies(in: text)
        return state.withLock { (state: inout State) -> Float in
            let score: Float = state.scoring.score(counts: found.counts, length: found.length)
            state.last = (text, score)
            return score
        }
    }
}
