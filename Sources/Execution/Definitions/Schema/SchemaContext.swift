package import Cluster
package import Primitives

/// The inputs of a schema change other than the statement and the schema.
package struct SchemaContext: Sendable {
    /// The session's keyspace, or nil before USE.
    package var keyspace: String?
    /// Microseconds since 1970.
    package var nowMicroseconds: Int64
    /// The ID for a new table, unless the statement specifies one.
    package var newTableID: UUID
    /// The number of nodes in each datacenter, by name.
    package var dataCenters: [String: Int]
    /// An alias for the only datacenter, or empty for none. Ignored if there are several datacenters.
    package var dataCenterAlias: String = ""
    /// The replication factor of keyspaces that specify none.
    package var defaultReplicationFactor: Int
    /// Whether system keyspaces may be changed, as the server itself does.
    package var canChangeSystemKeyspaces: Bool
    /// `materialized_views_enabled`.
    package var areViewsEnabled: Bool = true
    /// The compaction options of tables that specify none, or nil for Cassandra's default.
    package var defaultCompaction: DefaultCompaction?
    /// `user_defined_functions_enabled`.
    package var areFunctionsEnabled: Bool = true
    /// Whether the statement describes the table of a snapshot. Its schema has no functions, so a mask with an unknown
    /// one becomes `mask_null`.
    package var isSnapshot: Bool = false
    /// The format version that all nodes can read.
    package var formats: FormatVersion = .newest

    package init(
        keyspace: String? = nil, nowMicroseconds: Int64, newTableID: UUID, dataCenters: [String: Int],
        defaultReplicationFactor: Int = 1, canChangeSystemKeyspaces: Bool = false
    ) {
        self.keyspace = keyspace
        self.nowMicroseconds = nowMicroseconds
        self.newTableID = newTableID
        self.dataCenters = dataCenters
        self.defaultReplicationFactor = defaultReplicationFactor
        self.canChangeSystemKeyspaces = canChangeSystemKeyspaces
    }
}
