import DataModel
import Storage

extension SelectExplainer {
    /// Adds a step for each text search, with its terms and the number of rows in the table that have each.
    func addTerms(
        _ plan: SelectPlan, _ read: SelectRead, _ context: RequestContext, _ depth: Int,
        to explanation: inout Explanation
    ) async throws {
        func quoted(_ term: [UInt8]) -> String { CQLType.text.cqlLiteral(of: term.span.bytes) }
        guard plan.ranksText || plan.restrictions.searchesText else { return }
        let texts: TextSearchState = try TextSearchState(plan, read.run.bindings)
        let queryTerms: [(index: CompiledIndex, terms: [[UInt8]])] = texts.searches.map {
            ($0.index, $0.query.mode == .prefix ? [] : $0.query.terms)
        }
        for (number, statistics) in try await reader.proxy.statistics(of: queryTerms, plan.table, read, context)
            .enumerated()
        {
            let (index, terms): (CompiledIndex, [[UInt8]]) = queryTerms[number]
            let query: TextQuery = texts.searches[number].query
            let lists: [String] =
                query.prefixes.map { "prefix \(quoted($0))" }
                + zip(terms, statistics.frequencies).map { "\(quoted($0)) in \($1)" }
            let isRanking: Bool = number < plan.order.textOrderings.count
            let detail: String =
                lists.isEmpty
                ? "the search text has no terms"
                : "\(lists.joined(separator: ", ")) \(terms.isEmpty ? "among" : "of") \(statistics.documentCount) rows"
                    + (statistics.isPartial ? "; some rows were not counted" : "")
            explanation.add(
                .init(
                    depth: depth, name: isRanking ? "BM25 terms" : "Match \(query.mode.rawValue)",
                    detail: "\(index.definition.name): \(detail)"))
        }
    }
}
