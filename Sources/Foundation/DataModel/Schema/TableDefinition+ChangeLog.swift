/// A change log is the hidden table that stores the change feed of another one.
extension TableDefinition {
    package static let changeLogSuffix: String = "$changes"

    /// No statement can create a table with this name.
    package var changeLogName: String { name + TableDefinition.changeLogSuffix }
    package var isChangeLog: Bool { name.hasSuffix(TableDefinition.changeLogSuffix) }
}

extension KeyspaceDefinition {
    /// The tables and views that clients see, in ascending order of name.
    package var visibleTables: [TableDefinition] { sortedTables.filter { !$0.isChangeLog } }

    /// Whether a table's writes go into the commit log. Changes always do, or a crash would leave a gap in their feed.
    package func logsWrites(to table: TableDefinition) -> Bool { durableWrites || table.isChangeLog }
}
