/// DESCRIBE.
package struct DescribeStatement: Hashable, Sendable {
    package let target: Target
    package let withInternals: Bool

    package enum Target: Hashable, Sendable {
        case cluster
        /// `full` includes the system keyspaces.
        case schema(full: Bool)
        case keyspaces
        /// A nil name means the session's keyspace. `only` omits the keyspace's contents.
        case keyspace(String?, only: Bool)
        case tables
        case table(QualifiedName)
        case index(QualifiedName)
        case view(QualifiedName)
        case types
        case type(QualifiedName)
        case functions
        case function(QualifiedName)
        case aggregates
        case aggregate(QualifiedName)
        /// A bare name: a keyspace, table, view or index, whichever is found first.
        case anything(QualifiedName)
    }
}
