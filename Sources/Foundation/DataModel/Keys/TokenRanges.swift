/// A set of tokens, stored as sorted, coalesced, disjoint ranges.
///
/// Two values with the same tokens are equal. `Token.minimum` belongs to no key, but is a member like any other: the
/// first shard's slice and `all` contain it, whereas `wholeRing` and sets made from ring ranges do not.
@usableFromInline
package struct TokenRanges: Sendable, Hashable {
    /// Ascending, with a gap of at least one token between adjacent ranges.
    @usableFromInline package let runs: [ClosedRange<Token>]

    /// Every token, including `Token.minimum`.
    package static let all = TokenRanges([Token.minimum...Token.maximum])
    /// Every token that a key can have, which excludes `Token.minimum`.
    package static let wholeRing = TokenRanges([Token(ordinal: 1)...Token.maximum])
    package static let none = TokenRanges([])

    /// - Parameter runs: in any order, and possibly overlapping.
    package init(_ runs: [ClosedRange<Token>]) {
        var joined: [ClosedRange<Token>] = []
        for run in runs.sorted(by: { $0.lowerBound < $1.lowerBound }) {
            guard let last = joined.last else {
                joined.append(run)
                continue
            }
            let hasGap: Bool = run.lowerBound > last.upperBound && run.lowerBound.ordinal - last.upperBound.ordinal > 1
            if hasGap {
                joined.append(run)
            } else {
                joined[joined.count - 1] = last.lowerBound...max(last.upperBound, run.upperBound)
            }
        }
        self.runs = joined
    }

    @inlinable package var isEmpty: Bool { runs.isEmpty }

    /// The fraction of the ring that the set covers, from 0 to 1.
    package var share: Double {
        // Only `all` has more tokens than a `UInt64` can count.
        if self == .all { return 1 }
        return runs.reduce(0) { $0 + Double($1.upperBound.ordinal - $1.lowerBound.ordinal + 1) } * 0x1p-64
    }

    /// Hot: once per partition in compaction and streaming.
    @inlinable
    package func contains(_ token: Token) -> Bool {
        guard let run = run(from: token) else { return false }
        return run.lowerBound <= token
    }

    /// Whether the set contains all of `tokens`.
    package func contains(_ tokens: ClosedRange<Token>) -> Bool {
        guard let run = run(from: tokens.lowerBound) else { return false }
        return run.lowerBound <= tokens.lowerBound && tokens.upperBound <= run.upperBound
    }

    package func contains(_ other: TokenRanges) -> Bool { other.runs.allSatisfy { contains($0) } }

    /// Whether the set contains any of `tokens`.
    package func intersects(_ tokens: ClosedRange<Token>) -> Bool {
        guard let run = run(from: tokens.lowerBound) else { return false }
        return run.lowerBound <= tokens.upperBound
    }

    /// Returns the first range that ends at or after `token`.
    @inlinable
    func run(from token: Token) -> ClosedRange<Token>? {
        let index: Int = firstIndex(endingAtOrAfter: token)
        return index < runs.count ? runs[index] : nil
    }

    @inlinable
    func firstIndex(endingAtOrAfter token: Token) -> Int {
        var low = 0
        var high: Int = runs.count
        while low < high {
            let middle: Int = (low + high) / 2
            if runs[middle].upperBound < token { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// Returns the intersection with `tokens`.
    package func clamped(to tokens: ClosedRange<Token>) -> TokenRanges {
        var result: [ClosedRange<Token>] = []
        for run in runs[firstIndex(endingAtOrAfter: tokens.lowerBound)...] {
            guard run.lowerBound <= tokens.upperBound else { break }
            result.append(run.clamped(to: tokens))
        }
        return TokenRanges(result)
    }

    package func union(_ other: TokenRanges) -> TokenRanges { TokenRanges(runs + other.runs) }

    package func intersection(_ other: TokenRanges) -> TokenRanges {
        var common: [ClosedRange<Token>] = []
        var left = 0
        var right = 0
        while left < runs.count, right < other.runs.count {
            if runs[left].overlaps(other.runs[right]) { common.append(runs[left].clamped(to: other.runs[right])) }
            if runs[left].upperBound < other.runs[right].upperBound { left += 1 } else { right += 1 }
        }
        return TokenRanges(common)
    }

    package func subtracting(_ other: TokenRanges) -> TokenRanges {
        TokenRanges(runs.flatMap { other.missing(in: $0) })
    }

    /// Returns the parts of `tokens` that are not in the set.
    package func missing(in tokens: ClosedRange<Token>) -> [ClosedRange<Token>] {
        var result: [ClosedRange<Token>] = []
        var next: UInt64 = tokens.lowerBound.ordinal
        for run in clamped(to: tokens).runs {
            if run.lowerBound.ordinal > next {
                result.append(Token(ordinal: next)...Token(ordinal: run.lowerBound.ordinal - 1))
            }
            if run.upperBound == tokens.upperBound { return result }
            next = run.upperBound.ordinal + 1
        }
        result.append(Token(ordinal: next)...tokens.upperBound)
        return result
    }

    /// Returns the first token at or after `token` that is not in the set, or nil if there is none.
    package func firstMissing(from token: Token) -> Token? {
        guard let run = run(from: token), run.lowerBound <= token else { return token }
        return run.upperBound == .maximum ? nil : Token(ordinal: run.upperBound.ordinal + 1)
    }

    /// Divides the set into at most `count` consecutive parts with about equally many tokens.
    package func split(into count: Int) -> [TokenRanges] {
        guard count > 1 else { return isEmpty ? [] : [self] }
        let width: UInt64 = runs.reduce(1) { $0 + ($1.upperBound.ordinal - $1.lowerBound.ordinal) / UInt64(count) + 1 }
        var (parts, room): ([[ClosedRange<Token>]], UInt64) = ([], 0)
        for run in runs {
            var first: UInt64 = run.lowerBound.ordinal
            while true {
                if room == 0 { (parts, room) = (parts + [[]], width) }
                let last: UInt64 = first + min(room - 1, run.upperBound.ordinal - first)
                parts[parts.count - 1].append(Token(ordinal: first)...Token(ordinal: last))
                room -= last - first + 1
                if last == run.upperBound.ordinal { break }
                first = last + 1
            }
        }
        return parts.map { TokenRanges($0) }
    }

    /// Returns the fraction of `tokens` that is in the set, from 0 to 1.
    package func share(of tokens: ClosedRange<Token>) -> Double {
        let covered: Double = clamped(to: tokens).runs.reduce(0) { $0 + TokenRanges.width($1) }
        return covered / TokenRanges.width(tokens)
    }

    private static func width(_ run: ClosedRange<Token>) -> Double {
        Double(run.upperBound.ordinal - run.lowerBound.ordinal) + 1
    }
}
