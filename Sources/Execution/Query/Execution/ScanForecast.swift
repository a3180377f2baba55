import DataModel

/// Predicts how far around the ring a scan page will reach, from the rows found so far. Tokens are hashes, so rows are
/// spread evenly.
///
/// A pure value.
struct ScanForecast {
    /// The tokens from the start of the page to its current position.
    let covered: ClosedRange<Token>
    let rowCount: Int
    let byteCount: Int
    /// The number of rows still needed to fill the page.
    let missingRowCount: Int

    /// Returns whether the page will probably include all rows of a later token range, and they fit in `byteLimit`.
    func includesAll(of tokens: ClosedRange<Token>, byteLimit: Int) -> Bool {
        let width: Double = ScanForecast.width(covered.lowerBound, covered.upperBound)
        // Add one row: even if none was found, the next may be just ahead.
        let expected: Double = Double(rowCount + 1) * ScanForecast.width(covered.upperBound, tokens.upperBound) / width
        let bytes: Double = Double(byteCount) * ScanForecast.width(tokens.lowerBound, tokens.upperBound) / width
        return expected < Double(missingRowCount) && bytes < Double(byteLimit)
    }

    private static func width(_ first: Token, _ last: Token) -> Double {
        Double(max(first, last).ordinal - first.ordinal) + 1
    }
}
