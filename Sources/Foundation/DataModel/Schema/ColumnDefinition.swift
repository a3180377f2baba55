/// The role of a column in its table.
public enum ColumnKind: String, Sendable, Hashable {
    case partitionKey = "partition_key"
    case clustering
    case `static`
    case regular
}

/// One column of a table.
public struct ColumnDefinition: Hashable, Sendable {
    public var name: String
    /// Identifies the column in encoded rows. Never reused within a table, so the cells of a dropped column cannot be
    /// mistaken for those of a later column with the same name. 0 for key columns, which have no cells.
    public var id: UInt16
    public var kind: ColumnKind
    /// The index within the partition key or clustering key. 0 for static and regular columns.
    public var position: Int
    public var type: CQLType
    /// For clustering columns: whether rows are kept in descending order.
    public var isDescending: Bool
    /// The mask shown to roles that may not see the values. Nil if the column is not masked.
    public var mask: MaskDefinition?
    public var indexes: [IndexDefinition]
    public var checks: [ColumnCheck]

    public init(
        name: String, id: UInt16 = 0, kind: ColumnKind, position: Int = 0, type: CQLType, isDescending: Bool = false,
        mask: MaskDefinition? = nil, indexes: [IndexDefinition] = [], checks: [ColumnCheck] = []
    ) {
        self.name = name
        self.id = id
        self.kind = kind
        self.position = position
        self.type = type
        self.isDescending = isDescending
        self.mask = mask
        self.indexes = indexes
        self.checks = checks
    }
}

/// A column that was dropped from a table.
public struct DroppedColumn: Hashable, Sendable {
    public var name: String
    /// The ID of the column's cells, if the column was dropped at an explicit timestamp. A re-added column of the same
    /// name then keeps the cells written after that timestamp. Otherwise `noID`, and a re-added column starts empty.
    public var id: UInt16
    public var kind: ColumnKind
    public var type: CQLType
    /// Microseconds since 1970.
    public var droppedAt: Int64

    public static let noID: UInt16 = 0
    public var keepsLaterCells: Bool { id != DroppedColumn.noID }

    public init(name: String, id: UInt16, kind: ColumnKind, type: CQLType, droppedAt: Int64) {
        self.name = name
        self.id = id
        self.kind = kind
        self.type = type
        self.droppedAt = droppedAt
    }
}
