/// A secondary index on a column. Stored in the column's definition.
public struct IndexDefinition: Hashable, Sendable {
    /// The part of the column that is indexed.
    public enum Part: String, Hashable, Sendable, CaseIterable {
        /// The value of a non-collection column.
        case whole = ""
        case values, keys, entries, full
    }

    /// The index implementation, which determines the restrictions it supports and how it is described.
    public enum Family: Hashable, Sendable {
        /// CREATE INDEX without a class.
        case plain
        /// Storage-attached, `sai`.
        case attached
        case sasi
    }

    public var name: String
    /// Identifies the index's files. Never reused: an index recreated with the same name gets a new ID.
    public var id: UInt64
    public var part: Part
    /// The class in the USING clause of CREATE INDEX, as written. Nil for a plain index.
    public var className: String?
    public var options: [String: String]

    public init(
        name: String, id: UInt64, part: Part = .whole, className: String? = nil, options: [String: String] = [:]
    ) {
        self.name = name
        self.id = id
        self.part = part
        self.className = className
        self.options = options
    }

    public static let sasiClass = "org.apache.cassandra.index.sasi.SASIIndex"
    public static let attachedClass = "org.apache.cassandra.index.sai.StorageAttachedIndex"

    /// Returns the family of an index class, or nil if the class is unknown.
    public static func family(ofClass name: String) -> Family? {
        switch name.lowercased() {
        case "sai", "storageattachedindex", attachedClass.lowercased(): .attached
        case _ where name == sasiClass: .sasi
        case "legacy_local_table": .plain
        default: nil
        }
    }

    public var family: Family { className.flatMap { IndexDefinition.family(ofClass: $0) } ?? .plain }

    package var isFullText: Bool { family == .attached && options["index_analyzer"] != nil }

    /// Returns the index target as it appears in CQL and `system_schema`.
    public func target(of column: String) -> String {
        part == .whole ? column : "\(part.rawValue)(\(column))"
    }
}

/// An index and its column.
public struct ColumnIndex: Hashable, Sendable {
    public let column: ColumnDefinition
    public let index: IndexDefinition
}

extension TableDefinition {
    /// All indexes, in ascending order of name.
    public var indexes: [ColumnIndex] {
        var found: [ColumnIndex] = []
        for column in columns where !column.indexes.isEmpty {
            found += column.indexes.map { ColumnIndex(column: column, index: $0) }
        }
        return found.sorted { precedes($0.index.name, $1.index.name) }
    }

    public func index(named name: String) -> ColumnIndex? {
        indexes.first { $0.index.name == name }
    }
}
