import Shell

/// Tracks how a line appears on the screen, and redraws it.
///
/// A pure value: it returns the output for the terminal. A line that is wider than the screen wraps over several rows.
package struct LineScreen: Sendable {
    /// The cursor's row, relative to the first row of the line.
    private var cursorRow = 0
    private var lastRow = 0

    package init() {}

    /// Draws a line and positions the cursor.
    ///
    /// - Parameters:
    ///   - cursor: the index in `text` of the character after the cursor.
    ///   - columns: the width of the screen.
    package mutating func draw(prompt: String, text: [Character], cursor: Int, columns: Int) -> String {
        let width: Int = max(2, columns)
        var output: String = cursorRow > 0 ? "\u{1B}[\(cursorRow)A" : ""
        output += "\r\u{1B}[J" + prompt
        var position = (row: 0, column: 0)
        for character in prompt { LineScreen.advance(&position, DisplayWidth.of(character), width) }
        var cursorPosition = position
        for (index, character) in text.enumerated() {
            if index == cursor { cursorPosition = position }
            guard let scalar = character.unicodeScalars.first, scalar.value < 0x20 || scalar.value == 0x7F else {
                LineScreen.advance(&position, DisplayWidth.of(character), width)
                output.append(character)
                continue
            }
            // The terminal would interpret a control character.
            for shown in LineScreen.visible(scalar, column: position.column) {
                LineScreen.advance(&position, 1, width)
                output.append(shown)
            }
        }
        if cursor >= text.count { cursorPosition = position }
        // At the right margin, a terminal defers the wrap until the next character.
        if position.column == width {
            output += "\r\n"
            position = (row: position.row + 1, column: 0)
        }
        if cursorPosition.column == width { cursorPosition = (row: cursorPosition.row + 1, column: 0) }
        if position.row > cursorPosition.row { output += "\u{1B}[\(position.row - cursorPosition.row)A" }
        output += "\r"
        if cursorPosition.column > 0 { output += "\u{1B}[\(cursorPosition.column)C" }
        cursorRow = cursorPosition.row
        lastRow = position.row
        return output
    }

    /// Moves the cursor to the row below the line.
    package mutating func finish() -> String {
        let down: Int = lastRow - cursorRow
        reset()
        return (down > 0 ? "\u{1B}[\(down)B" : "") + "\r\n"
    }

    /// Resets the state after the screen was cleared.
    package mutating func reset() {
        cursorRow = 0
        lastRow = 0
    }

    /// Renders a tab as spaces up to the next tab stop, and other control characters like `^C`.
    private static func visible(_ scalar: Unicode.Scalar, column: Int) -> String {
        if scalar == "\t" { return String(repeating: " ", count: 8 - column % 8) }
        return "^" + String(Character(Unicode.Scalar(UInt8(truncatingIfNeeded: scalar.value) ^ 0x40)))
    }

    private static func advance(_ position: inout (row: Int, column: Int), _ count: Int, _ width: Int) {
        if position.column + count > width { position = (row: position.row + 1, column: 0) }
        position.column += count
    }
}
