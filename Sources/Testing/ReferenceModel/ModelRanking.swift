/// The ORDER BY of a top-k query. All texts of a column have the same number of terms, so BM25 ranks by frequency.
package enum ModelRanking: Sendable {
    case word(ModelColumn, ModelValue)
    /// The prefix must not be a word.
    case prefix(ModelColumn, ModelValue)
    /// The first column weighs so much that the second counts only for rows that have the word in that one alone.
    case weighted(ModelColumn, ModelColumn, ModelValue)
    case value(ModelColumn, isDescending: Bool)

    /// - Parameter rows: in token order.
    func sorted(_ rows: [VisibleRow]) -> [VisibleRow] {
        let ranked: [(row: VisibleRow, key: ModelValue)] = rows.compactMap { row in key(of: row).map { (row, $0) } }
        let ascending: [VisibleRow] = ranked.sorted { $0.key < $1.key }.map(\.row)
        if case .value(_, isDescending: true) = self { return ascending.reversed() }
        return ascending
    }

    private func key(of row: VisibleRow) -> ModelValue? {
        func key(_ column: ModelColumn, _ word: ModelValue, isPrefix: Bool = false, weight: Int = 1) -> ModelValue? {
            let count: Int =
                row.values[column.name].map { ModelSearch.frequency(of: word, in: $0, isPrefix: isPrefix) } ?? 0
            return count == 0 ? nil : .int(Int32(-count * weight))
        }
        return switch self {
        case .word(let column, let word): key(column, word)
        case .prefix(let column, let prefix): key(column, prefix, isPrefix: true)
        case .weighted(let first, let second, let word): key(first, word, weight: 100) ?? key(second, word)
        case .value(let column, _): row.values[column.name]
        }
    }
}
