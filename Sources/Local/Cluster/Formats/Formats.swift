package import DataModel

/// The forms of everything that nodes store and send, counted together: one number for files, messages and the cluster's
/// metadata (docs/formats/README.md has the list).
///
///     each release knows all up to its newest ─▶ the cluster writes what all of its nodes know ─▶ when all know more, it
///     goes on to that, once and for good
///
/// Whoever changes what an earlier release has to read adds a number, and has the new form written from there on only.
package struct Formats: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt16

    package init(rawValue: UInt16) {
        self.rawValue = rawValue
    }

    /// Those of the first release, and of each that says nothing of formats.
    package static let first = Formats(rawValue: 1)
    /// A column that was dropped at a given time and comes back has what was written after it.
    package static let returningColumns = Formats(rawValue: 2)
    /// Nodes have names.
    package static let nodeNames = Formats(rawValue: 2)
    /// There are roles, with what they may do.
    package static let roles = Formats(rawValue: 3)
    /// Columns of tables have masks.
    package static let columnMasks = Formats(rawValue: 3)
    /// SSTables have packed blocks and filters in parts.
    package static let packedFiles = Formats(rawValue: 3)
    /// Pages of reads may leave out rows of which nothing is alive.
    package static let liveRows = Formats(rawValue: 3)
    /// Columns of tables have indexes.
    package static let indexes = Formats(rawValue: 4)
    /// A change of replication is a ring change, and the metadata records which ranges changed owners without streaming.
    package static let replicationChanges = Formats(rawValue: 5)
    /// Writes, hints and streams carry what a replica needs to check them against truncations and the schema.
    package static let checkedWrites = Formats(rawValue: 5)
    /// Manifests record more about tables and SSTables, and a commit log record can hold several mutations.
    package static let storageRecords = Formats(rawValue: 5)
    /// The metadata holds backup jobs, schedules, tables that are being restored, and the permissions for these.
    package static let backups: Formats = Formats(rawValue: 6)
    /// Manifests record the tokens that a cleanup could not remove from a missing SSTable.
    package static let deferredCleanup: Formats = Formats(rawValue: 7)
    /// A recovery of the voters skips epochs only for the nodes that it newly declares lost.
    package static let orderedRecoveries: Formats = Formats(rawValue: 7)
    /// Keyspaces have user-defined functions and aggregates, and roles have permissions on single functions.
    package static let userFunctions: Formats = Formats(rawValue: 7)
    /// Tables can be materialized views.
    package static let views: Formats = Formats(rawValue: 7)
    /// Tables can have compact storage.
    package static let compactTables: Formats = Formats(rawValue: 7)
    /// Views can have CONTAINS and CONTAINS KEY in their WHERE clauses.
    package static let containsInViews: Formats = Formats(rawValue: 8)
    /// View rows keep the bytes of a base partition key that their clustering key changes.
    package static let exactViewKeys: Formats = Formats(rawValue: 9)
    /// Tables have change logs, and their mutations carry change stamps.
    package static let changeFeeds: Formats = Formats(rawValue: 10)
    /// A ring change records which nodes it may go on without.
    package static let absentNodes: Formats = Formats(rawValue: 11)
    /// Paxos values can be the intents and outcomes of transactions.
    package static let transactions: Formats = Formats(rawValue: 12)
    /// Tables have a `transactional_mode`.
    package static let transactionalModes: Formats = Formats(rawValue: 13)
    /// Replicas answer serial reads without a ballot.
    package static let quietReads: Formats = Formats(rawValue: 13)
    /// One request can read several single partitions.
    package static let groupedReads: Formats = Formats(rawValue: 13)
    /// Indexes can have analyzers, and replicas search and rank by them.
    package static let textIndexes: Formats = Formats(rawValue: 14)

    /// The newest that this release knows.
    package static let newest: Formats = textIndexes

    package static func needed(for view: ViewDefinition) -> Formats {
        view.restrictions.contains { $0.comparison.searchesElements } ? .containsInViews : .views
    }

    package static func < (left: Formats, right: Formats) -> Bool { left.rawValue < right.rawValue }

    package var description: String { "\(rawValue)" }

    /// As gossip has it.
    init?(_ text: String) {
        guard let number = UInt16(text), number > 0 else { return nil }
        self.init(rawValue: number)
    }
}
