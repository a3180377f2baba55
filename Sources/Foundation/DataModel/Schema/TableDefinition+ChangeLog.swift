/// A change log is the hidden table that stores another table's change feed.
extension TableDefinition {
    package static let changeLogSuffix: String = "$changes"

    /// No statement can create a table with this name.
    package var changeLogName: String { name + TableDefinition.changeLogSuffix }
    package var isChangeLog: Bool { name.hasSuffix(TableDefinition.changeLogSuffix) }
}

extension KeyspaceDefinition {
    /// The tables and views that clients see, sorted by name.
    package var visibleTables: [TableDefinition] { sortedTables.filter { !$0.isChangeLog } }

    /// Whether writes to a table use the commit log. Change logs always do, or a crash would leave a gap in the feed.
    package func logsWrites(to table: TableDefinition) -> Bool { durableWrites || table.isChangeLog }
}
