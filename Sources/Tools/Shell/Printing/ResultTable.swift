/// Rows under the names of their columns, drawn as cqlsh draws them.
///
///      id | name
///     ----+-------
///       1 |  anna
package struct ResultTable: Sendable {
    package var names: [StyledText]
    package var rows: [[StyledText]]

    package init(names: [StyledText], rows: [[StyledText]]) {
        self.names = names
        self.rows = rows
    }

    /// Draws the table with right-aligned values.
    ///
    /// - Parameters:
    ///   - hasHeader: whether the column names are drawn; later pages omit them.
    ///   - hasLastBlank: whether it ends with an empty line, as on a terminal.
    package func drawn(hasHeader: Bool, hasLastBlank: Bool) -> String {
        let widths: [Int] = self.widths
        var text = ""
        if hasHeader {
            let header: String = zip(names, widths).map { $0.leftAligned(to: $1) }.joined(separator: " | ")
            text += " " + ResultTable.trimmingTrailingSpaces(header) + "\n"
            text += ResultTable.rule(widths)
        }
        for row in rows {
            text += " " + zip(row, widths).map { $0.rightAligned(to: $1) }.joined(separator: " | ") + "\n"
        }
        return hasLastBlank || rows.isEmpty ? text + "\n" : text
    }

    /// The display width of a line.
    package var width: Int { widths.reduce(0) { $0 + $1 + 3 } - 1 }

    /// The width of the widest cell in each column.
    package var widths: [Int] {
        var widths: [Int] = names.map(\.width)
        for row in rows {
            for (index, value) in row.enumerated() where index < widths.count {
                widths[index] = max(widths[index], value.width)
            }
        }
        return widths
    }

    /// One block for each row, one line for each column.
    ///
    /// - Parameters:
    ///   - firstNumber: the number of the first row here.
    ///   - screenWidth: limits the rule above each block. Values stay on one line, so that they can be copied.
    package func drawnExpanded(firstNumber: Int, screenWidth: Int = .max) -> String {
        if rows.isEmpty { return drawn(hasHeader: true, hasLastBlank: true) }
        let nameWidth: Int = names.map(\.width).max() ?? 0
        let valueWidth: Int = rows.joined().map(\.width).max() ?? 0
        let line: String = ResultTable.rule([nameWidth, max(0, min(valueWidth, screenWidth - nameWidth - 5))])
        var text = ""
        for (index, row) in rows.enumerated() {
            text += "@ Row \(firstNumber + index)\n" + line
            for (name, value) in zip(names, row) {
                text += " " + name.leftAligned(to: nameWidth) + " | " + value.styled + "\n"
            }
            text += "\n"
        }
        return text
    }

    /// The line under a header.
    static func rule(_ widths: [Int]) -> String {
        "-" + widths.map { String(repeating: "-", count: $0) }.joined(separator: "-+-") + "-\n"
    }

    package static func trimmingTrailingSpaces(_ text: String) -> Substring {
        var text = Substring(text)
        while text.hasSuffix(" ") { text = text.dropLast() }
        return text
    }
}

/// Lays out names in as many columns as fit a line, ordered from top to bottom.
package enum NameColumns {
    package static func drawn(_ names: [String], lineWidth: Int = 80) -> String {
        if names.isEmpty { return "<empty>\n" }
        let widths: [Int] = names.map { DisplayWidth.of($0) }
        for rowCount in 1...names.count {
            let columnCount: Int = (names.count + rowCount - 1) / rowCount
            var columnWidths: [Int] = []
            for column in 0..<columnCount {
                let first: Int = column * rowCount
                columnWidths.append(widths[first..<min(first + rowCount, names.count)].max() ?? 0)
            }
            let total: Int = columnWidths.reduce(0, +) + 2 * (columnCount - 1)
            guard total <= lineWidth || rowCount == names.count else { continue }
            return (0..<rowCount).map { row in
                line(row, rowCount, names, widths, columnWidths)
            }.joined()
        }
        return ""
    }

    private static func line(
        _ row: Int, _ rowCount: Int, _ names: [String], _ widths: [Int], _ columnWidths: [Int]
    ) -> String {
        var parts: [String] = []
        for (column, width) in columnWidths.enumerated() {
            let index: Int = column * rowCount + row
            guard index < names.count else { break }
            parts.append(names[index] + String(repeating: " ", count: width - widths[index]))
        }
        return parts.joined(separator: "  ") + "\n"
    }
}
