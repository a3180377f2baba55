package import DataModel
package import Primitives

/// Maps every token of the ring to a time in seconds, stored as sorted runs of tokens with the same time. Tokens
/// without a known time map to `never`.
///
/// A pure value.
package struct TokenTimeMap: Hashable, Sendable {
    package struct Run: Hashable, Sendable {
        package let first: Token
        package let seconds: Int64
    }

    package static let never: Int64 = .min

    /// Each run extends to the start of the next. The first starts at the minimum token.
    package private(set) var runs: [Run] = [Run(first: .minimum, seconds: TokenTimeMap.never)]

    package init() {}

    package var isEmpty: Bool { runs.count == 1 && runs[0].seconds == TokenTimeMap.never }

    /// Hot while a compaction runs: once per partition.
    package func seconds(of token: Token) -> Int64 { runs[runIndex(of: token)].seconds }

    package func smallest(in tokens: ClosedRange<Token>) -> Int64 {
        var index: Int = runIndex(of: tokens.lowerBound)
        var smallest: Int64 = runs[index].seconds
        while index + 1 < runs.count, runs[index + 1].first <= tokens.upperBound {
            index += 1
            smallest = min(smallest, runs[index].seconds)
        }
        return smallest
    }

    package func largest(in tokens: ClosedRange<Token>) -> Int64 {
        var index: Int = runIndex(of: tokens.lowerBound)
        var largest: Int64 = runs[index].seconds
        while index + 1 < runs.count, runs[index + 1].first <= tokens.upperBound {
            index += 1
            largest = max(largest, runs[index].seconds)
        }
        return largest
    }

    /// Returns the runs within a token range: sorted, without gaps, and with equal neighbors merged.
    package func seconds(in tokens: ClosedRange<Token>) -> [(tokens: ClosedRange<Token>, seconds: Int64)] {
        var found: [(tokens: ClosedRange<Token>, seconds: Int64)] = []
        var index: Int = runIndex(of: tokens.lowerBound)
        while index < runs.count, runs[index].first <= tokens.upperBound {
            let last: Token = index + 1 < runs.count ? Token(ordinal: runs[index + 1].first.ordinal - 1) : .maximum
            found.append(((runs[index].first...last).clamped(to: tokens), runs[index].seconds))
            index += 1
        }
        return found
    }

    /// Transforms the times in a token range.
    package mutating func change(_ tokens: ClosedRange<Token>, _ body: (Int64) -> Int64) {
        splitRun(at: tokens.lowerBound)
        if tokens.upperBound < .maximum { splitRun(at: Token(ordinal: tokens.upperBound.ordinal + 1)) }
        // The neighbors may merge with the changed runs.
        let affected: ClosedRange<Int> =
            max(0, runIndex(of: tokens.lowerBound) - 1)...min(runs.count - 1, runIndex(of: tokens.upperBound) + 1)
        var changed: [Run] = []
        for run in runs[affected] {
            let seconds: Int64 = tokens.contains(run.first) ? body(run.seconds) : run.seconds
            if changed.last?.seconds != seconds { changed.append(Run(first: run.first, seconds: seconds)) }
        }
        runs.replaceSubrange(affected, with: changed)
    }

    /// Raises the times in a token range to at least `seconds`.
    package mutating func raise(_ tokens: ClosedRange<Token>, to seconds: Int64) {
        change(tokens) { max($0, seconds) }
    }

    package mutating func set(_ tokens: ClosedRange<Token>, to seconds: Int64) {
        change(tokens) { _ in seconds }
    }

    /// Returns the map with `seconds` for some tokens.
    package init(_ ranges: TokenRanges, at seconds: Int64) {
        runs = [Run(first: .minimum, seconds: seconds)]
        self = clamped(to: ranges)
    }

    /// Returns the map without the times outside some tokens. Its cost follows the result, not this map.
    package func clamped(to ranges: TokenRanges) -> TokenTimeMap {
        var result = TokenTimeMap()
        for tokens in ranges.runs {
            for run in seconds(in: tokens) { result.append(run.seconds, from: run.tokens.lowerBound) }
            guard tokens.upperBound < .maximum else { break }
            result.append(TokenTimeMap.never, from: Token(ordinal: tokens.upperBound.ordinal + 1))
        }
        return result
    }

    /// Combines the times of two maps for each token, in one pass.
    package func combined(with other: TokenTimeMap, _ body: (Int64, Int64) -> Int64) -> TokenTimeMap {
        var result = TokenTimeMap()
        var (own, theirs): (Int, Int) = (0, 0)
        while true {
            result.append(
                body(runs[own].seconds, other.runs[theirs].seconds),
                from: max(runs[own].first, other.runs[theirs].first))
            let ownNext: Token? = own + 1 < runs.count ? runs[own + 1].first : nil
            let theirNext: Token? = theirs + 1 < other.runs.count ? other.runs[theirs + 1].first : nil
            guard let either = ownNext ?? theirNext else { return result }
            let next: Token = min(either, theirNext ?? either)
            if ownNext == next { own += 1 }
            if theirNext == next { theirs += 1 }
        }
    }

    /// Sets the time from a token on, which must not precede the last run.
    private mutating func append(_ seconds: Int64, from first: Token) {
        if runs.last?.first == first { runs.removeLast() }
        if runs.last?.seconds != seconds { runs.append(Run(first: first, seconds: seconds)) }
    }

    private mutating func splitRun(at token: Token) {
        let index: Int = runIndex(of: token)
        if runs[index].first == token { return }
        runs.insert(Run(first: token, seconds: runs[index].seconds), at: index + 1)
    }

    private func runIndex(of token: Token) -> Int {
        var low = 0
        var high: Int = runs.count
        while low < high {
            let middle: Int = (low + high) / 2
            if runs[middle].first <= token { low = middle + 1 } else { high = middle }
        }
        return max(0, low - 1)
    }
}

/// seconds := count u32 · (first token i64 · seconds i64)*
extension TokenTimeMap {
    package func write(to writer: inout ByteWriter) {
        writer.write(UInt32(clamping: runs.count))
        for run in runs {
            writer.write(run.first.value)
            writer.write(run.seconds)
        }
    }

    package init(from reader: inout ByteReader) throws(DecodingError) {
        let count = Int(try reader.readUInt32())
        try reader.need(count * 16)
        var read: [Run] = []
        for _ in 0..<count {
            let first = Token(try reader.readInt64())
            guard read.last.map({ $0.first < first }) ?? (first == .minimum) else {
                throw .invalid(offset: reader.offset, what: "token ranges out of order")
            }
            read.append(Run(first: first, seconds: try reader.readInt64()))
        }
        guard !read.isEmpty else { throw .invalid(offset: reader.offset, what: "no token ranges") }
        runs = read
    }
}
