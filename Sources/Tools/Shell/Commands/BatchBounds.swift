/// Finds the start and end of a batch that `StatementSplitter` does not recognize.
///
/// Such a batch follows a `LevelPrefix`, or its start has a mistake. If it were cut at its semicolons, only its first
/// write would be rejected, and the others would be executed.
enum BatchBounds {
    /// Whether the text begins a batch and does not end it.
    static func opens(_ text: String) -> Bool {
        // Scripts are long, so most statements are ruled out without being divided into words.
        guard text.suffix(11).lowercased() != "apply batch", containsBegin(text) else { return false }
        let words: [String] = words(text)
        guard let begin = words.firstIndex(of: "begin"), !words.contains(["apply", "batch"]) else { return false }
        // The arguments of commands are not CQL, as in HELP BEGIN BATCH.
        guard ["consistency", "serial"].contains(words[0]) || ClientCommand.parse(text) == nil else { return false }
        return words[begin...].contains { ["batch", "insert", "update", "delete"].contains($0) }
    }

    static func closes(_ text: String) -> Bool {
        words(text).contains(["apply", "batch"])
    }

    private static func words(_ text: String) -> [String] {
        TextSpans(text).spans.filter { $0.kind == .code }.flatMap { span in
            span.text.split { !Completion.isWordCharacter($0) }.map { $0.lowercased() }
        }
    }

    private static func containsBegin(_ text: String) -> Bool {
        let bytes: [UInt8] = Array(text.utf8)
        return bytes.indices.contains { index in
            bytes[index] | 0x20 == UInt8(ascii: "b") && bytes[index...].starts(with: "begin".utf8) { $0 | 0x20 == $1 }
        }
    }
}
