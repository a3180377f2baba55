import Shell

/// The result of EXPLAIN for a narrow terminal: each step has its figures beside it and its detail below it.
///
///     Select
///     │  SELECT name FROM people
///     └─ Read all partitions  (rows: 240, bytes: 204928)
///           full table scan
struct PlanTree {
    private let table: ResultTable

    /// Nil unless the table has the columns of a query plan.
    init?(_ table: ResultTable) {
        guard table.names.map(\.plain) == ["step", "detail", "rows", "bytes", "microseconds"] else { return nil }
        self.table = table
    }

    func drawn(fitting width: Int) -> String {
        let branches: [String] = table.rows.map { String($0[0].plain.prefix { " │├└─".contains($0) }) }
        var text: String = ""
        for (index, row) in table.rows.enumerated() {
            let branch: String = branches[index]
            let hasChildren: Bool = index + 1 < branches.count && branches[index + 1].count > branch.count
            let indent: String = String(branch.map { "│├".contains($0) ? "│" : " " }) + (hasChildren ? "│  " : "   ")
            let metrics: [String] = zip(table.names, row).dropFirst(2).filter { $1.plain != "null" }
                .map { "\($0.plain): \($1.styled)" }
            let title: String =
                ResultTable.trimmingTrailingSpaces(String(row[0].plain.dropFirst(branch.count)))
                + (metrics.isEmpty ? "" : "  (\(metrics.joined(separator: ", ")))")
            for (number, line) in TextLayout(title).wrapped(to: width - indent.count).enumerated() {
                text += (number == 0 ? branch : indent) + line.styled + "\n"
            }
            // The server pads the texts of a column to one width.
            let detail: [StyledText] = TextLayout(row[1].styled).wrapped(to: width - indent.count)
            for line in detail where line.plain.contains(where: { $0 != " " }) {
                text += indent + ResultTable.trimmingTrailingSpaces(line.styled) + "\n"
            }
        }
        return text + "\n"
    }
}
