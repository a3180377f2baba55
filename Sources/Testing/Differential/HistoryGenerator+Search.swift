import Primitives
import ReferenceModel

/// Histories of a table that has full-text indexes, whose queries combine conditions.
extension HistoryGenerator {
    private static let words: [String] = [
        "nest", "nesting", "Nest", "ne", "swift", "SWIFT", "wing", "theme", "egg", "air", "sky",
    ]

    mutating func drawSearchColumns() -> [ModelColumn] {
        let kinds: [ModelColumn.Kind] = (0..<2).map { _ in
            !table.clustering.isEmpty && pools.random.oneIn(5) ? .static : .regular
        }
        let columns: [ModelColumn] = ["body", "title"].map { ModelColumn($0, .text, kinds[0]) }
        for column in columns {
            let termCount: Int = pools.pick([2, 4, 7])
            let texts: [ModelValue] = (0..<pools.pick([4, 30])).map { _ in
                text(termCount: pools.random.oneIn(12) ? 0 : termCount)
            }
            pools.fill(column, with: texts)
        }
        let price: ModelColumn = ModelColumn("price", pools.pick([.int, .text, .varint, .double]), kinds[1])
        pools.fill(price, count: pools.pick([3, 20]))
        return columns + [price]
    }

    mutating func search() -> ModelQuery {
        var query: ModelQuery = ModelQuery()
        if pools.random.oneIn(3) {
            query.relations = equalities(table.partitionKey, allowsIn: true)
            if pools.random.oneIn(2) { query.relations += slice(allowsIn: true) }
        } else if pools.random.oneIn(4) {
            query.relations = tokenRange()
        }
        let isRanked: Bool = pools.random.oneIn(2)
        var hasPrefix: Bool = false
        for _ in 0..<pools.pick(isRanked ? [0, 1, 1, 2] : [1, 2, 2, 3]) {
            query.relations.append(condition(depth: 0, &hasPrefix))
        }
        query.allowsFiltering = !query.relations.isEmpty
        if isRanked {
            (query.ranking, query.offset) = (ranking(hasPrefix: hasPrefix), pools.pick([nil, nil, 0, 1, 5]))
        }
        if isRanked || pools.random.oneIn(3) { query.limit = pools.pick([1, 2, 3, 7, 30]) }
        if pools.random.oneIn(2) {
            query.selectors = pools.some(of: table.columns, atMost: 3).map(ModelSelector.column)
        }
        return query
    }

    private mutating func condition(depth: Int, _ hasPrefix: inout Bool) -> ModelRelation {
        if depth < 2, pools.random.oneIn(4) {
            return .any(
                (0..<pools.pick([2, 2, 3])).map { _ in
                    (0..<pools.pick([1, 1, 2])).map { _ in condition(depth: depth + 1, &hasPrefix) }
                })
        }
        let column: ModelColumn = pools.pick(
            pools.random.oneIn(3) ? table.columns.filter { depth > 0 || !$0.isKey } : searchColumns)
        if searchColumns.prefix(2).contains(column), !pools.random.oneIn(10) {
            let mode: ModelSearch = pools.pick(ModelSearch.allCases)
            hasPrefix = hasPrefix || mode == .prefix
            return .search(column, mode, text(termCount: pools.pick([0, 1, 1, 1, 1, 1, 2, 2, 3])))
        }
        guard column.type.isScalar, pools.random.oneIn(2) else { return filter(on: column) }
        return pools.random.oneIn(2)
            ? .differs(column, pools.value(of: column))
            : .among(column, (0..<pools.random.below(4)).map { _ in pools.value(of: column) })
    }

    /// - Parameter hasPrefix: whether WHERE has a prefix, which would change the score of an equal word.
    private mutating func ranking(hasPrefix: Bool) -> ModelRanking {
        let (first, word): (Int, ModelValue) = (
            pools.random.below(2), .text(Array(pools.pick(HistoryGenerator.words).utf8))
        )
        return switch pools.random.below(hasPrefix ? 2 : 4) {
        case 0: .value(searchColumns[2], isDescending: pools.random.oneIn(2))
        case 1: .prefix(searchColumns[first], .text(Array(pools.pick(["n", "nes", "swi", "th"]).utf8)))
        case 2: .word(searchColumns[first], word)
        default: .weighted(searchColumns[first], searchColumns[1 - first], word)
        }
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
