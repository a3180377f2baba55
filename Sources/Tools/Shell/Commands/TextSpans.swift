/// Divides typed text, which may be incomplete, into code, quoted text and comments.
package struct TextSpans {
    package enum Kind {
        case code, string, quotedName, comment
    }

    /// Each text includes its quotes or comment marks.
    package private(set) var spans: [(kind: Kind, text: String)] = []
    /// Whether the last span lacks its closing mark.
    package private(set) var isOpen: Bool = false

    private static let marks: [(open: String, close: String, kind: Kind)] = [
        ("'", "'", .string), ("$$", "$$", .string), ("\"", "\"", .quotedName),
        ("--", "\n", .comment), ("//", "\n", .comment), ("/*", "*/", .comment),
    ]

    package init(_ text: String) {
        var rest: Substring.UnicodeScalarView = Substring(text).unicodeScalars
        while !rest.isEmpty {
            let start: String.Index = rest.startIndex
            var kind: Kind = .code
            if let mark = TextSpans.marks.first(where: { rest.starts(with: $0.open.unicodeScalars) }) {
                rest = rest.dropFirst(mark.open.count)
                while !rest.isEmpty, !rest.starts(with: mark.close.unicodeScalars) { rest = rest.dropFirst() }
                isOpen = rest.isEmpty
                if mark.close != "\n" { rest = rest.dropFirst(mark.close.count) }
                kind = mark.kind
            } else {
                rest = rest.dropFirst().drop { !"'\"$-/".unicodeScalars.contains($0) }
            }
            let part: String = String(text.unicodeScalars[start..<rest.startIndex])
            // Joining neighbors of one kind also handles doubled quotes.
            if spans.last?.kind == kind { spans[spans.count - 1].text += part } else { spans.append((kind, part)) }
        }
    }

    /// The text with a space in place of each comment.
    package var withoutComments: String { spans.map { $0.kind == .comment ? " " : $0.text }.joined() }
}
