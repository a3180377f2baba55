/// The tool whose rows a profile or a cassandra-stress command generates.
package enum RowGenerator: String, Sendable, CaseIterable {
    /// The cassandra-stress of Apache Cassandra.
    case cassandra
    /// ScyllaDB's fork of it, which does not multiply the partition number.
    case scylla
    case martlet

    /// The default range of `-insert revisit=`.
    static let defaultRevisitCount: Int64 = 1_000_000

    /// Returns the factor that turns a partition number into a seed; nil for Martlet's own generator.
    ///
    /// - Parameter revisitCount: the size of the range of `-insert revisit=`.
    func multiplier(revisitCount: Int64) -> Int64? {
        switch self {
        case .cassandra: (Int64(exactly: (1e22 / Double(revisitCount)).rounded()) ?? .max) &+ 1
        case .scylla: 1
        case .martlet: nil
        }
    }
}
