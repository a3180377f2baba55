package import DataModel
package import Primitives

/// A change to one shard of a table that is not a mutation.
package struct ArchiveEvent: Sendable, Equatable {
    package enum Kind: String, Sendable {
        case truncation
        case failedTruncation = "failed_truncation"
        case `import`
    }

    package let kind: Kind
    package let microseconds: Int64
    package let table: UUID
    /// The names of the keyspace and the table.
    package let names: [String]
    package let tokens: ShardTokens
    /// Identifies a truncation on all nodes (`TruncationTimes`); otherwise 0.
    package let stamp: Int64

    package init(
        kind: Kind, microseconds: Int64, table: UUID, names: [String], tokens: ShardTokens, stamp: Int64
    ) {
        (self.kind, self.microseconds, self.table) = (kind, microseconds, table)
        (self.names, self.tokens, self.stamp) = (names, tokens, stamp)
    }
}

/// The tokens of a shard. The ranges of a node's shards are consecutive, also if the shards are interleaved.
package struct ShardTokens: Sendable, Equatable {
    package let range: ClosedRange<Token>
    /// By how many bits a token's ordinal is shifted left before it is looked up in `range`.
    package let ignoredBitCount: UInt64

    package init(_ range: ClosedRange<Token>, ignoredBitCount: UInt64) {
        (self.range, self.ignoredBitCount) = (range, ignoredBitCount)
    }

    func contains(_ token: Token) -> Bool { range.contains(Token(ordinal: token.ordinal << ignoredBitCount)) }
}
