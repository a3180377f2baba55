/// The name of a table, type, index, view, function or aggregate, with an optional keyspace.
///
/// Both parts are normalized: an unquoted name is lowercased, and a quoted one has its quotes removed.
package struct QualifiedName: Hashable, Sendable {
    /// Nil if the statement uses the session's keyspace.
    package let keyspace: String?
    package let name: String

    package init(keyspace: String? = nil, name: String) {
        self.keyspace = keyspace
        self.name = name
    }
}
