/// An index over a column. It belongs to the column's definition.
public struct IndexDefinition: Hashable, Sendable {
    /// What of the column is indexed.
    public enum Part: String, Hashable, Sendable, CaseIterable {
        /// The value of a column that is no collection.
        case whole = ""
        case values, keys, entries, full
    }

    /// What decides which conditions an index serves, and what is said of it.
    public enum Family: Hashable, Sendable {
        /// CREATE INDEX without a class.
        case plain
        /// Storage-attached, `sai`.
        case attached
        case sasi
    }

    public var name: String
    /// Names the index's files, and is never given again: an index that is made again under its name is another.
    public var id: UInt64
    public var part: Part
    /// What CREATE INDEX named after USING, as it was written; nil for a plain index.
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

    /// What a class stands for; nil for one that there is not.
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

    /// What is indexed, as statements and `system_schema` say it.
    public func target(of column: String) -> String {
        part == .whole ? column : "\(part.rawValue)(\(column))"
    }
}

/// An index with the column that it is over.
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
