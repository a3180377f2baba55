import Shell

/// Shows the output of one statement a screen at a time, and scrolls back and sideways.
///
/// `write` returns once its text has been shown, so the next page of a result is fetched only when it is needed. The
/// output stays in the terminal's scrollback.
struct Pager {
    /// One row of the screen.
    private struct Line {
        let text: String
        var scrollsSideways: Bool = false
        /// Whether the terminal wraps it into the next row, so that both are copied as one line.
        var isContinued: Bool = false
    }

    /// How far the user can scroll back.
    private static let lineLimit: Int = 10_000

    private let terminal: any ShellTerminal
    /// Is notified of Ctrl-C, which raises no signal in raw mode.
    private let running: InterruptibleWork
    private var lines: [Line] = []
    /// The index after the last line on the screen.
    private var bottom: Int = 0
    /// The value of `bottom` at which the pager waits for a key.
    private var stop: Int = 0
    private var leftColumn: Int = 0
    private var widestLine: Int = 0
    private var decoder: KeyDecoder = KeyDecoder()
    private var keys: ArraySlice<Key> = []

    /// Nil without a keyboard and a screen that can be redrawn.
    init?(_ terminal: any ShellTerminal, running: InterruptibleWork) {
        guard terminal.isInputTerminal, terminal.isOutputTerminal, terminal.rowCount ?? 0 > 2,
            terminal.columnCount ?? 0 > 2, terminal.environmentVariable("TERM") != "dumb"
        else { return nil }
        self.terminal = terminal
        self.running = running
        self.stop = height
    }

    /// The rows of the screen above the prompt.
    var height: Int { max(1, (terminal.rowCount ?? 24) - 1) }
    private var width: Int { max(2, terminal.columnCount ?? 80) }

    /// Shows whole lines; false if the user quit, which discards the rest of this text only.
    mutating func write(_ text: String, scrollsSideways: Bool) -> Bool {
        let droppedCount: Int = max(0, bottom - Pager.lineLimit)
        lines.removeFirst(droppedCount)
        (bottom, stop) = (bottom - droppedCount, stop - droppedCount)
        var splitter: LineSplitter = LineSplitter()
        splitter.append(Array(text.utf8))
        splitter.finish()
        while let line = splitter.next() {
            let layout: TextLayout = TextLayout(line)
            if scrollsSideways {
                widestLine = max(widestLine, layout.width)
                lines.append(Line(text: line, scrollsSideways: true))
            } else {
                lines += layout.wrapped(to: width, breaksAtSpaces: false).map {
                    Line(text: $0.styled, isContinued: true)
                }
                lines[lines.count - 1].isContinued = false
            }
        }
        return browse(waitsAtEnd: false)
    }

    /// Waits for a key before any more is shown.
    mutating func pause() {
        stop = bottom
    }

    /// Lets the user scroll to the columns that did not fit.
    mutating func finish() {
        if widestLine > width { _ = browse(waitsAtEnd: true) }
    }

    private mutating func browse(waitsAtEnd: Bool) -> Bool {
        defer { terminal.leaveRawMode() }
        while true {
            let end: Int = min(stop, lines.count)
            terminal.write(drawn(bottom..<end))
            bottom = end
            let isAtEnd: Bool = bottom == lines.count
            if isAtEnd, !waitsAtEnd { return true }
            let key: Key = readKey(isAtEnd: isAtEnd)
            if key == .interrupt { _ = running.interrupt() }
            switch key {
            case .character("q"), .character("Q"), .interrupt, .endOfInput:
                (lines, bottom, stop, leftColumn, widestLine) = ([], 0, height, 0, 0)
                return false
            case .down, .character("j"): stop = bottom + 1
            case .up, .character("k"): scroll(back: 1)
            case .pageUp, .character("b"): scroll(back: height)
            case .home, .character("g"): scroll(back: bottom)
            case .left, .character("h"): scroll(right: -width / 2)
            case .right, .character("l"): scroll(right: width / 2)
            default:
                if isAtEnd { return true }
                stop = bottom + height
            }
        }
    }

    private mutating func readKey(isAtEnd: Bool) -> Key {
        _ = terminal.enterRawMode()
        var prompt: String = isAtEnd ? "---END--- q: quit" : "---MORE--- Space: next, b: back, q: quit"
        if widestLine > width { prompt += ", ←→: \(leftColumn + 1)-\(leftColumn + width) of \(widestLine)" }
        terminal.write(String(prompt.prefix(width - 1)))
        defer { terminal.write("\r\u{1B}[K") }
        while true {
            if let key = keys.popFirst() { return key }
            let bytes: [UInt8] = terminal.read()
            if bytes.isEmpty { return .endOfInput }
            keys = bytes.compactMap { decoder.feed($0) }[...]
        }
    }

    private mutating func scroll(back: Int = 0, right: Int = 0) {
        let visible: Int = min(height, bottom)
        guard visible > 0 else { return }
        leftColumn = max(0, min(leftColumn + right, widestLine - width))
        bottom = max(visible, bottom - back)
        stop = bottom
        terminal.write("\u{1B}[\(visible)A\u{1B}[J" + drawn((bottom - visible)..<bottom))
    }

    private func drawn(_ range: Range<Int>) -> String {
        range.map { index -> String in
            let line: Line = lines[index]
            if line.scrollsSideways { return TextLayout(line.text).clipped(from: leftColumn, width: width) + "\n" }
            return line.isContinued && index + 1 < range.upperBound ? line.text : line.text + "\n"
        }.joined()
    }
}
