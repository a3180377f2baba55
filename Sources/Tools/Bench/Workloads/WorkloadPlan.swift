import CQL
import DataModel

/// What a load consists of: tables, how they are filled, and the requests with their shares.
struct WorkloadPlan: Sendable {
    /// As it stands in reports.
    var name: String
    /// Statements that make what is missing, in their order.
    var schema: [String]
    var keyspace: String
    /// The table that is in use, without its keyspace.
    var table: String
    /// Whether statements name the table without its keyspace.
    var usesKeyspace = false
    /// Writes a row for each one that reads may ask for; nil for tables that somebody else fills.
    var filling: OperationPlan?
    /// Reads a row with all its verified columns.
    var checking: OperationPlan?
    var operations: [OperationPlan]
    /// Whether the requests are about rows that must be there.
    var needsRows = true
    /// Which partitions are asked for, where a profile says it; nil to leave it to the plan.
    var population: Population?
    var shape = PartitionShape.single
    /// Columns whose values `--verify` looks at, in the order in which reads answer with them.
    var verifiedColumns = 0
    /// What was asked for and has no effect.
    var warnings: [String] = []
    /// The TRUNCATE statements that follow the warm-up.
    var truncations: [String] = []

    /// The USE that must precede the preparation of an operation's statements, if any.
    func useStatement(for operation: OperationPlan) -> String? {
        usesKeyspace ? "USE \(CQLIdentifier.quoted(operation.keyspace ?? keyspace))" : nil
    }
}

/// Numbers of the partitions that requests are for.
package enum Population: Sendable, Equatable {
    case drawn(ValueDistribution)
    /// One after the other, and then again from the start or no more.
    case inTurn(ClosedRange<Int64>, wraps: Bool)

    var text: String {
        switch self {
        case .drawn(let distribution): "random \(distribution.rangeText)"
        case .inTurn(let range, _): "seq \(range.lowerBound)..\(range.upperBound)"
        }
    }
}

/// A kind of request that a load consists of.
struct OperationPlan: Sendable {
    enum Form: Sendable {
        case single
        /// Some rows of some partitions in one request.
        case batch(BatchPlan)
    }

    /// What the answer means.
    enum Answer: Sendable {
        case done
        /// Rows; none is worth to be counted where there should be one.
        case rows
        /// Rows of a table, from some place on: there may be none.
        case page
        /// Whether a condition held.
        case applied

        /// Classifies a user's statement by its keywords outside comments and quotes.
        init(of statement: String) {
            let words: [Substring] = Self.words(of: statement)
            self = words.first == "select" ? .rows : words.contains("if") ? .applied : .done
        }

        /// Returns the keywords and unquoted names of a statement, in lower case.
        static func words(of statement: String) -> [Substring] {
            statement.replacing(#/'[^']*'|"[^"]*"|(?s:\$\$.*?\$\$|/\*.*?\*/)|(?:--|//).*/#, with: " ").lowercased()
                .split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        }

        var isRows: Bool {
            switch self {
            case .rows, .page: true
            case .done, .applied: false
            }
        }
    }

    var name: String
    /// How often it comes, by comparison with the others.
    var share: Double
    /// Of several, which differ in a column, one is chosen for each request.
    var statements: [StatementPlan]
    var form = Form.single
    var answer = Answer.done
    /// Rows that did not exist before.
    var insertsRows = false
    /// What is sent for the same row when the answer is there. Both together count as one request.
    var following: [OperationPlan] = []
    var isSerial = false
    /// Rows that are asked for at once; nil for all.
    var pageSize: Int?
    /// The keyspace and the shape of its table; nil for those of the workload.
    var keyspace: String?
    var shape: PartitionShape?
    /// The values that a read must return. Empty if any row will do; nil if reads are not validated.
    var expected: [MarkerValue]?
}

struct BatchPlan: Sendable {
    var type: BatchType
    var partitions: ValueDistribution
    /// The share of a partition's rows that is written.
    var rows: ShareDistribution
}

/// A statement, and what is bound to its markers.
struct StatementPlan: Sendable {
    var text: String
    /// By the names of markers; the second of the same name is known as "name 2".
    var values: [String: MarkerSource]
    /// For the markers that are not among `values`; nil for values of their type that belong to the row.
    var others: (@Sendable (ColumnSpecification, _ occurrence: Int) -> MarkerSource)?
    /// The verified columns that it writes.
    var verified: Range<Int> = 0..<0

    init(_ text: String, _ values: [String: MarkerSource] = [:], verified: Range<Int> = 0..<0) {
        self.text = text
        self.values = values
        self.verified = verified
    }

    /// What is bound to a marker.
    ///
    /// - Parameter occurrence: how many markers have had its name so far, itself included.
    func source(of marker: ColumnSpecification, occurrence: Int) -> MarkerSource {
        if occurrence > 1, let named = values["\(marker.name) \(occurrence)"] { return named }
        return values[marker.name] ?? others?(marker, occurrence)
            ?? .row(ColumnValues(name: marker.name, type: marker.type), .single)
    }
}
