package import DataModel
import Environment

/// The old live data that this node has and a repaired replica lacks. It becomes less exact when it grows large.
package struct Surplus: Sendable, Hashable {
    package private(set) var tokens: TokenRanges
    /// The cells in these tokens, by `RowUnits.identity`. Nil for all of them.
    package private(set) var cells: Set<UInt64>?

    private static var cellLimit: Int { internalLimit(1 << 20, small: 20) }

    package init(_ found: [UnitPage.OldCell] = []) {
        tokens = TokenRanges(found.map { $0.token...$0.token })
        cells = Set(found.map(\.identity))
    }

    package init(allOf tokens: TokenRanges) {
        self.tokens = tokens
    }

    package mutating func formUnion(_ other: Surplus) {
        if other.tokens.isEmpty { return }
        tokens = tokens.coarseUnion(other.tokens)
        cells?.formUnion(other.cells ?? [])
        if other.cells == nil || cells?.count ?? 0 > Surplus.cellLimit { cells = nil }
    }

    package mutating func limit(to ranges: TokenRanges) { tokens = tokens.intersection(ranges) }
}

extension TokenRanges {
    /// Returns a superset of the union with at most `runLimit` runs, by closing the narrowest gaps.
    package func coarseUnion(_ other: TokenRanges, runLimit: Int = 1 << 15) -> TokenRanges {
        if other.isEmpty { return self }
        let all: TokenRanges = union(other)
        guard all.runs.count > runLimit else { return all }
        let gaps: [ClosedRange<Token>] = zip(all.runs, all.runs.dropFirst()).map { $0.upperBound...$1.lowerBound }
        func width(_ gap: ClosedRange<Token>) -> UInt64 { gap.upperBound.ordinal - gap.lowerBound.ordinal }
        return TokenRanges(all.runs + gaps.sorted { width($0) < width($1) }.prefix(all.runs.count - runLimit))
    }
}
