import CQL
import DataModel
import Storage

/// A search of a column that has a full-text index: a `:` condition, ORDER BY BM25 OF, or an argument of `bm25`.
package struct TextCondition: Sendable {
    let index: CompiledIndex
    let analyzers: IndexAnalyzers
    let mode: TextMatchMode
    let value: Expression

    /// Nil if the column has no full-text index.
    init?(_ column: CompiledColumn, of table: CompiledTable, _ mode: TextMatchMode, _ value: Expression) {
        guard let index = table.textIndex(on: column), let analyzers = index.target.analyzers else { return nil }
        (self.index, self.analyzers, self.mode, self.value) = (index, analyzers, mode, value)
    }

    func text(_ bindings: borrowing Bindings) throws(CQLError) -> [UInt8] {
        try Restrictions.required(value, bindings, named: index.column.name)
    }

    func query(_ bindings: borrowing Bindings) throws(CQLError) -> TextQuery {
        try TextQuery.of(try text(bindings), mode, analyzers, column: index.column.name)
    }

    /// - Parameter feature: the name of the feature that needs the index, for the error message.
    static func missingIndex(_ feature: String, _ column: CompiledColumn) -> CQLError {
        if let failure = column.textIndexFailure { return failure }
        return .invalid(
            message: "\(feature) needs a full-text index on column \(column.name). Create one with CREATE INDEX … "
                + "USING 'sai' WITH OPTIONS = {'index_analyzer': 'standard'}")
    }
}

extension TextQuery {
    static func of(
        _ text: [UInt8], _ mode: TextMatchMode, _ analyzers: IndexAnalyzers, column: String
    ) throws(CQLError) -> TextQuery {
        do throws(InvalidValue) {
            return try TextQuery(text, mode, analyzers)
        } catch { throw .invalid(message: "The search text for column \(column) is too long: \(error.description)") }
    }
}

extension CompiledTable {
    func textIndex(on column: CompiledColumn) -> CompiledIndex? {
        indexes.first { $0.column === column && $0.target.analyzers != nil }
    }
}

extension Restrictions {
    /// Whether there is a text search, an OR or a `!=`.
    var exceedsCassandra: Bool { searchesText || filters.contains { $0.isAlternative || $0.isInequality } }

    var searchesText: Bool { filters.contains { $0.check.textCondition != nil } }
}

extension Filter.Check {
    var textCondition: TextCondition? {
        guard case .text(let condition) = self else { return nil }
        return condition
    }
}

extension Filter {
    /// The check for `column : value`. Without an analyzer, SAI's other text options make it an equality.
    static func textCheck(
        _ column: CompiledColumn, of table: CompiledTable, _ mode: TextMatchMode, _ value: Expression
    ) throws(CQLError) -> Check {
        if let condition = TextCondition(column, of: table, mode, value) { return .text(condition) }
        let isNormalized: Bool = table.indexes.contains {
            $0.column === column && $0.definition.family == .attached && $0.definition.part == .whole
                && $0.target.analysis != nil && !$0.definition.isFullText
        }
        guard mode == .all, isNormalized, !column.isPrimaryKey else {
            throw TextCondition.missingIndex("The : operator", column)
        }
        return .compare(.equal, value)
    }

    /// The check for a comparison. An option of a full-text index makes `=` mean `:`.
    static func comparisonCheck(
        _ column: CompiledColumn, of table: CompiledTable, _ comparison: ComparisonOperator, _ value: Expression
    ) throws(CQLError) -> Check {
        let isMatch: Bool = column.definition.indexes.contains {
            $0.isFullText && $0.options[TextIndexCheck.equalsOption]?.uppercased() == "MATCH"
        }
        guard comparison == .equal, isMatch else { return .compare(comparison, value) }
        return try textCheck(column, of: table, .all, value)
    }
}
