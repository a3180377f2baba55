/// The layout of a table that was created `WITH COMPACT STORAGE`, stored as one byte in a hidden extension.
///
/// As in Cassandra, the definition already has the columns that `DROP COMPACT STORAGE` reveals, so that statement does
/// not change any data.
package enum CompactStorage: UInt8, Sendable {
    /// Compact storage has been dropped. Older rows may still omit clustering values.
    case dropped = 0
    /// Declared without clustering columns. Its columns are static; a clustering column and a value column are hidden.
    case `static` = 1
    /// Declared with clustering columns and at most one regular column. If there is no regular column, the table has a
    /// hidden one of type `empty`.
    case dense = 2

    package static let extensionName: String = "martlet_compact_storage"
}

extension CQLType {
    /// The type whose only value has no bytes.
    package static let emptyType: CQLType = .custom(className: MarshalClassName.package + "EmptyType")
}

extension TableOptions {
    /// Nil if the table never had compact storage.
    package var compactStorage: CompactStorage? {
        get { extensions[CompactStorage.extensionName]?.first.flatMap(CompactStorage.init) }
        set { extensions[CompactStorage.extensionName] = newValue.map { [$0.rawValue] } }
    }
}

extension TableDefinition {
    package var isCompact: Bool { isStaticCompact || isDense }
    package var isStaticCompact: Bool { options.compactStorage == .static }
    package var isDense: Bool { options.compactStorage == .dense }

    /// The columns that statements can neither name nor select until `DROP COMPACT STORAGE`.
    package var hiddenColumns: [ColumnDefinition] {
        switch options.compactStorage {
        case .static: clustering + regulars
        case .dense: regulars.filter { $0.type == .emptyType }
        case .dropped, nil: []
        }
    }

    /// The columns of `SELECT *`, in its order.
    package var visibleColumns: [ColumnDefinition] {
        let hidden: [ColumnDefinition] = hiddenColumns
        return columns.filter { !hidden.contains($0) }
    }
}
