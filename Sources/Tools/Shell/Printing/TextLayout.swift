/// Wraps and clips a line by display width, keeping its colors.
package struct TextLayout {
    private struct Glyph {
        let character: Character
        let width: Int
        let color: TextColor?
    }

    private var glyphs: [Glyph] = []

    /// - Parameter styled: one line, which may contain the sequences of `TextColor`.
    package init(_ styled: String) {
        var color: TextColor?
        for (index, part) in styled.unicodeScalars.split(separator: "\u{1B}", omittingEmptySubsequences: false)
            .enumerated()
        {
            var text: Substring = Substring(part)
            if index > 0, part.first == "[", let end = part.prefix(8).firstIndex(of: "m") {
                color = TextColor(rawValue: "\u{1B}" + String(part[...end]))
                text = Substring(part[end...].dropFirst())
            }
            glyphs += String(text).map { Glyph(character: $0, width: DisplayWidth.of($0), color: color) }
        }
    }

    /// Wrapped lines that each start with `indent` and end with a line feed.
    package static func paragraph(_ styled: String, indent: String, width: Int) -> String {
        TextLayout(styled).wrapped(to: width - DisplayWidth.of(indent)).map { indent + $0.styled + "\n" }.joined()
    }

    package var width: Int { glyphs.reduce(0) { $0 + $1.width } }

    /// At least one line. A line breaks at its last space, which is dropped, or else at the margin.
    package func wrapped(to width: Int, breaksAtSpaces: Bool = true) -> [StyledText] {
        var lines: [StyledText] = []
        var start: Int = 0
        repeat {
            let end: Int = min(glyphs.count, max(start + 1, index(from: start, within: width)))
            let space: Int? =
                breaksAtSpaces && end < glyphs.count ? glyphs[(start + 1)...end].lastIndex { $0.character == " " } : nil
            lines.append(text(start..<(space ?? end)))
            start = space.map { $0 + 1 } ?? end
        } while start < glyphs.count
        return lines
    }

    /// The part that is visible in a window. Half of a wide character at the left edge becomes a space.
    package func clipped(from column: Int, width: Int) -> String {
        var start: Int = 0
        var skipped: Int = 0
        while start < glyphs.count, skipped < column {
            skipped += glyphs[start].width
            start += 1
        }
        let padding: Int = max(0, skipped - column)
        return String(repeating: " ", count: padding) + text(start..<index(from: start, within: width - padding)).styled
    }

    private func index(from start: Int, within width: Int) -> Int {
        var end: Int = start
        var used: Int = 0
        while end < glyphs.count, used + glyphs[end].width <= width {
            used += glyphs[end].width
            end += 1
        }
        return end
    }

    private func text(_ range: Range<Int>) -> StyledText {
        var text: StyledText = StyledText("", color: nil)
        var color: TextColor?
        for glyph in glyphs[range] {
            if glyph.color != color { text.styled += glyph.color?.rawValue ?? TextColor.reset }
            color = glyph.color
            text.plain.append(glyph.character)
            text.styled.append(glyph.character)
            text.width += glyph.width
        }
        if color != nil { text.styled += TextColor.reset }
        return text
    }
}
