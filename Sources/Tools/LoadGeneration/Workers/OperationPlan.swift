package import CQL

/// One operation of a workload.
package struct OperationPlan: Sendable {
    package enum Form: Sendable {
        case single
        /// Several rows of several partitions in one request.
        case batch(BatchPlan)
        /// A read whose pages together count as one request.
        case allPages
    }

    /// How the response is interpreted.
    package enum ResultKind: Sendable {
        case done
        /// Rows; an empty result counts as a missing row.
        case rows
        /// A page of a scan, which may be empty.
        case page
        /// The `[applied]` result of a conditional statement.
        case applied

        /// Classifies a user's statement by its keywords outside comments and quotes.
        package init(of statement: String) {
            let words: [Substring] = Self.words(of: statement)
            self = words.first == "select" ? .rows : words.contains("if") ? .applied : .done
        }

        /// Returns the keywords and unquoted names of a statement, in lower case.
        package static func words(of statement: String) -> [Substring] {
            statement.replacing(#/'[^']*'|"[^"]*"|(?s:\$\$.*?\$\$|/\*.*?\*/)|(?:--|//).*/#, with: " ").lowercased()
                .split { !$0.isLetter && !$0.isNumber && $0 != "_" }
        }

        package var isRows: Bool {
            switch self {
            case .rows, .page: true
            case .done, .applied: false
            }
        }
    }

    package var name: String
    /// The relative frequency.
    package var share: Double
    /// Variants that differ in a column; one is chosen for each request.
    package var statements: [StatementPlan]
    package var form = Form.single
    package var resultKind = ResultKind.done
    /// Whether the operation adds new rows.
    package var insertsRows = false
    /// The follow-up for the same row, sent after the response. Both together count as one request.
    package var following: [OperationPlan] = []
    package var isSerial = false
    /// Nil to disable paging.
    package var pageSize: Int?
    /// The keyspace and the shape of its table; nil for those of the workload.
    package var keyspace: String?
    package var shape: PartitionShape?
    /// The values that a read must return. Empty if any row will do; nil if reads are not validated.
    var expected: [MarkerValue]?

    package init(
        name: String, share: Double, statements: [StatementPlan], form: Form = .single, resultKind: ResultKind = .done,
        insertsRows: Bool = false, following: [OperationPlan] = [], isSerial: Bool = false, pageSize: Int? = nil,
        keyspace: String? = nil, shape: PartitionShape? = nil, expected: [MarkerValue]? = nil
    ) {
        self.name = name
        self.share = share
        self.statements = statements
        self.form = form
        self.resultKind = resultKind
        self.insertsRows = insertsRows
        self.following = following
        self.isSerial = isSerial
        self.pageSize = pageSize
        self.keyspace = keyspace
        self.shape = shape
        self.expected = expected
    }
}

package struct BatchPlan: Sendable {
    package var type: BatchType
    package var partitions: ValueDistribution
    /// The fraction of a partition's rows that is written.
    package var rows: RatioDistribution

    package init(type: BatchType, partitions: ValueDistribution, rows: RatioDistribution) {
        self.type = type
        self.partitions = partitions
        self.rows = rows
    }
}

/// A statement with the value sources of its bind markers.
package struct StatementPlan: Sendable {
    package var text: String
    /// Keyed by marker name. The second marker with the same name has the key "name 2".
    package var values: [String: MarkerSource]
    /// Provides the markers that are not in `values`; nil to generate values of their type from the row.
    package var others: (@Sendable (ColumnSpecification, _ occurrence: Int) -> MarkerSource)?
    /// The verified columns that the statement writes.
    package var verified: Range<Int> = 0..<0

    package init(_ text: String, _ values: [String: MarkerSource] = [:], verified: Range<Int> = 0..<0) {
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
