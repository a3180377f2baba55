/// Finds the start and end of a batch or transaction that `StatementSplitter` does not recognize.
///
/// Such a batch follows a `LevelPrefix`, or its start has a mistake. If it were cut at its semicolons, only its first
/// write would be rejected, and the others would be executed.
package enum BatchBounds {
    /// Whether the text begins a batch and does not end it.
    package static func opens(_ text: String) -> Bool {
        if continuesTransaction(text) { return true }
        // Scripts are long, so rule out most statements without splitting them into words.
        guard text.suffix(11).lowercased() != "apply batch", containsBegin(text) else { return false }
        let words: [String] = words(text)
        // A statement whose end lacks its semicolon may be followed by another.
        let rest: ArraySlice<String> = words[(lastEnd(in: text, words) ?? 0)...]
        guard let begin = rest.firstIndex(of: "begin") else { return false }
        // The arguments of commands are not CQL, as in HELP BEGIN BATCH.
        guard ["consistency", "serial"].contains(words[0]) || ClientCommand.parse(text) == nil else { return false }
        return words[begin...].contains {
            ["batch", "transaction", "select", "insert", "update", "delete"].contains($0)
        }
    }

    /// Whether the text is a LET or an IF of a transaction whose start was mistyped, and does not end it.
    private static func continuesTransaction(_ text: String) -> Bool {
        guard ["let", "if"].contains(text.prefix(4).prefix(while: \.isLetter).lowercased()) else { return false }
        let words: [String] = words(text)
        return words.contains(words.first == "let" ? "select" : "then") && lastEnd(in: text, words) == nil
    }

    static func closes(_ text: String) -> Bool { lastEnd(in: text, words(text)) != nil && !opens(text) }

    package static func isTransaction(_ text: String) -> Bool { words(text).contains(["begin", "transaction"]) }

    /// The index after the last APPLY BATCH or COMMIT TRANSACTION. With a symbol between them, these words are names.
    private static func lastEnd(in text: String, _ words: [String]) -> Int? {
        let code: [String] = TextSpans(text).spans.map { $0.kind == .code ? $0.text : $0.kind == .comment ? " " : "'" }
            .joined().lowercased().split(whereSeparator: \.isWhitespace).map(String.init)
        let ends: [[String]] = [["apply", "batch"], ["commit", "transaction"]].filter { (end: [String]) in
            zip(code, code.dropFirst()).contains { $0.hasSuffix(end[0]) && $1.hasPrefix(end[1]) }
        }
        return ends.compactMap { words.ranges(of: $0).last?.upperBound }.max()
    }

    private static func words(_ text: String) -> [String] {
        TextSpans(text).spans.filter { $0.kind == .code }.flatMap { span in
            span.text.split { !Vocabulary.isWordCharacter($0) }.map { $0.lowercased() }
        }
    }

    private static func containsBegin(_ text: String) -> Bool {
        let bytes: [UInt8] = Array(text.utf8)
        return bytes.indices.contains { index in
            bytes[index] | 0x20 == UInt8(ascii: "b") && bytes[index...].starts(with: "begin".utf8) { $0 | 0x20 == $1 }
        }
    }
}
