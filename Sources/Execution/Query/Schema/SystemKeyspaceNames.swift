import Cluster

/// The names and kinds of the system keyspaces.
package enum SystemKeyspaceNames {
    package static let system = "system"
    package static let schema = "system_schema"
    package static let traces = "system_traces"
    package static let auth = "system_auth"
    package static let distributed = "system_distributed"
    package static let virtualSchema = "system_virtual_schema"
    package static let views = "system_views"

    private static let local: Set<String> = SchemaNames.localKeyspaces
    private static let replicated: Set<String> = ClusterMetadata.builtInKeyspaces

    /// Returns whether the keyspace is node-local. No statement can change such a keyspace.
    package static func isLocal(_ keyspace: String) -> Bool { local.contains(keyspace.lowercased()) }

    /// Returns whether it is a system keyspace that is replicated like a user keyspace.
    package static func isReplicated(_ keyspace: String) -> Bool { replicated.contains(keyspace.lowercased()) }

    package static func isSystem(_ keyspace: String) -> Bool { isLocal(keyspace) || isReplicated(keyspace) }
}
