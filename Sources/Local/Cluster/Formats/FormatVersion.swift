package import DataModel

/// The version of all formats that nodes store and send: one number for files, messages and cluster metadata.
/// docs/formats/README.md has the list.
///
///     each release supports all versions up to its newest ─▶ the cluster writes the version that all nodes support
///     ─▶ when all nodes support a newer version, the cluster switches to it permanently
///
/// A change to anything that an earlier release must read needs a new version, and is written only from that version
/// on.
package struct FormatVersion: RawRepresentable, Hashable, Comparable, Sendable, CustomStringConvertible {
    package let rawValue: UInt16

    package init(rawValue: UInt16) {
        self.rawValue = rawValue
    }

    /// The version of the first release, and of any node that announces no version.
    package static let first = FormatVersion(rawValue: 1)
    /// A column that is dropped and added again keeps the data written after the drop timestamp.
    package static let returningColumns = FormatVersion(rawValue: 2)
    /// Nodes have names.
    package static let nodeNames = FormatVersion(rawValue: 2)
    /// Roles and their permissions exist.
    package static let roles = FormatVersion(rawValue: 3)
    /// Columns can have masks.
    package static let columnMasks = FormatVersion(rawValue: 3)
    /// SSTables have packed blocks and partitioned filters.
    package static let packedFiles = FormatVersion(rawValue: 3)
    /// Read pages may omit rows that have no live data.
    package static let liveRows = FormatVersion(rawValue: 3)
    /// Columns can have indexes.
    package static let indexes = FormatVersion(rawValue: 4)
    /// A change of replication is a ring change, and the metadata records which ranges changed owners without streaming.
    package static let replicationChanges = FormatVersion(rawValue: 5)
    /// Writes, hints and streams carry what a replica needs to check them against truncations and the schema.
    package static let checkedWrites = FormatVersion(rawValue: 5)
    /// Manifests record more about tables and SSTables, and a commit log record can hold several mutations.
    package static let storageRecords = FormatVersion(rawValue: 5)
    /// The metadata holds backup jobs, schedules, tables that are being restored, and the permissions for these.
    package static let backups: FormatVersion = FormatVersion(rawValue: 6)
    /// A recovery of the voters skips epochs only for the nodes that it newly declares lost.
    package static let orderedRecoveries: FormatVersion = FormatVersion(rawValue: 7)
    /// Keyspaces have user-defined functions and aggregates, and roles have permissions on single functions.
    package static let userFunctions: FormatVersion = FormatVersion(rawValue: 7)
    /// Tables can be materialized views.
    package static let views: FormatVersion = FormatVersion(rawValue: 7)
    /// Tables can have compact storage.
    package static let compactTables: FormatVersion = FormatVersion(rawValue: 7)
    /// Views can have CONTAINS and CONTAINS KEY in their WHERE clauses.
    package static let containsInViews: FormatVersion = FormatVersion(rawValue: 8)
    /// View rows keep the bytes of a base partition key that their clustering key changes.
    package static let exactViewKeys: FormatVersion = FormatVersion(rawValue: 9)
    /// Tables have change logs, and their mutations carry change stamps.
    package static let changeFeeds: FormatVersion = FormatVersion(rawValue: 10)
    /// A ring change records which nodes it may proceed without.
    package static let absentNodes: FormatVersion = FormatVersion(rawValue: 11)
    /// Paxos values can be the intents and outcomes of transactions.
    package static let transactions: FormatVersion = FormatVersion(rawValue: 12)
    /// Tables have a `transactional_mode`.
    package static let transactionalModes: FormatVersion = FormatVersion(rawValue: 13)
    /// Replicas answer serial reads without a ballot.
    package static let quietReads: FormatVersion = FormatVersion(rawValue: 13)
    /// One request can read several single partitions.
    package static let groupedReads: FormatVersion = FormatVersion(rawValue: 13)
    /// Indexes can have analyzers, and replicas search and rank by them.
    package static let textIndexes: FormatVersion = FormatVersion(rawValue: 14)
    /// Manifests store range states, ring changes have a phase, handovers have epochs, and the metadata has a lineage.
    package static let rangeStates: FormatVersion = FormatVersion(rawValue: 15)
    /// Transactions share the partitions that they only read, and are identified in feeds and recorded whole for backups.
    package static let wholeTransactions: FormatVersion = FormatVersion(rawValue: 15)
    /// Restore plans, salvage, successors, altered schedules, merged archive segments and long file lists.
    package static let disasterRecovery: FormatVersion = FormatVersion(rawValue: 15)
    /// Change feeds track and recover the changes that a read quorum has missed.
    package static let changeGaps: FormatVersion = FormatVersion(rawValue: 15)
    /// Index searches have filters, alternatives and an order by value.
    package static let indexFilters: FormatVersion = FormatVersion(rawValue: 15)
    /// A node asks for the deadline of a truncation before it does its part.
    package static let truncationDeadlines = FormatVersion(rawValue: 16)
    /// Tables record which of their indexes were declared as local.
    package static let localIndexes = FormatVersion(rawValue: 16)
    /// Index entries have an expiry, and searches have the time of their read.
    package static let indexExpiry = FormatVersion(rawValue: 16)
    /// SSTables store the large values and collections of rows separately.
    package static let largeRows = FormatVersion(rawValue: 16)
    /// Requests during a ring change need a quorum of the old and of the new replicas, and a rack is replaced at once.
    package static let jointQuorums = FormatVersion(rawValue: 16)
    /// Repairs bundle their requests and compare sums within a leaf, and missed writes are reported to the repairer.
    package static let repairBundles = FormatVersion(rawValue: 16)
    /// The metadata says whether repair is paused, and which hours it prefers.
    package static let repairPolicies = FormatVersion(rawValue: 16)
    /// Nodes that compete for the metadata take turns.
    package static let proposalTurns = FormatVersion(rawValue: 16)
    /// A message says whether the clocks of its sender and its receiver are skewed.
    package static let skewFlags = FormatVersion(rawValue: 16)
    /// Replicas leave unselected values out of pages, and filter and aggregate their rows.
    package static let pushdown = FormatVersion(rawValue: 16)
    /// A counter leader with a slow disk can decline an update.
    package static let decliningLeaders = FormatVersion(rawValue: 16)
    /// Prepares carry the time of a round, promises say whether the partition was quiet, and commits can be relayed.
    package static let distantRounds = FormatVersion(rawValue: 16)

    /// The newest version that this release supports.
    package static let newest = FormatVersion(rawValue: 16)

    /// The version that a cluster must write before a view is created or restored.
    package static func needed(for view: ViewDefinition, of base: TableDefinition) -> FormatVersion {
        let regularPosition: Int = base.partitionKey.count + base.clustering.count
        if view.restrictions.contains(where: { $0.columns.contains(regularPosition) }) { return .rangeStates }
        return view.restrictions.contains { $0.comparison.searchesElements } ? .containsInViews : .views
    }

    package static func < (left: FormatVersion, right: FormatVersion) -> Bool { left.rawValue < right.rawValue }

    package var description: String { "\(rawValue)" }

    /// Parses the gossip representation.
    init?(_ text: String) {
        guard let number = UInt16(text), number > 0 else { return nil }
        self.init(rawValue: number)
    }
}
