import DataModel
package import LoadGeneration

/// The definition of a workload: its tables, its preload, and its operations with their weights.
struct WorkloadPlan: Sendable {
    /// The name in reports.
    var name: String
    /// The statements that create the missing schema, in order.
    var schema: [String]
    var keyspace: String
    /// The unqualified table name.
    var table: String
    /// Whether statements name the table without its keyspace.
    var usesKeyspace = false
    /// Preloads the rows that reads need; nil for tables that are populated externally.
    var preloadOperation: OperationPlan?
    /// Reads a row with all its verified columns.
    var verifyOperation: OperationPlan?
    var operations: [OperationPlan]
    /// Whether the requests need existing rows.
    var needsRows = true
    /// The partitions to access, if a profile specifies them; nil to leave that to the plan.
    var population: Population?
    var shape = PartitionShape.single
    /// The number of columns that `--verify` checks, in the order in which reads return them.
    var verifiedColumns = 0
    /// Warnings about options that have no effect.
    var warnings: [String] = []
    /// The TRUNCATE statements that follow the warm-up.
    var truncations: [String] = []

    /// The USE that must precede the preparation of an operation's statements, if any.
    func useStatement(for operation: OperationPlan) -> String? {
        usesKeyspace ? "USE \(CQLIdentifier.quoted(operation.keyspace ?? keyspace))" : nil
    }
}

/// The partition numbers that requests access.
package enum Population: Sendable, Equatable {
    case drawn(ValueDistribution)
    /// In ascending order, optionally wrapping around at the end.
    case sequential(ClosedRange<Int64>, wraps: Bool)

    var text: String {
        switch self {
        case .drawn(let distribution): "random \(distribution.rangeText)"
        case .sequential(let range, _): "seq \(range.lowerBound)..\(range.upperBound)"
        }
    }
}
