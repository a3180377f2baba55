package import CQL
import DataModel

/// An EXPLAIN statement and the plan of its SELECT.
package struct ExplainedSelect: Sendable {
    package let statement: ExplainStatement
    package let plan: SelectPlan

    var text: String { Statement.select(statement.select).cqlText }
}

/// The steps of a statement, as result rows that any client can display. The first column draws the tree.
struct Explanation {
    struct Step {
        var depth: Int
        var name: String
        var detail = ""
        /// An estimate for a planned step, or nil if unknown.
        var rowCount: Int?
        var byteCount: Int?
        /// The time since the request started.
        var microseconds: Int64?
    }

    private(set) var steps: [Step] = []

    mutating func add(_ step: Step) { steps.append(step) }

    private static let columns: [ColumnSpecification] = [
        ("step", CQLType.text), ("detail", .text), ("rows", .bigint), ("bytes", .bigint), ("microseconds", .bigint),
    ].map { ColumnSpecification(keyspace: SystemKeyspaceNames.views, table: "explain", name: $0.0, type: $0.1) }

    static let metadata = ResultMetadata(columns: columns)

    var result: QueryRows {
        func number(_ value: Int64?) -> [UInt8]? { value.map(SelectorEvaluation.bigint) }
        let names: [String] = Explanation.paddedToEqualWidth(zip(branches, steps).map { $0 + $1.name })
        let details: [String] = Explanation.paddedToEqualWidth(steps.map(\.detail))
        let rows: [[[UInt8]?]] = steps.indices.map { index in
            let step: Step = steps[index]
            return [
                Array(names[index].utf8), Array(details[index].utf8), number(step.rowCount.map { Int64($0) }),
                number(step.byteCount.map { Int64($0) }), number(step.microseconds),
            ]
        }
        return QueryRows(columns: Explanation.columns, rows: rows, hasOwnMetadata: false)
    }

    /// Without a limit, each step of a long OR would be padded to the length of the whole statement.
    private static let maximumPaddedWidth: Int = 1_000

    /// Pads texts to equal length, because shells right-align text, which would break up the tree.
    private static func paddedToEqualWidth(_ texts: [String]) -> [String] {
        let width: Int = min(maximumPaddedWidth, texts.reduce(0) { max($0, $1.count) })
        return texts.map { $0 + String(repeating: " ", count: max(0, width - $0.count)) }
    }

    /// The tree lines that precede each step's name.
    var branches: [String] {
        // The depths at which a later step has the same parent.
        var continued: Set<Int> = []
        return steps.reversed().map { (step: Step) -> String in
            defer { continued = continued.filter { $0 < step.depth }.union([step.depth]) }
            guard step.depth > 0 else { return "" }
            let lines: [String] = (1..<step.depth).map { continued.contains($0) ? "│  " : "   " }
            return lines.joined() + (continued.contains(step.depth) ? "├─ " : "└─ ")
        }.reversed()
    }
}
