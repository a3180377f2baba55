import Primitives

/// Divides the tokens among the shards of a node, by ScyllaDB's rule, so that its drivers find the right shard.
///
/// A shard has the tokens that are in both its range and its stripe. Interleaved shards all span the whole ring, so any
/// ring range loads them evenly. Before formats 15, shards have consecutive ranges and the full stripe.
public struct ShardSlices: Sendable, Equatable {
    public let count: Int
    /// The number of high token bits that do not affect the shard.
    @usableFromInline package let ignoredBitCount: UInt64

    public init(count: Int) { self.init(count: count, isInterleaved: false) }

    package init(count: Int, isInterleaved: Bool) {
        require(count > 0, "a node has at least one shard")
        self.count = count
        self.ignoredBitCount = isInterleaved && count > 1 ? TokenStripe.periodBitCount : 0
    }

    package var isInterleaved: Bool { ignoredBitCount != 0 }

    /// The shard that owns a token. Hot: once per request.
    @inlinable
    public func shard(of token: Token) -> Int {
        Int(truncatingIfNeeded: (token.ordinal &<< ignoredBitCount).multipliedFullWidth(by: UInt64(count)).high)
    }

    /// The range that contains all tokens of a shard.
    public func tokens(of shard: Int) -> ClosedRange<Token> {
        if isInterleaved { return Token.minimum...Token.maximum }
        return Token(ordinal: start(of: shard))...Token(ordinal: end(of: shard))
    }

    package func stripe(of shard: Int) -> TokenStripe {
        guard isInterleaved else { return .all }
        let first: UInt64 = shard == 0 ? 0 : end(of: shard - 1) >> ignoredBitCount + 1
        return TokenStripe(first...(end(of: shard) >> ignoredBitCount))
    }

    /// Returns the shards that have some of the tokens, in the order of their first ones.
    package func shards(in tokens: ClosedRange<Token>) -> [Int] {
        let first: Int = shard(of: tokens.lowerBound)
        let shift: UInt64 = 64 - ignoredBitCount
        let periodCount: Int = Int(tokens.upperBound.ordinal >> shift - tokens.lowerBound.ordinal >> shift)
        return (0..<min(count, periodCount * count + shard(of: tokens.upperBound) - first + 1)).map {
            (first + $0) % count
        }
    }

    /// Returns the last of the consecutive tokens that have the same shard as `token`.
    package func endOfRun(at token: Token) -> Token {
        let index: Int = shard(of: token)
        return min(tokens(of: index).upperBound, stripe(of: index).endOfRun(at: token))
    }

    private func end(of shard: Int) -> UInt64 { shard + 1 == count ? .max : start(of: shard + 1) - 1 }

    /// The smallest ordinal whose product with `count` reaches `shard` in the high word.
    private func start(of shard: Int) -> UInt64 {
        if shard == 0 { return 0 }
        let (quotient, remainder): (UInt64, UInt64) = UInt64(count).dividingFullWidth((UInt64(shard), 0))
        return remainder == 0 ? quotient : quotient + 1
    }
}
