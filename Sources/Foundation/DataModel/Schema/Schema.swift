public import Primitives
import Synchronization

/// A keyspace: how its data is replicated, and its tables, types and functions.
public struct KeyspaceDefinition: Hashable, Sendable {
    public var name: String
    /// The replication options as given by the user: `class` (fully qualified) and the strategy's options.
    public var replication: [String: String]
    public var durableWrites: Bool
    public var tables: [String: TableDefinition] = [:]
    public var types: [String: UserDefinedType] = [:]
    /// User-defined functions and aggregates, by the text of their signatures.
    package var functions: [String: FunctionDefinition] = [:]
    /// Whether its tables are generated on read rather than stored.
    public var isVirtual: Bool = false

    public init(name: String, replication: [String: String], durableWrites: Bool = true) {
        self.name = name
        self.replication = replication
        self.durableWrites = durableWrites
    }

    /// The tables, sorted by name.
    public var sortedTables: [TableDefinition] {
        // Sort the names rather than the definitions, which are large and may number thousands.
        tables.isEmpty ? [] : tables.keys.sorted(by: precedes).compactMap { tables[$0] }
    }

    public var sortedTypes: [UserDefinedType] {
        types.keys.sorted(by: precedes).compactMap { types[$0] }
    }
}

/// All keyspaces at one epoch. Every schema change produces a new value.
public struct Schema: Hashable, Sendable {
    public var keyspaces: [String: KeyspaceDefinition] = [:] {
        didSet { order = KeyspaceOrder() }
    }
    /// Incremented by every change.
    public var epoch: UInt64 = 0
    /// The schema version, which drivers compare to check schema agreement. Equal schemas have equal versions.
    public var version: UUID = UUID(high: 0, low: 0)
    private var order = KeyspaceOrder()

    public init() {}

    public func keyspace(_ name: String) -> KeyspaceDefinition? { keyspaces[name] }

    public func table(_ keyspace: String, _ name: String) -> TableDefinition? { keyspaces[keyspace]?.tables[name] }

    /// The keyspaces, sorted by name.
    public var sortedKeyspaces: [KeyspaceDefinition] { order.sorted(keyspaces) }

    /// The tables of all keyspaces, sorted by keyspace and name.
    package var sortedTables: [TableDefinition] { order.sortedTables(keyspaces) }
}

/// Sorts the keyspaces of a schema on first use, for all its copies. A dozen components visit them after each change.
private final class KeyspaceOrder: Hashable, Sendable {
    private let keyspaces = Mutex<[KeyspaceDefinition]?>(nil)
    private let tables = Mutex<[TableDefinition]?>(nil)

    func sorted(_ all: [String: KeyspaceDefinition]) -> [KeyspaceDefinition] {
        keyspaces.withLock { cached in
            if let cached { return cached }
            // Positions move, and bytes compare, much faster than keyspaces and their names.
            let (names, indexes): ([[UInt8]], [[String: KeyspaceDefinition].Index]) = (
                all.keys.map { Array($0.utf8) }, Array(all.indices)
            )
            let positions: [Int] = names.indices.sorted { ByteOrder.precedes(names[$0], names[$1]) }
            let sorted: [KeyspaceDefinition] = positions.map { all.values[indexes[$0]] }
            cached = sorted
            return sorted
        }
    }

    func sortedTables(_ all: [String: KeyspaceDefinition]) -> [TableDefinition] {
        tables.withLock { cached in
            if let cached { return cached }
            var found: [TableDefinition] = []
            for keyspace in sorted(all) { found += keyspace.sortedTables }
            cached = found
            return found
        }
    }

    // The order follows from the keyspaces, so it takes no part in the comparison of schemas.
    static func == (left: KeyspaceOrder, right: KeyspaceOrder) -> Bool { true }
    func hash(into hasher: inout Hasher) {}
}
