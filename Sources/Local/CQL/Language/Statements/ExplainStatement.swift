/// EXPLAIN, which shows the execution plan of a SELECT.
package struct ExplainStatement: Hashable, Sendable {
    package let select: SelectStatement
    /// Whether the query is also executed and measured (`EXPLAIN ANALYZE`).
    package let isAnalyze: Bool

    package init(select: SelectStatement, isAnalyze: Bool) {
        self.select = select
        self.isAnalyze = isAnalyze
    }
}
