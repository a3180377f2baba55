import CQL
package import Driver

extension ResultTable {
    /// Formats a page of a result. `kinds` gives the kind of each column, which determines the color of its name.
    package init(_ rows: ResultRows, kinds: [String: String], formatter: ValueFormatter) {
        let names: [StyledText] = rows.columns.map { column in
            switch kinds[column.name] {
            case "partition_key": formatter.name(column.name, color: .red)
            case "clustering": formatter.name(column.name, color: .cyan)
            case "static": formatter.name(column.name, color: .white)
            default: formatter.name(column.name)
            }
        }
        var formattedRows: [[StyledText]] = []
        for row in rows {
            var values: [StyledText] = []
            for (index, column) in rows.columns.enumerated() {
                if let bytes = row.bytes(at: index) {
                    values.append(formatter.text(of: bytes.span.bytes, type: column.type))
                } else {
                    values.append(formatter.null)
                }
            }
            formattedRows.append(values)
        }
        self.init(names: names, rows: formattedRows)
    }
}
