import Primitives
import ReferenceModel

/// Histories of a table that has a column with a full-text index.
extension HistoryGenerator {
    static let searchColumnName: String = "body"
    private static let words: [String] = [
        "nest", "nesting", "Nest", "ne", "swift", "SWIFT", "wing", "theme", "egg", "air",
    ]

    mutating func drawSearchColumn() -> ModelColumn {
        let isStatic: Bool = !table.clustering.isEmpty && pools.random.oneIn(5)
        let column: ModelColumn = ModelColumn(HistoryGenerator.searchColumnName, .text, isStatic ? .static : .regular)
        let termCount: Int = pools.pick([2, 4, 7])
        let texts: [ModelValue] = (0..<pools.pick([4, 30])).map { _ in
            text(termCount: pools.random.oneIn(12) ? 0 : termCount)
        }
        pools.fill(column, with: texts)
        return column
    }

    mutating func search(in column: ModelColumn) -> ModelQuery {
        var query: ModelQuery = ModelQuery()
        if pools.random.oneIn(3) {
            query.relations = equalities(table.partitionKey, allowsIn: true)
            if pools.random.oneIn(2) { query.relations += slice(allowsIn: true) }
        } else if pools.random.oneIn(4) {
            query.relations = tokenRange()
        }
        if pools.random.oneIn(4) { query.relations.append(filter(on: pools.pick(table.regulars + table.statics))) }
        query.allowsFiltering = !query.relations.isEmpty
        let isRanked: Bool = pools.random.oneIn(2)
        for _ in 0..<pools.pick(isRanked ? [0, 0, 1] : [1, 1, 2]) {
            let searchText: ModelValue = text(termCount: pools.pick([0, 1, 1, 1, 2, 2, 2, 3]))
            query.relations.append(.search(column, pools.pick(ModelSearch.allCases), searchText))
        }
        if isRanked { query.ranking = (column, .text(Array(pools.pick(HistoryGenerator.words).utf8))) }
        if isRanked || pools.random.oneIn(3) { query.limit = pools.pick([1, 2, 3, 7, 30]) }
        if pools.random.oneIn(2) {
            query.selectors = pools.some(of: table.columns, atMost: 3).map(ModelSelector.column)
        }
        return query
    }

    private mutating func text(termCount: Int) -> ModelValue {
        var text: String = ""
        for index in 0...termCount {
            if pools.random.oneIn(6) { text += pools.pick(ModelSearch.stopWords) + " " }
            if index < termCount { text += pools.pick(HistoryGenerator.words) + pools.pick([" ", " ", ", ", "-"]) }
        }
        return .text(Array(text.utf8))
    }
}
