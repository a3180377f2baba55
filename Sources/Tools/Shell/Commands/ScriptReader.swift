import CQL

/// Splits lines into statements and commands.
///
/// A statement ends at its semicolon and may span lines. A shell command ends with its line or at a semicolon. A pure
/// value: the caller reads prompts, files and pipes.
package struct ScriptReader {
    /// A statement or a command without its semicolon.
    package struct Entry: Equatable, Sendable {
        package let text: String
        /// The line on which it starts, from 1.
        package let line: Int
    }

    private var splitter = StatementSplitter()
    private var byteCount = 0
    private var lineCount = 0
    /// The line starts of the incomplete statement, as offsets into the whole input.
    private var lineStarts: [(offset: Int, line: Int)] = []
    /// The accumulated parts of a batch that `splitter` cuts at each semicolon: see `BatchBounds`.
    private var batch: (text: String, line: Int)?

    package init() {}

    /// Whether a statement is incomplete.
    package var isInsideStatement: Bool { splitter.remainder != .nothing || batch != nil }

    /// Whether the next line continues a string, a quoted name or a comment.
    package var isInsideText: Bool { ![.nothing, .statement, .batch].contains(splitter.remainder) }

    package var isInsideComment: Bool { splitter.remainder == .comment }

    /// The first line of the incomplete statement, or else the next line.
    package var nextLine: Int {
        isInsideStatement ? batch?.line ?? lineStarts.first?.line ?? lineCount : lineCount + 1
    }

    /// Consumes a line, without its terminator, and returns the entries that it completes.
    ///
    /// - Parameter end: the line terminator. Inside a string, it is part of the value.
    package mutating func append(line: String, end: String = "\n") -> [Entry] {
        // A carriage return alone also ends a line, but inside a string it is data.
        let parts: [Substring.UTF8View] = line.utf8.split(separator: 0x0D, omittingEmptySubsequences: false)
        return parts.indices.flatMap { index -> [Entry] in
            if index == 0 || !isInsideText { lineCount += 1 }
            return append(String(Substring(parts[index])), end: index + 1 < parts.count ? "\r" : end)
        }
    }

    private mutating func append(_ line: String, end lineEnd: String) -> [Entry] {
        if !isInsideStatement { lineStarts.removeAll() }
        let lineOffset: Int = byteCount
        lineStarts.append((offset: lineOffset, line: lineCount))
        let wasInsideComment: Bool = isInsideComment
        let pieces: [StatementSplitter.Piece] = split(line, end: lineEnd)
        var entries: [Entry] = []
        var end: Int = lineOffset
        var startsOnThisLine: Bool = lineStarts.count == 1
        for piece in pieces {
            if let completed = joined(piece) { entries.append(completed) }
            end = piece.range.upperBound
            startsOnThisLine = true
        }
        // The earlier lines belong to complete statements.
        if startsOnThisLine { lineStarts.removeFirst(lineStarts.count - 1) }
        // The rest of the line may be a command, which needs no semicolon.
        if batch == nil, splitter.remainder == .statement,
            startsOnThisLine ? startsCommand(line, from: end - lineOffset) : wasInsideComment && isCommandPending,
            let piece = splitter.takeRemainder()
        {
            entries.append(entry(piece))
        }
        return entries
    }

    private mutating func split(_ line: String, end: String) -> [StatementSplitter.Piece] {
        var pieces: [StatementSplitter.Piece] = []
        for text in [line, end] {
            let kept: String = text == "\r\n" && !isInsideText ? "\n" : text
            splitter.append(kept)
            byteCount += kept.utf8.count
            while let piece = splitter.next() { pieces.append(piece) }
        }
        return pieces
    }

    /// Counts lines that are not CQL.
    package mutating func skip(lineCount count: Int) {
        lineCount += count
    }

    /// Takes the unterminated text at the end of the input, if any.
    package mutating func takeRemainder() -> Entry? {
        if let open = batch.take() {
            return Entry(text: open.text + (splitter.takeRemainder()?.text ?? ""), line: open.line)
        }
        if isInsideStatement, let piece = splitter.takeRemainder(), !piece.text.isEmpty { return entry(piece) }
        // An unclosed comment hides the statements after it.
        return isInsideComment ? Entry(text: "/*", line: nextLine) : nil
    }

    private var isCommandPending: Bool {
        var copy: StatementSplitter = splitter
        return startsCommand(copy.takeRemainder()?.text ?? "", from: 0)
    }

    /// The entry that a piece completes; nil while a batch continues.
    private mutating func joined(_ piece: StatementSplitter.Piece) -> Entry? {
        if batch == nil {
            guard BatchBounds.opens(piece.text) else { return entry(piece) }
            batch = ("", entry(piece).line)
        }
        guard BatchBounds.closes(piece.text), let open = batch.take() else {
            batch?.text += piece.text + ";\n"
            return nil
        }
        return Entry(text: open.text + piece.text, line: open.line)
    }

    private func entry(_ piece: StatementSplitter.Piece) -> Entry {
        let start: Int = piece.range.lowerBound
        let line: Int? = lineStarts.last { $0.offset <= start }?.line
        var text = Substring(piece.text)
        while let last = text.utf8.last, last <= 0x20 { text.unicodeScalars.removeLast() }
        return Entry(text: String(text), line: line ?? lineCount)
    }

    private func startsCommand(_ line: String, from offset: Int) -> Bool {
        var rest: Substring.UTF8View.SubSequence = Substring(line).utf8.dropFirst(max(0, offset))
        while let first = rest.first, first <= 0x20 || first == UInt8(ascii: ";") { rest = rest.dropFirst() }
        let code: Substring = TextSpans(String(decoding: rest, as: UTF8.self)).withoutComments.drop(
            while: \.isWhitespace)
        let word: String = code.prefix { !$0.isWhitespace && $0 != "'" }.lowercased()
        guard ClientCommand.words.contains(word) else { return word.hasPrefix("\\") }
        // Like other SHOW commands these need no semicolon, but an incomplete one continues on the next line.
        if BackupStatement.begins(String(code)) { return (try? CQLParser.parse(String(code))) != nil }
        return LevelPrefix(String(code)) == nil && !BatchBounds.opens(String(code))
    }
}
