import CQL
import DataModel
import Storage

extension SelectExplainer {
    /// Adds a step for each text search, with its terms and the number of rows in the table that have each.
    func addTerms(
        _ plan: SelectPlan, _ read: SelectRead, _ context: RequestContext, _ depth: Int,
        to explanation: inout Explanation
    ) async throws {
        func quoted(_ term: [UInt8]) -> String { CQLType.text.cqlLiteral(of: term.span.bytes) }
        let texts: StatementTexts = try StatementTexts(plan, read.run.bindings)
        for (number, (index, query)) in texts.searches.enumerated() {
            let terms: [[UInt8]] = query.terms
            let statistics: TextStatistics = try await reader.proxy.statistics(
                of: terms, in: index, plan.table, read, context)
            let lists: [String] =
                query.prefixes.map { "prefix \(quoted($0))" }
                + zip(terms, statistics.frequencies).map { "\(quoted($0)) in \($1)" }
            let isRanking: Bool = number == 0 && texts.ranking != nil
            let detail: String =
                lists.isEmpty
                ? "the search text has no terms"
                : "\(lists.joined(separator: ", ")) of \(statistics.documentCount) rows"
                    + (statistics.isPartial ? "; some rows were not counted" : "")
            explanation.add(
                .init(
                    depth: depth, name: isRanking ? "BM25 terms" : "Match \(query.mode.rawValue)",
                    detail: "\(index.definition.name): \(detail)"))
        }
    }
}
