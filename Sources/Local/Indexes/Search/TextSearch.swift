package import DataModel
package import TextAnalysis

/// A request to a full-text index.
package struct TextSearch: Hashable, Sendable {
    package enum Goal: Hashable, Sendable {
        /// The keys of the matching rows, in ring order.
        case matches
        /// The keys of the highest-scoring matching rows.
        case best(BM25)
        /// Statistics for the given terms over the rows in the given token ranges.
        case statistics(terms: [[UInt8]], TokenRanges)

        var isStatistics: Bool { if case .statistics = self { true } else { false } }
    }

    /// A document matches if it satisfies all clauses.
    package var clauses: [TextClause]
    package var goal: Goal

    package init(_ goal: Goal, clauses: [TextClause] = []) {
        self.goal = goal
        self.clauses = clauses
    }
}

/// The table statistics that BM25 needs. A document is a value with at least one term.
public struct TextStatistics: Hashable, Sendable {
    package var documentCount: Int = 0
    /// The total over all documents.
    package var tokenCount: Int = 0
    /// For each term, the number of documents that have it.
    package var frequencies: [Int]
    /// Whether some rows were not counted.
    package var isPartial: Bool = false

    package init(termCount: Int) {
        self.frequencies = [Int](repeating: 0, count: termCount)
    }

    package mutating func add(_ other: TextStatistics) {
        documentCount &+= other.documentCount
        tokenCount &+= other.tokenCount
        for (index, count) in zip(frequencies.indices, other.frequencies) { frequencies[index] &+= count }
        isPartial = isPartial || other.isPartial
    }
}

/// A row key with its score in the index. The row's text may have changed since it was indexed.
public struct RankedRowKey: Hashable, Sendable {
    package var score: Float
    /// The sort key of a ranking by value, whose scores are all zero.
    package var order: [UInt8]
    /// An encoded `IndexedRowKey`.
    package var rowKey: [UInt8]

    package init(score: Float, order: [UInt8] = [], rowKey: [UInt8]) {
        self.order = order
        self.score = score
        self.rowKey = rowKey
    }

    /// Returns the first `limit` distinct rows, by descending score and then in ring order.
    ///
    /// Applying it to the concatenated results of several sources gives their combined result.
    package static func best(_ rowKeys: [RankedRowKey], limit: Int) -> [RankedRowKey] {
        var seen: TermTable = TermTable()
        var best: [RankedRowKey] = []
        for ranked in rowKeys.sorted(by: {
            if $0.score != $1.score { return $0.score > $1.score }
            return $0.order.isEmpty ? ByteOrder.precedes($0.rowKey, $1.rowKey) : ByteOrder.precedes($0.order, $1.order)
        }) {
            if best.count == limit { break }
            if ranked.rowKey.withUnsafeBytes({ seen.add($0) }) == best.count { best.append(ranked) }
        }
        return best
    }
}

/// Okapi BM25 as Lucene computes it, but with exact document lengths.
///
///     score = Σ weight × f / (f + k1 × (1 − b + b × length / average length))
///
/// Scores from an index and from a row must be bit-identical, so both sum in the order of `terms`, then round to
/// `Float`.
package struct BM25: Hashable, Sendable {
    private static let k1: Double = 1.2
    private static let b: Double = 0.75
    /// Precedes a prefix in `terms`, which counts as one term of weight 1. UTF-8 has no such byte.
    static let prefixMark: UInt8 = 0xFF

    package let terms: [[UInt8]]
    /// For each term, its inverse document frequency times its repetitions in the query.
    package let weights: [Double]
    package let averageLength: Double

    package init(terms: [[UInt8]], weights: [Double], averageLength: Double) {
        (self.terms, self.weights, self.averageLength) = (terms, weights, averageLength)
    }

    package init(_ query: TextQuery, _ statistics: TextStatistics) {
        self.terms = query.terms + query.prefixes.map { [BM25.prefixMark] + $0 }
        self.weights =
            zip(query.repetitions, statistics.frequencies).map { (repetitions: Int, frequency: Int) in
                let nonMatchingCount: Double = max(0, Double(statistics.documentCount) - Double(frequency))
                return Double(repetitions)
                    * ElementaryFunctions.logarithm(1 + (nonMatchingCount + 0.5) / (Double(frequency) + 0.5))
            } + query.prefixes.map { _ in 1 }
        self.averageLength = max(1, Double(statistics.tokenCount) / Double(max(1, statistics.documentCount)))
    }

    /// The score of a text, from `TextQuery.frequencies`.
    package func score(counts: [Int], length: Int) -> Float {
        let slope: Double = BM25.slope(averageLength: averageLength)
        var sum: Double = 0
        for (weight, count) in zip(weights, counts) where count > 0 {
            sum += BM25.score(weight, count, length, slope: slope)
        }
        return Float(sum)
    }

    @inline(__always)
    static func score(_ weight: Double, _ frequency: Int, _ length: Int, slope: Double) -> Double {
        weight * Double(frequency) / (Double(frequency) + damping(length, slope: slope))
    }

    @inline(__always)
    static func damping(_ length: Int, slope: Double) -> Double { k1 * (1 - b) + slope * Double(length) }

    /// What each token of a document adds to its damping.
    static func slope(averageLength: Double) -> Double { k1 * b / averageLength }
}
