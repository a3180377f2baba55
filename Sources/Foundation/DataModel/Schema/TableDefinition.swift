public import Primitives
import Synchronization

/// A table's name, columns and options, with value semantics.
///
/// Every schema change copies and compares the entire schema. A table is therefore a single reference to immutable
/// content, which makes it cheap to copy and to recognize as unchanged.
public struct TableDefinition: Hashable, Sendable {
    @usableFromInline
    struct Content: Hashable, Sendable {
        @usableFromInline var keyspace: String
        @usableFromInline var name: String
        @usableFromInline var id: UUID
        @usableFromInline var partitionKey: [ColumnDefinition]
        @usableFromInline var clustering: [ColumnDefinition]
        @usableFromInline var statics: [ColumnDefinition]
        @usableFromInline var regulars: [ColumnDefinition]
        @usableFromInline var droppedColumns: [DroppedColumn]
        @usableFromInline var options: TableOptions
        @usableFromInline var nextColumnID: UInt16
    }

    @usableFromInline
    final class Shared: Sendable {
        @usableFromInline let content: Content
        private let cachedDigest = Mutex<UUID?>(nil)

        init(_ content: Content) {
            self.content = content
        }

        /// - Parameter make: computes the digest on first use.
        func digest(_ make: () -> UUID) -> UUID {
            cachedDigest.withLock { cached in
                let digest: UUID = cached ?? make()
                cached = digest
                return digest
            }
        }
    }

    @usableFromInline private(set) var shared: Shared

    public init(
        keyspace: String, name: String, id: UUID, columns: [ColumnDefinition], droppedColumns: [DroppedColumn] = [],
        options: TableOptions = TableOptions(), nextColumnID: UInt16
    ) {
        func sortedByName(_ kind: ColumnKind) -> [ColumnDefinition] {
            columns.filter { $0.kind == kind }.sorted { TableDefinition.precedes($0.name, $1.name) }
        }
        func sortedByPosition(_ kind: ColumnKind) -> [ColumnDefinition] {
            columns.filter { $0.kind == kind }.sorted { $0.position < $1.position }
        }
        self.shared = Shared(
            Content(
                keyspace: keyspace, name: name, id: id, partitionKey: sortedByPosition(.partitionKey),
                clustering: sortedByPosition(.clustering), statics: sortedByName(.static),
                regulars: sortedByName(.regular),
                droppedColumns: droppedColumns, options: options, nextColumnID: nextColumnID))
    }

    /// The order of column names in results. It is bytewise, but as in Cassandra the first eight bytes compare as a
    /// signed integer, so names that start with a non-ASCII character come first.
    private static func precedes(_ left: String, _ right: String) -> Bool {
        let (first, second) = (Array(left.utf8), Array(right.utf8))
        func prefix(_ bytes: [UInt8]) -> Int64 {
            (0..<8).reduce(0) { $0 << 8 | ($1 < bytes.count ? Int64(bytes[$1]) : 0) }
        }
        let (start, other) = (prefix(first), prefix(second))
        return start == other ? first.lexicographicallyPrecedes(second) : start < other
    }

    public static func == (left: TableDefinition, right: TableDefinition) -> Bool {
        left.isIdentical(right) || left.shared.content == right.shared.content
    }

    public func hash(into hasher: inout Hasher) {
        hasher.combine(shared.content)
    }

    /// The MD5 of the encoded definition, cached.
    var digest: UUID {
        shared.digest { UUID(MD5.digest(SchemaCodec.encode(self)).span.bytes) ?? UUID(high: 0, low: 0) }
    }

    /// Whether both values share the same storage, which implies equality without comparing the content.
    package func isIdentical(_ other: TableDefinition) -> Bool { shared === other.shared }

    private mutating func change(_ body: (inout Content) -> Void) {
        var content: Content = shared.content
        body(&content)
        shared = Shared(content)
    }

    public var keyspace: String {
        @inlinable get { shared.content.keyspace }
        set { change { $0.keyspace = newValue } }
    }

    public var name: String {
        @inlinable get { shared.content.name }
        set { change { $0.name = newValue } }
    }

    public var id: UUID {
        @inlinable get { shared.content.id }
        set { change { $0.id = newValue } }
    }

    /// Sorted by position.
    @inlinable public var partitionKey: [ColumnDefinition] { shared.content.partitionKey }
    /// Sorted by position.
    @inlinable public var clustering: [ColumnDefinition] { shared.content.clustering }
    /// Sorted by name, as in results.
    @inlinable public var statics: [ColumnDefinition] { shared.content.statics }
    /// Sorted by name, as in results.
    @inlinable public var regulars: [ColumnDefinition] { shared.content.regulars }

    public var droppedColumns: [DroppedColumn] {
        @inlinable get { shared.content.droppedColumns }
        set { change { $0.droppedColumns = newValue } }
    }

    public var options: TableOptions {
        @inlinable get { shared.content.options }
        set { change { $0.options = newValue } }
    }

    public var nextColumnID: UInt16 {
        @inlinable get { shared.content.nextColumnID }
        set { change { $0.nextColumnID = newValue } }
    }

    /// All columns in the order of `SELECT *`: partition key, clustering, static, regular.
    public var columns: [ColumnDefinition] { partitionKey + clustering + statics + regulars }

    public func column(named name: String) -> ColumnDefinition? {
        columns.first { $0.name == name }
    }

    public var isCounter: Bool { regulars.contains { $0.type == .counter } || statics.contains { $0.type == .counter } }

    /// Returns the table with different columns, whose IDs must already be assigned.
    public func replacingColumns(_ columns: [ColumnDefinition]) -> TableDefinition {
        TableDefinition(
            keyspace: keyspace, name: name, id: id, columns: columns, droppedColumns: droppedColumns, options: options,
            nextColumnID: nextColumnID)
    }
}
