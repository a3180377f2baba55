/// Layouts for a table that is wider than the terminal. None of them omits any part of a value.
extension ResultTable {
    /// The minimum width of a wrapped column.
    private static let wrappedColumnWidth: Int = 20
    /// Values up to the width of a UUID, which includes numbers and timestamps, are only wrapped at spaces.
    private static let unbrokenWidth: Int = 36

    /// The table with its widest columns wrapped, or one block for each row if there are too many columns.
    package func drawn(fitting screenWidth: Int, firstNumber: Int) -> String {
        if names.count > 1, let widths = widths(fitting: screenWidth) { return drawn(wrappedTo: widths) }
        if rows.isEmpty {
            let header: String = names.map(\.styled).joined(separator: " | ")
            return TextLayout.paragraph(header, indent: " ", width: screenWidth)
                + String(repeating: "-", count: screenWidth) + "\n\n"
        }
        let nameWidth: Int = min(names.map(\.width).max() ?? 0, screenWidth / 2)
        let widths: [Int] = [
            nameWidth, max(1, min(rows.joined().map(\.width).max() ?? 0, screenWidth - nameWidth - 5)),
        ]
        return rows.enumerated().map { index, row in
            "@ Row \(firstNumber + index)\n" + ResultTable.rule(widths)
                + zip(names, row).map { ResultTable.lines([$0, $1], widths) { _ in true } }.joined() + "\n"
        }.joined()
    }

    /// The table with these column widths. Wrapped columns, and `leftAligned`, are aligned to the left.
    package func drawn(wrappedTo widths: [Int], leftAligned: Int? = nil) -> String {
        let natural: [Int] = self.widths
        let body: [String] = rows.map {
            ResultTable.lines($0, widths) { $0 == leftAligned || widths[$0] < natural[$0] }
        }
        return ResultTable.lines(names, widths) { _ in true } + ResultTable.rule(widths) + body.joined() + "\n"
    }

    /// Narrows the widest columns first; nil if the table cannot be made to fit.
    private func widths(fitting screenWidth: Int) -> [Int]? {
        var widths: [Int] = self.widths
        var excess: Int = width - screenWidth
        for column in widths.indices.sorted(by: { widths[$0] > widths[$1] }) where excess > 0 {
            let words: [Substring] = rows.flatMap { $0[column].plain.split(separator: " ") }
            let longest: Int = min(words.map { DisplayWidth.of(String($0)) }.max() ?? 0, ResultTable.unbrokenWidth)
            let minimumWidth: Int = max(names[column].width, longest, ResultTable.wrappedColumnWidth)
            let saved: Int = max(0, min(excess, widths[column] - minimumWidth))
            widths[column] -= saved
            excess -= saved
        }
        return excess > 0 ? nil : widths
    }

    /// One row. Its continuation lines have colons between the columns, so that they are not mistaken for rows.
    private static func lines(_ row: [StyledText], _ widths: [Int], isLeftAligned: (Int) -> Bool) -> String {
        let cells: [[StyledText]] = zip(row, widths).map {
            $0.width <= $1 ? [$0] : TextLayout($0.styled).wrapped(to: $1)
        }
        var text: String = ""
        for line in 0..<(cells.map(\.count).max() ?? 0) {
            let parts: [String] = cells.enumerated().map { column, cell in
                let part: StyledText = line < cell.count ? cell[line] : StyledText("", color: nil)
                return isLeftAligned(column)
                    ? part.leftAligned(to: widths[column]) : part.rightAligned(to: widths[column])
            }
            text += " " + trimmingTrailingSpaces(parts.joined(separator: line == 0 ? " | " : " : ")) + "\n"
        }
        return text
    }
}
