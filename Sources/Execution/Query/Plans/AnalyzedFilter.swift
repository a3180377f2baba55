import CQL
import DataModel
import Primitives
import Storage

/// A filter on text that an index analyzes. The statement's values are analyzed once, not once per row.
struct AnalyzedFilter: Sendable {
    /// The already analyzed values of one row, for reuse by further filters on the same columns.
    typealias RowWords = [(column: CompiledColumn, analysis: TermAnalysis, words: [[UInt8]])]

    private let filter: Filter
    private var query: TextQuery?
    /// The words of each value that an equality, IN or CONTAINS accepts.
    private var accepted: Set<[[UInt8]]> = []
    private var bounds: [(comparison: ComparisonOperator, text: [UInt8])] = []
    private var patterns: LikeWords?

    init(_ filter: Filter, _ bindings: borrowing Bindings) throws(CQLError) {
        self.filter = filter
        self.query = try filter.check.textCondition?.query(bindings)
        guard let analysis = filter.analysis else { return }
        switch filter.check {
        case .compare(let comparison, let bound) where comparison.isRange:
            bounds = [(comparison, analysis.sortText(of: try filter.required(bound, bindings)))]
        case .between(let low, let high):
            bounds = [
                (.greaterOrEqual, analysis.sortText(of: try filter.required(low, bindings))),
                (.lessOrEqual, analysis.sortText(of: try filter.required(high, bindings))),
            ]
        case .compare(_, let expression), .contains(let expression, _), .containsKey(let expression, _),
            .notContains(let expression, _), .notContainsKey(let expression, _):
            accepted = [analysis.words(of: try filter.required(expression, bindings))]
        case .isIn(let membership), .isNotIn(let membership):
            accepted = Set(try membership.values(bindings, named: filter.column.name).map { analysis.words(of: $0) })
        case .like(let expression):
            let pattern = try LikePattern(try filter.required(expression, bindings))
            patterns = LikeWords(try pattern.words(analysis), of: pattern)
        default: break
        }
    }

    /// Returns one entry per filter, or an empty array if no filter analyzes text. An entry is nil for a filter without
    /// analysis, and for one with an invalid value, which `Filter.matches` then reports.
    static func all(of filters: [Filter], _ bindings: Bindings) -> [AnalyzedFilter?] {
        guard filters.contains(where: \.analyzesText) else { return [] }
        return filters.map { $0.analyzesText ? try? AnalyzedFilter($0, bindings) : nil }
    }

    func matches(_ value: [UInt8]) throws(CQLError) -> Bool {
        var cache: RowWords = []
        return try matches(value, &cache)
    }

    func matches(_ value: [UInt8], _ cache: inout RowWords) throws(CQLError) -> Bool {
        guard let analysis = filter.analysis else { return query?.matches(value) ?? false }
        if filter.isRange {
            let text: [UInt8] = analysis.sortText(of: value)
            return bounds.allSatisfy { Filter.holds($0.comparison, filter.column.form.order(text, $0.text)) }
        }
        return switch filter.check {
        case .like: words(of: value, analysis, &cache).contains { patterns?.matches($0) ?? false }
        case .contains: try contains(value, analysis, inKeys: false)
        case .containsKey: try contains(value, analysis, inKeys: true)
        case .notContains: try !contains(value, analysis, inKeys: false)
        case .notContainsKey: try !contains(value, analysis, inKeys: true)
        case .isNotIn, .compare(.notEqual, _): !accepted.contains(words(of: value, analysis, &cache))
        default: accepted.contains(words(of: value, analysis, &cache))
        }
    }

    private func words(of value: [UInt8], _ analysis: TermAnalysis, _ cache: inout RowWords) -> [[UInt8]] {
        if let cached = cache.first(where: { $0.column === filter.column && $0.analysis == analysis }) {
            return cached.words
        }
        let words: [[UInt8]] = analysis.words(of: value)
        cache.append((filter.column, analysis, words))
        return words
    }

    private func contains(_ value: [UInt8], _ analysis: TermAnalysis, inKeys: Bool) throws(CQLError) -> Bool {
        let isMap: Bool = filter.column.type.kind == .map
        do throws(DecodingError) {
            var reader = try CollectionReader(value.span.bytes, isMap: isMap)
            var isKey = true
            while let element = try reader.next() {
                if !isMap || isKey == inKeys, accepted.contains(analysis.words(of: [UInt8](copying: element))) {
                    return true
                }
                isKey.toggle()
            }
            return false
        } catch { throw .serverError(message: "A stored collection of column \(filter.column.name) is corrupt") }
    }
}
