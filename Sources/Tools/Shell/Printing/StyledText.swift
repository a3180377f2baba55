/// The colors of the shell's output, as ANSI escape sequences.
package enum TextColor: String, Sendable {
    case red = "\u{1B}[0;1;31m"
    case green = "\u{1B}[0;1;32m"
    case yellow = "\u{1B}[0;1;33m"
    case blue = "\u{1B}[0;1;34m"
    case magenta = "\u{1B}[0;1;35m"
    case cyan = "\u{1B}[0;1;36m"
    case white = "\u{1B}[0;1;37m"
    case darkMagenta = "\u{1B}[0;35m"

    static let reset: String = "\u{1B}[0m"

    package func around(_ text: String) -> String {
        rawValue + text + TextColor.reset
    }
}

/// A text in plain and colored form, with its display width.
package struct StyledText: Equatable, Sendable {
    package var plain: String
    /// The same as `plain` if colors are off.
    package var styled: String
    package var width: Int

    package init(_ text: String, color: TextColor?) {
        self.plain = text
        self.styled = color?.around(text) ?? text
        self.width = DisplayWidth.of(text)
    }

    init(plain: String, styled: String, width: Int) {
        self.plain = plain
        self.styled = styled
        self.width = width
    }

    func leftAligned(to columns: Int) -> String {
        styled + String(repeating: " ", count: max(0, columns - width))
    }

    func rightAligned(to columns: Int) -> String {
        String(repeating: " ", count: max(0, columns - width)) + styled
    }
}
