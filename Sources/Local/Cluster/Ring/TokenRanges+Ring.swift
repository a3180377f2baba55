public import DataModel

extension TokenRanges {
    /// Creates the union of ring ranges, which may wrap and overlap. It never contains `Token.minimum`.
    package init(_ ranges: some Sequence<RingRange>) {
        let runs: [ClosedRange<Token>] = ranges.flatMap(\.unwrapped).compactMap(\.tokens)
        self.init(runs)
    }

    /// The set as sorted ring ranges that do not wrap. A range that includes the last token ends at `Token.minimum`.
    ///
    /// `Token.minimum` is left out, because ring ranges cannot express it: `(minimum, minimum]` is the whole ring.
    package var ranges: [RingRange] {
        runs.compactMap { $0.upperBound == .minimum ? nil : RingRange($0) }
    }
}

extension TokenRanges: CustomStringConvertible {
    /// The ring ranges, preceded by `Token.minimum` if the set contains it.
    @usableFromInline package var description: String {
        let first: [String] = contains(Token.minimum) ? [Token.minimum.description] : []
        return "[" + (first + ranges.map(\.description)).joined(separator: ", ") + "]"
    }
}
