public import Primitives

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
        tables.keys.sorted(by: precedes).compactMap { tables[$0] }
    }

    public var sortedTypes: [UserDefinedType] {
        types.keys.sorted(by: precedes).compactMap { types[$0] }
    }
}

/// All keyspaces at one epoch. Every schema change produces a new value.
public struct Schema: Hashable, Sendable {
    public var keyspaces: [String: KeyspaceDefinition] = [:]
    /// Incremented by every change.
    public var epoch: UInt64 = 0
    /// The schema version, which drivers compare to check schema agreement. Equal schemas have equal versions.
    public var version: UUID = UUID(high: 0, low: 0)

    public init() {}

    public func keyspace(_ name: String) -> KeyspaceDefinition? { keyspaces[name] }

    public func table(_ keyspace: String, _ name: String) -> TableDefinition? { keyspaces[keyspace]?.tables[name] }

    /// The keyspaces, sorted by name.
    public var sortedKeyspaces: [KeyspaceDefinition] {
        zip(keyspaces.keys, keyspaces.indices).sorted { precedes($0.0, $1.0) }.map { keyspaces.values[$0.1] }
    }
}
