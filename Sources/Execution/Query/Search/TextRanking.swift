import CQL

/// ORDER BY column BM25 OF text WEIGHT number.
struct TextOrdering: Sendable {
    let text: TextCondition
    let weight: Expression?

    func weight(_ bindings: Bindings) throws(CQLError) -> Double {
        guard let weight else { return 1 }
        let number: Float = Float(
            bitPattern: (try weight.evaluate(bindings).bytes ?? []).reduce(0) { $0 << 8 | UInt32($1) })
        guard (1e-6...1e6).contains(number) else {
            throw .invalid(
                message: "The WEIGHT of column \(text.index.column.name) must be between 0.000001 and 1000000")
        }
        return Double(number)
    }
}

/// The weighted sum of the BM25 scores of one or more columns.
struct TextRanking: Sendable {
    let scorers: [TextScorer]
    let weights: [Double]

    /// - Parameter score: returns the score for one of `scorers`.
    func sum(_ score: (Int) throws -> Float) rethrows -> Float {
        Float(try weights.indices.reduce(0) { $0 + weights[$1] * Double(try score($1)) })
    }
}
