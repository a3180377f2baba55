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
}
