/// What can be completed at the cursor.
package enum CompletionSubject: Equatable, Sendable {
    case keywords([String])
    case keyspaces
    /// The tables of a keyspace; for nil, those of the current keyspace and all keyspace names.
    case tables(keyspace: String?)
    case columns(keyspace: String?, table: String)
    case indexes(keyspace: String?)
    /// User-defined types.
    case types(keyspace: String?)
    case roles
    /// Files whose path starts with the prefix.
    case files
}
