import CQL
import DataModel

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
    var filling: OperationPlan?
    /// Reads a row with all its verified columns.
    var checking: OperationPlan?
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
    case inTurn(ClosedRange<Int64>, wraps: Bool)

    var text: String {
        switch self {
        case .drawn(let distribution): "random \(distribution.rangeText)"
        case .inTurn(let range, _): "seq \(range.lowerBound)..\(range.upperBound)"
        }
    }
}

/// One operation of a workload.
struct OperationPlan: Sendable {
    enum Form: Sendable {
        case single
        /// Several rows of several partitions in one request.
        case batch(BatchPlan)
    }

    /// How the response is interpreted.
    enum Answer: Sendable {
        case done
        /// Rows; an empty result counts as a missing row.
        case rows
        /// A page of a scan, which may be empty.
        case page
        /// The `[applied]` result of a conditional statement.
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
    /// The relative frequency.
    var share: Double
    /// Variants that differ in a column; one is chosen for each request.
    var statements: [StatementPlan]
    var form = Form.single
    var answer = Answer.done
    /// Whether the operation adds new rows.
    var insertsRows = false
    /// The follow-up for the same row, sent after the response. Both together count as one request.
    var following: [OperationPlan] = []
    var isSerial = false
    /// Nil to disable paging.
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
    /// The fraction of a partition's rows that is written.
    var rows: ShareDistribution
}

/// A statement with the value sources of its bind markers.
struct StatementPlan: Sendable {
    var text: String
    /// Keyed by marker name. The second marker with the same name has the key "name 2".
    var values: [String: MarkerSource]
    /// Provides the markers that are not in `values`; nil to generate values of their type from the row.
    var others: (@Sendable (ColumnSpecification, _ occurrence: Int) -> MarkerSource)?
    /// The verified columns that the statement writes.
    var verified: Range<Int> = 0..<0

    init(_ text: String, _ values: [String: MarkerSource] = [:], verified: Range<Int> = 0..<0) {
        self.text = text
        self.values = values
        self.verified = verified
    }

    /// Returns the value source of a marker.
    ///
    /// - Parameter occurrence: the number of markers with this name so far, including this one.
    func source(of marker: ColumnSpecification, occurrence: Int) -> MarkerSource {
        if occurrence > 1, let named = values["\(marker.name) \(occurrence)"] { return named }
        return values[marker.name] ?? others?(marker, occurrence)
            ?? .row(ColumnValues(name: marker.name, type: marker.type), .single)
    }
}
