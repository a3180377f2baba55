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
    /// The tokens of the shard.
    package let tokens: ClosedRange<Token>
    /// Identifies a truncation on all nodes (`TruncationTimes`); otherwise 0.
    package let stamp: Int64

    package init(
        kind: Kind, microseconds: Int64, table: UUID, names: [String], tokens: ClosedRange<Token>, stamp: Int64
    ) {
        (self.kind, self.microseconds, self.table) = (kind, microseconds, table)
        (self.names, self.tokens, self.stamp) = (names, tokens, stamp)
    }
}
